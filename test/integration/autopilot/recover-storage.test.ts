import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {expect} from 'chai'
import {volumeKey, type VolumeRecord} from '../../../src/simulator/kernel/state.js'
import {answer} from '../../helpers/cli/transcript.js'
import {startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'
import {send} from '../../helpers/resources/resource-lab.js'

const DAY_SECONDS = 86_400
const PBS = {server: '192.0.2.10', datastore: 'store', username: 'pve@pbs'}

describe('autopilot recover from the backups of Proxmox jobs', () => {
  let cluster: TestCluster
  let home: string

  async function run(line: string, exitCode = 0) {
    const outcome = await cluster.run(line.split(' '), {configDir: home, cwd: home})
    expect(outcome.exitCode, `${line}\n${outcome.stdout}${outcome.stderr}`).to.equal(exitCode)
    return outcome
  }

  function write(file: string, content: object): void {
    fs.writeFileSync(path.join(home, file), JSON.stringify(content), {mode: 0o600})
  }

  function editBackups(vmid: number, edit: (volume: VolumeRecord) => Partial<VolumeRecord>): void {
    const volumes = cluster.simulator.world.store.of('volumes')
    for (const volume of volumes.values()) {
      if (volume.content === 'backup' && volume.vmid === vmid) {
        volumes.put(volumeKey(volume), {...volume, ...edit(volume)})
      }
    }
  }

  async function createAndBackUp(vmid: number, name: string, storage: string): Promise<void> {
    await run(`api post /nodes/pve1/qemu -d vmid=${vmid} -d name=${name} -d scsi0=local-lvm:1 -d onboot=1`)
    await run(`backup run ${vmid} --storage ${storage}`)
  }

  const addPbs = () =>
    send(cluster, 'POST /storage', {...PBS, storage: 'pbs', type: 'pbs', content: 'backup', password: 'secret'})
  const statusOf = async (name: string) => (await run(`vm show ${name} --json`)).json().status

  beforeEach(async () => {
    cluster = await startCluster()
    home = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-recover-'))
  })
  afterEach(async () => {
    await cluster.stop()
    fs.rmSync(home, {recursive: true, force: true})
  })

  for (const storage of ['nas', 'pbs']) {
    it(`restores every guest from the storage ${storage} alone, and does not start one whose backups ended early`, async () => {
      if (storage === 'pbs') await addPbs()

      await run(`autopilot recover --storage ${storage} --yes`, 5)
      await createAndBackUp(500, 'shop', storage)
      await createAndBackUp(501, 'retired', storage)
      editBackups(501, ({ctime}) => ({ctime: ctime - 30 * DAY_SECONDS}))
      await run('vm delete shop retired --yes')

      const {stderr, stdout} = await run(`autopilot recover --storage ${storage} --yes`)
      expect(stderr).to.match(/retired: .*probably deleted before the disaster/)
      expect(stdout).to.contain('Services recovered: 2 of 2')
      expect([await statusOf('shop'), await statusOf('retired')]).to.deep.equal(['running', 'stopped'])
      expect((await run('api get /nodes/pve2/qemu/501/config --json')).json()).not.to.have.property('onboot')
      expect(fs.existsSync(path.join(home, 'homelab-autopilot.yaml'))).to.equal(false)
      await run(`autopilot recover --storage ${storage} --yes`)
    })
  }

  for (const damage of ['truncated', 'empty'] as const) {
    it(`uses the previous backup of a VM if the newest is ${damage}, and says so`, async () => {
      await createAndBackUp(500, 'shop', 'nas')
      await cluster.simulator.advance(2)
      await run('backup run 500 --storage nas')
      const volumes = [...cluster.simulator.world.store.of('volumes').values()]
      const newest = Math.max(
        ...volumes.flatMap(({content, ctime, vmid}) => (content === 'backup' && vmid === 500 ? ctime : [])),
      )
      editBackups(500, ({ctime}) => (ctime === newest ? {damage} : {}))
      await run('vm delete shop --yes')

      expect((await run('autopilot recover --storage nas --yes')).stdout).to.match(/Warnings:[^]*cannot read/)
      expect(await statusOf('shop')).to.equal('running')
    })
  }

  it('reports a setting that is not back first and only once, and exits with 9', async () => {
    await run('api post /nodes/pve1/qemu -d vmid=500 -d name=shop -d scsi0=local-lvm:1')
    await run('backup run 500 --storage nas')
    editBackups(500, (volume) =>
      JSON.parse(JSON.stringify(volume).replace('"config":{', '"config":{"hookscript":"gone:snippets/a.sh",')),
    )
    await run('vm delete shop --yes')

    await run('autopilot recover --storage nas --dry-run', 10)
    const {stdout} = await run('autopilot recover --storage nas --yes', 9)
    expect(stdout).to.match(/^The recovery is incomplete.*\n.*\n\nNot recovered:\n.*restored without hookscript/)
    expect(stdout.match(/without hookscript|hookscript was/g)).to.have.length(1)
  })

  it("adds the kit's storage, and finds a deleted guest on it", async () => {
    await createAndBackUp(500, 'shop', 'nas')
    await run('vm delete shop --yes')
    write('homelab-autopilot.yaml', {backup: {storage: 'nas'}, guests: 'all'})
    await run('autopilot recovery-kit --to kit.yaml --yes')
    await run('api delete /storage/nas --yes')

    expect((await run('autopilot recover --kit kit.yaml --dry-run', 10)).stdout).to.contain('Guests may be missing')
    await run('autopilot recover --kit kit.yaml --yes')
    expect(await statusOf('shop')).to.equal('running')
  })

  it('names the storage that it has added when the user cancels', async () => {
    await createAndBackUp(500, 'shop', 'nas')
    await run('vm delete shop --yes')
    write('homelab-autopilot.yaml', {backup: {storage: 'nas'}, guests: 'all'})
    await run('autopilot recovery-kit --to kit.yaml --yes')
    await run('api delete /storage/nas --yes')

    const words = ['autopilot', 'recover', '--kit', 'kit.yaml']
    const {stderr} = await answer(cluster, words, {configDir: home, cwd: home}, ['y', 'n'])
    expect(stderr).to.contain('the added storages remain: nas').and.not.contain('nothing was changed')
  })

  it('restores a guest that the cluster export shows as deleted only on request', async () => {
    await createAndBackUp(500, 'shop', 'nas')
    await createAndBackUp(501, 'retired', 'nas')
    editBackups(501, ({ctime}) => ({ctime: ctime - DAY_SECONDS}))
    await run('vm delete retired --yes')
    const backup = {storage: 'nas', root: path.join(home, 'main'), compression: false}
    write('homelab-autopilot.yaml', {backup, services: [{name: 'dns', type: 'lxc'}]})
    await run('autopilot backup run')
    await run('vm delete shop --yes')

    const {stdout} = await run('autopilot recover --from backup --yes')
    expect(stdout).to.match(/Deleted before the disaster, and not restored:\n.*retired: .*\n.*--only retired/)
    expect(await statusOf('shop')).to.equal('running')
    await run('vm show retired', 5)
    await run('autopilot recover --from backup --only retired --yes')
    expect(await statusOf('retired')).to.equal('stopped')
  })

  it("restores a bundled guest from its own backup, and names another guest's newer one with the same VMID", async () => {
    await createAndBackUp(500, 'shop', 'nas')
    const backup = {storage: 'nas', root: path.join(home, 'main'), compression: false}
    write('homelab-autopilot.yaml', {backup, services: [{name: 'shop', type: 'vm', vmid: 500}]})
    await cluster.simulator.advance(2)
    await run('autopilot backup run')
    await run('vm delete shop --yes')
    await cluster.simulator.advance(2)
    await createAndBackUp(500, 'stranger', 'nas')
    await run('vm delete stranger --yes')

    expect((await run('autopilot recover --from backup --yes')).stdout).to.contain('belongs to another guest')
    await run('vm show shop')
  })

  it('stops, and says why, if the password and key of a backup server are missing', async () => {
    const config = {'homelab-autopilot.yaml': 'backup: {storage: pbs}\nguests: all\n'}
    write('kit.yaml', {config, storages: [{storage: 'pbs', type: 'pbs', options: PBS, keyFingerprint: 'aa:bb'}]})
    const {stderr} = await run('autopilot recover --kit kit.yaml --yes', 8)
    expect(stderr).to.contain('storage pbs: its password is in neither').and.contain('its encryption key is in neither')
  })

  it('names guests with encrypted or damaged backups, and the earlier owner of a VMID', async () => {
    await addPbs()
    await createAndBackUp(500, 'locked', 'pbs')
    await createAndBackUp(501, 'broken', 'pbs')
    await createAndBackUp(502, 'first', 'pbs')
    await run('vm delete locked broken first --yes')
    await cluster.simulator.advance(2)
    await createAndBackUp(502, 'second', 'pbs')
    editBackups(500, () => ({encrypted: 'aa:bb'}))
    editBackups(501, () => ({verification: 'failed'}))

    expect((await run('autopilot recover --storage pbs --dry-run', 10)).stdout)
      .to.contain('the encryption key of 1 backup is missing')
      .and.contain('vm-500: cannot read')
      .and.contain('broken: all its backups are damaged')
      .and.contain('an earlier guest with VMID 502')
  })
})
