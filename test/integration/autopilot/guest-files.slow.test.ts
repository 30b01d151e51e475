import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {expect} from 'chai'
import {EXIT_CODES} from '../../../src/domain/failure.js'
import {changeSystem} from '../../../src/simulator/system/disk.js'
import {addBackupServer} from '../../helpers/backup/backup-server.js'
import {startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'

const CONTENT = Buffer.from('port=80\n\u00FF\u0000', 'latin1')
const VMID = 100

describe('everyday tasks for one guest', () => {
  let cluster: TestCluster
  let home: string
  let work: string

  async function run(line: string, exitCode = 0) {
    const options = {configDir: home, cwd: work, env: {HOMELAB_POLL_INTERVAL: '5ms'}}
    const output = await cluster.run([...line.split(' '), '--json'], options)
    expect(output.exitCode, `${line}: ${output.stdout}`).to.equal(exitCode)
    return output.json()
  }

  function configure(storage: string): void {
    const config = {backup: {storage}, services: [{name: 'db', type: 'vm'}]}
    fs.writeFileSync(path.join(home, 'homelab-autopilot.yaml'), JSON.stringify(config))
  }

  async function backUpAndBreakFile(storage: string): Promise<void> {
    configure(storage)
    fs.writeFileSync(path.join(home, 'original'), CONTENT)
    await run(`proxmox vm file push db ${home}/original /etc/app.conf`)
    await run('autopilot backup run')
    changeSystem(cluster.simulator.world, VMID, {files: {'/etc/app.conf': 'broken'}})
  }

  beforeEach(async () => {
    cluster = await startCluster()
    addBackupServer(cluster)
    home = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-guest-files-'))
    work = path.join(home, 'work')
    fs.mkdirSync(work)
  })

  afterEach(async () => {
    await cluster.stop()
    fs.rmSync(home, {recursive: true, force: true, maxRetries: 10})
  })

  it('downloads a file or a folder from Proxmox Backup Server, and overwrites nothing', async () => {
    await backUpAndBreakFile('pbs')
    await run('autopilot restore db --path /etc/app.conf --dry-run')
    const {path: fullPath} = await run('autopilot restore db --path /etc/app.conf')
    expect(fs.readFileSync(path.join(work, 'app.conf'))).to.deep.equal(CONTENT)
    const {error} = await run(`proxmox backup files db ${fullPath} --to .`, EXIT_CODES.conflict)
    expect(error.code).to.equal('already-exists')
    expect((await run('proxmox backup files db /etc/nothing --to .', 5)).error.code).to.equal('not-found')
    await run('proxmox backup files db /etc --to .')
    expect(fs.readdirSync(work)).to.deep.equal(['app.conf', 'etc.zip'])
  })

  it('finds a file of a container by its path inside the container', async () => {
    changeSystem(cluster.simulator.world, 200, {files: {'/etc/hosts': 'dns'}})
    await run('proxmox backup run dns --storage pbs')
    expect((await run('proxmox backup files dns /etc/hosts --to new')).path).to.equal('/root.pxar.didx/etc/hosts')
    expect(fs.readFileSync(path.join(work, 'new/hosts'), 'utf8')).to.equal('dns')
  })

  it('keeps nothing of a download that ends early', async () => {
    await backUpAndBreakFile('pbs')
    cluster.intercept = ({path: requested}) => (requested.endsWith('/download') ? {truncate: true} : undefined)
    const cut = await cluster.run(['proxmox', 'backup', 'files', 'db', '/etc/app.conf', '--to', work])
    expect(cut.exitCode).not.to.equal(0)
    expect(cluster.requests.filter((request) => request.path.endsWith('/download'))).to.have.length(1)

    cluster.intercept = undefined
    await cluster.simulator.faults.add({kind: 'backup-damage', vmid: VMID, storage: 'pbs', damage: 'bit-flip'})
    for (const wanted of ['/etc/app.conf', '/etc']) {
      expect((await run(`proxmox backup files db ${wanted} --to .`, 10)).error.message).to.contain('is incomplete')
    }

    expect(fs.readdirSync(work)).to.deep.equal([])
  })

  it('prints commands that fetch a file from a VM backup on another storage', async () => {
    await backUpAndBreakFile('nas')
    const vmids = () => [...cluster.simulator.world.store.of('guests').entries()].map(([vmid]) => vmid)
    const before = vmids()
    const {error} = await run('autopilot restore db --path /etc/app.conf', EXIT_CODES.usage)
    for (const line of error.hint.split('\n').slice(1)) {
      const command = line.trim().replace('homelab ', '')
      await run(command.includes(' delete ') ? `${command} --yes` : command)
    }

    expect(fs.readFileSync(path.join(work, 'app.conf'))).to.deep.equal(CONTENT)
    expect(vmids()).to.deep.equal(before)
  })

  it('turns on updates with the command that a refused update suggests', async () => {
    configure('nas')
    const {results} = await run('autopilot update db', 8)
    const command = results[0].error.hint.split('homelab ')[1]
    await run(command)
    expect(await run('autopilot update db --check')).not.to.have.length(0)
    expect((await run(command, EXIT_CODES.conflict)).error.code).to.equal('already-exists')
  })
})
