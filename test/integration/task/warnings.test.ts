import {setTimeout as sleep} from 'node:timers/promises'
import {expect} from 'chai'
import {startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'

const WARNING = 'no efidisk configured! Using temporary efivars disk.'

/** Commands, and the task of each that ends with a warning. */
const COMMANDS: readonly (readonly [string, ...string[]])[] = [
  ['vzdump', 'backup', 'run', 'scratch', '--storage', 'nas'],
  ['vzdump', 'backup', 'run', 'scratch', 'proxy', '--storage', 'nas'],
  ['qmrestore', 'backup', 'restore', 'scratch@latest', '--as', 'copy'],
  ['qmrestore', 'backup', 'restore', 'scratch@latest', '--in-place', '--yes'],
  ['imgdel', 'backup', 'delete', 'proxy@latest', '--yes'],
  ['prunebackups', 'backup', 'prune', 'scratch', '--storage', 'nas', '--keep-last', '1', '--yes'],
  ['qmcreate', 'vm', 'create', 'one', '--empty', '--storage', 'nas'],
  ['qmclone', 'vm', 'create', 'two', 'debian-12'],
  ['qmconfig', 'vm', 'create', 'three', 'debian-12', '--cores', '2'],
  ['vzcreate', 'lxc', 'create', 'four', 'debian-12-standard', '--storage', 'nas'],
  ['qmclone', 'vm', 'clone', 'scratch', 'five'],
  ['vzclone', 'lxc', 'clone', 'playground', 'six'],
  ['qmconfig', 'vm', 'disk', 'add', 'scratch', 'nas:1GiB'],
  ['qmmove', 'vm', 'disk', 'move', 'scratch', 'scsi1', 'local-lvm'],
  ['qmsnapshot', 'snapshot', 'create', 'scratch', 'now'],
  ['qmdelsnapshot', 'snapshot', 'delete', 'scratch', 'now', '--yes'],
  ['qmstart', 'vm', 'start', 'scratch'],
  ['qmreboot', 'vm', 'reboot', 'scratch'],
  ['qmsuspend', 'vm', 'suspend', 'scratch', '--disk'],
  ['qmresume', 'vm', 'resume', 'scratch'],
  ['qmshutdown', 'vm', 'shutdown', 'scratch'],
  ['resize', 'vm', 'disk', 'resize', 'git', 'scsi0', '+1GiB'],
  ['qmconfig', 'vm', 'config', 'set', 'scratch', 'scsi2=nas:1'],
  ['qmigrate', 'vm', 'migrate', 'git', '--to', 'pve1'],
  ['vzmigrate', 'lxc', 'migrate', 'playground', '--to', 'pve1'],
  ['qmtemplate', 'vm', 'template', 'five', '--yes'],
  ['qmdestroy', 'vm', 'delete', 'five', '--yes'],
]

describe('warnings of tasks', () => {
  let cluster: TestCluster

  before(async () => {
    cluster = await startCluster()
  })

  after(() => cluster.stop())

  for (const [type, ...argv] of COMMANDS) {
    it(`task warnings are printed by ${argv.slice(0, 4).join(' ')} (${type})`, async () => {
      await cluster.simulator.faults.add({kind: 'task-warn', type, text: WARNING})
      const {exitCode, json, stderr} = await cluster.run(['proxmox', ...argv, '--json'], {
        runtime: {sleep: (milliseconds) => sleep(milliseconds / 50)},
      })
      expect(exitCode, stderr + JSON.stringify(json())).to.equal(0)
      expect(stderr).to.match(/^warning: .*no efidisk configured! Using temporary efivars disk\.$/m)
      expect(stderr.split(WARNING)).to.have.length(2)
      expect(JSON.stringify(json())).to.contain(`"warnings":["${WARNING}"]`)
    })
  }

  it('task warnings are errors if warnings are not accepted', async () => {
    await cluster.simulator.faults.add({kind: 'task-warn', type: 'vzdump', text: WARNING})
    const argv = ['proxmox', 'backup', 'run', 'git', '--storage', 'nas', '--warnings-as-errors']
    const {exitCode, stderr} = await cluster.run(argv)
    expect(exitCode).to.equal(8)
    expect(stderr).to.contain(`finished with warnings: ${WARNING}`)
  })
})
