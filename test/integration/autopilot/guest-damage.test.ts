import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {expect} from 'chai'
import {addBackupServer} from '../../helpers/backup/backup-server.js'
import {startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'

describe('damage to guest backups', () => {
  let cluster: TestCluster
  let home: string

  async function run(line: string, exitCode = 0) {
    const output = await cluster.run(['autopilot', ...line.split(' '), '--json'], {configDir: home})
    expect(output.exitCode, output.stdout).to.equal(exitCode)
    return output.json()
  }

  const states = async () => (await run('backup list')).map(({state}: {state: string}) => state)

  beforeEach(async () => {
    cluster = await startCluster()
    addBackupServer(cluster)
    home = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-damage-'))
    const config = {backup: {storage: 'pbs'}, services: [{name: 'proxy', type: 'lxc'}]}
    fs.writeFileSync(path.join(home, 'homelab-autopilot.yaml'), JSON.stringify(config))
    await run('backup run')
    await cluster.simulator.advance(60)
  })

  afterEach(async () => {
    await cluster.stop()
    fs.rmSync(home, {recursive: true, force: true, maxRetries: 10})
  })

  it("follows the backup server's verification, which changes the listed size", async () => {
    expect(await states()).to.deep.equal(['unverified'])
    await run('status')
    await cluster.simulator.faults.add({kind: 'backup-verify', storage: 'pbs'})
    expect(await states()).to.deep.equal(['ok'])
    await run('backup verify')
    await run('backup restore proxy --yes')

    await cluster.simulator.faults.add({kind: 'backup-damage', vmid: 201, storage: 'pbs', damage: 'bit-flip'})
    await cluster.simulator.faults.add({kind: 'backup-verify', storage: 'pbs'})
    expect(await states()).to.deep.equal(['damaged'])
  })

  it('rolls back an in-place restore of a damaged backup, and leaves no unfinished restore', async () => {
    const [{id}] = await run('backup list')
    await cluster.simulator.faults.add({kind: 'backup-damage', vmid: 201, storage: 'pbs', damage: 'bit-flip'})
    const {error} = await run(`backup restore proxy --backup ${id} --in-place --yes`, 11)
    expect(error.message).to.contain('was restored from its safety copy and is running again')
    await run('backup run')
  })

  it('sizes the safety copy by the data, not by the disk', async () => {
    const guests = cluster.simulator.world.store.of('guests')
    const {config} = guests.get(201)!
    guests.update(201, {config: {...config, rootfs: String(config['rootfs']).replace(/size=\w+/, 'size=900T')}})
    expect((await run('restore proxy --in-place --yes')).safetyCopy.storage).to.equal('nas')
  })

  it('needs a full test or --no-safety-copy if the safety copy can only go to the backup server', async () => {
    for (const storage of ['nas', 'local']) {
      await cluster.run(['proxmox', 'storage', 'set', storage, '--content', 'images,rootdir'])
    }

    const {error} = await run('restore proxy --in-place --yes', 8)
    expect(await run('restore proxy --in-place --yes --no-safety-copy')).not.to.have.property('safetyCopy')
    const [, test = ''] = /homelab (.*? --full)/.exec(error.hint) ?? []
    await cluster.run([...test.split(' '), '--yes'], {configDir: home})
    expect((await run('restore proxy --in-place --yes')).safetyCopy.storage).to.equal('pbs')
  })

  it('restores the newest snapshot, even if only an older one is verified', async () => {
    await cluster.simulator.faults.add({kind: 'backup-verify', storage: 'pbs'})
    await run('backup run')
    const [newest] = await run('backup list')
    expect(JSON.stringify(await run('backup restore proxy --dry-run'))).to.contain(newest.id)
  })
})
