import {expect} from 'chai'
import {parse} from 'yaml'
import {DeployedLab} from '../../helpers/autopilot/deployed-lab.js'
import type {RunOutcome} from '../../helpers/cli/run-command.js'

const FILE = 'homelab-autopilot.yaml'
const NODES = ['127.0.0.1', '127.0.0.2', '127.0.0.3']

async function succeeds(running: PromiseLike<RunOutcome>, expected = 0): Promise<RunOutcome> {
  const outcome = await running
  expect(outcome.exitCode, outcome.stdout + outcome.stderr.slice(-500)).to.equal(expected)
  return outcome
}

describe('the access of a deployed autopilot', () => {
  let lab: DeployedLab
  afterEach(() => lab.stop())

  const store = () => lab.cluster.simulator.world.store
  const privileges = () => lab.privilegesOn('/vms/200')
  const configure = (settings: object) => lab.laptop.write(FILE, JSON.stringify(settings))
  async function validationErrors(): Promise<{target: string; error: {message: string; hint: string}}[]> {
    const {results} = (await succeeds(lab.inContainer('validate', '--online'), 10)).json()
    return results.filter(({ok}: {ok: boolean}) => !ok)
  }

  it('the deployed privileges allow every operation on VMs and containers with the config file from init', async () => {
    lab = await DeployedLab.start({pveVersion: '9.2'})
    const run = (...argv: string[]) => succeeds(lab.inContainer(...argv))
    const folders = ['--root', `${lab.archives.folder}/files`, '--copy-to', `${lab.archives.folder}/usb`, '--skip-test']
    await succeeds(lab.onLaptop('init', '--yes', '--backend', 'files', '--updates', 'apply', ...folders))
    // zstd may not be installed.
    const text = lab.laptop
      .read(FILE)
      .replace('services:\n', 'services:\n  - {name: db, type: vm, update: {strategy: apt, watch: 0s}}\n')
      .replace(
        'backup:\n',
        'deploy: {restore_as_root: true, restore_in_place: true, start_stop: true}\nbackup:\n  compression_algorithm: gzip\n',
      )
    lab.laptop.write(FILE, text)
    const copies = parse(text).backup.copies[0].name
    await succeeds(lab.deploy())
    expect([...lab.authorized]).to.have.members(NODES)
    expect(privileges().filter((name) => /Modify$|^Datastore.Allocate$/.test(name))).to.deep.equal([])

    await succeeds(lab.withArchives('backup', 'run', 'db', 'dns'))
    await succeeds(lab.withArchives('backup', 'copy', 'db', 'dns'))
    await succeeds(lab.withArchives('backup', 'verify', 'db', 'dns'))
    await run('check', 'db', 'dns')
    for (const [name, vmid] of Object.entries({db: 100, dns: 200})) {
      await run('backup', 'test', name)
      await run('backup', 'restore', name, '--as', `${name}-new`)
      await succeeds(lab.withArchives('backup', 'restore', name, '--as', `${name}-copy`, '--from', copies))
      await succeeds(lab.withArchives('backup', 'restore', name, '--in-place', '--yes'))
      await run('stop', name)
      await run('start', name)
      await lab.cluster.simulator.faults.add({kind: 'bad-update', vmid})
      await succeeds(lab.inContainer('update', name), 11)
      await lab.cluster.simulator.faults.clear()
      await run('update', name)
      await run('rollback', name, '--yes')
    }

    await succeeds(lab.withArchives('backup', 'run', '_cluster'))
    // The comparison also fails if any resource cannot be read.
    await run('diff', '--since', '0s')
  })

  it('uses the privileges of Proxmox VE 8 for the guest agent', async () => {
    lab = await DeployedLab.start({pveVersion: '8.4'})
    configure({services: [{name: 'db', type: 'vm', backup: false, update: {strategy: 'apt', watch: '0s'}}]})
    await succeeds(lab.deploy())
    await succeeds(lab.inContainer('update', '--check'))
  })

  it('the deployed privileges are read-only for a guest that is only monitored', async () => {
    lab = await DeployedLab.start({pveVersion: '9.2'})
    configure({backup: {storage: 'nas'}, services: [{name: 'dns', type: 'lxc'}]})
    await succeeds(lab.deploy())
    expect([...lab.authorized]).to.have.members(NODES)
    configure({services: [{name: 'dns', type: 'lxc', backup: false}]})
    await succeeds(lab.deploy())
    expect(privileges().filter((name) => !name.endsWith('.Audit'))).to.deep.equal([])
    expect([...lab.authorized]).to.deep.equal([])
  })

  it('the deployed access includes the nodes only for a VM with a device that only root can restore', async () => {
    lab = await DeployedLab.start({pveVersion: '9.2'})
    configure({
      backup: {storage: 'nas'},
      deploy: {restore_as_root: true, restore_in_place: true},
      services: [{name: 'db', type: 'vm'}],
    })
    await succeeds(lab.deploy())
    expect([...lab.authorized]).to.deep.equal([])
    const {config} = store().of('guests').get(100)!
    store()
      .of('guests')
      .update(100, {config: {...config, usb0: 'host=1a86:7523'}})
    const [denied] = await validationErrors()
    expect(denied!.error.message).to.contain('needed for root-only restores of db')
    expect(denied!.error.hint).to.contain('homelab autopilot deploy')

    await succeeds(lab.deploy())
    await succeeds(lab.inContainer('backup', 'run'))
    await succeeds(lab.inContainer('backup', 'restore', 'db', '--in-place', '--yes'))
    expect(store().of('guests').get(100)!.config).to.include({usb0: 'host=1a86:7523'})
  })

  it('a repeated deploy fails if one node cannot be set up', async () => {
    lab = await DeployedLab.start({pveVersion: '9.2'})
    configure({
      backup: {storage: 'nas'},
      services: [{name: 'dns', type: 'lxc', update: {strategy: 'apt', watch: '0s'}}],
    })
    await succeeds(lab.deploy())
    lab.closed.add(NODES[2]!)
    const {problems} = (await succeeds(lab.deploy(), 9)).json()
    expect(problems.join('\n')).to.match(/SSH to pve3: .*needed for updates of dns; restore tests of dns/)
  })

  it('validate --online fails if a privilege is missing on one guest', async () => {
    lab = await DeployedLab.start({pveVersion: '9.2'})
    configure({backup: {storage: 'nas'}, services: [{name: 'dns', type: 'lxc'}]})
    await succeeds(lab.deploy())
    const acl = store().of('acl')
    for (const [key, {path, type}] of [...acl.entries()]) if (path === '/vms/200' && type === 'token') acl.delete(key)

    const errors = await validationErrors()
    expect(errors.map(({error}) => error.message)).to.deep.equal([
      'the deployed autopilot is not allowed to list the backups of VMID 200 on nas',
      'homelab-autopilot@pve!autopilot lacks VM.Backup on /vms/200 (needed for backups of dns)',
    ])
  })
})
