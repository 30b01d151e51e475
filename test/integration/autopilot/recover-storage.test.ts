import fs from 'node:fs'
import path from 'node:path'
import {expect} from 'chai'
import {volumeKey, type VolumeRecord} from '../../../src/simulator/kernel/state.js'
import {answer} from '../../helpers/cli/transcript.js'
import {useHomelab} from '../../helpers/fixture.js'
import {send} from '../../helpers/resources/resource-lab.js'

const DAY_SECONDS = 86_400
const PBS = {server: '192.0.2.10', datastore: 'store', username: 'pve@pbs'}

describe('autopilot recover from the backups of Proxmox jobs', () => {
  const homelab = useHomelab()

  function write(file: string, content: object): void {
    homelab.folder.write(file, JSON.stringify(content))
  }

  function editBackups(vmid: number, edit: (volume: VolumeRecord) => Partial<VolumeRecord>): void {
    const volumes = homelab.cluster.simulator.world.store.of('volumes')
    for (const volume of volumes.values()) {
      if (volume.content === 'backup' && volume.vmid === vmid) {
        volumes.put(volumeKey(volume), {...volume, ...edit(volume)})
      }
    }
  }

  async function createAndBackUp(vmid: number, name: string, storage: string): Promise<void> {
    await homelab.run(`api post /nodes/pve1/qemu -d vmid=${vmid} -d name=${name} -d scsi0=local-lvm:1 -d onboot=1`)
    await homelab.run(`backup run ${vmid} --storage ${storage}`)
  }

  const addPbs = () =>
    send(homelab.cluster, 'POST /storage', {...PBS, storage: 'pbs', type: 'pbs', content: 'backup', password: 'secret'})
  const statusOf = async (name: string) => (await homelab.json(`vm show ${name}`)).status

  for (const storage of ['nas', 'pbs']) {
    it(`restores every guest from the storage ${storage} alone, and does not start one whose backups ended early`, async () => {
      if (storage === 'pbs') await addPbs()

      await homelab.run(`autopilot recover --storage ${storage} --yes`, {exitCode: 5})
      await createAndBackUp(500, 'shop', storage)
      await createAndBackUp(501, 'retired', storage)
      editBackups(501, ({ctime}) => ({ctime: ctime - 30 * DAY_SECONDS}))
      await homelab.run('vm delete shop retired --yes')

      const {stderr, stdout} = await homelab.run(`autopilot recover --storage ${storage} --yes`)
      expect(stderr).to.match(/retired: .*probably deleted before the disaster/)
      expect(stdout).to.contain('Services recovered: 2 of 2')
      expect([await statusOf('shop'), await statusOf('retired')]).to.deep.equal(['running', 'stopped'])
      expect(await homelab.json('api get /nodes/pve2/qemu/501/config')).not.to.have.property('onboot')
      expect(fs.existsSync(path.join(homelab.folder.path, 'homelab-autopilot.yaml'))).to.equal(false)
      await homelab.run(`autopilot recover --storage ${storage} --yes`)
    })
  }

  for (const damage of ['truncated', 'empty'] as const) {
    it(`uses the previous backup of a VM if the newest is ${damage}, and says so`, async () => {
      await createAndBackUp(500, 'shop', 'nas')
      await homelab.cluster.simulator.advance(2)
      await homelab.run('backup run 500 --storage nas')
      const volumes = [...homelab.cluster.simulator.world.store.of('volumes').values()]
      const newest = Math.max(
        ...volumes.flatMap(({content, ctime, vmid}) => (content === 'backup' && vmid === 500 ? ctime : [])),
      )
      editBackups(500, ({ctime}) => (ctime === newest ? {damage} : {}))
      await homelab.run('vm delete shop --yes')

      expect((await homelab.run('autopilot recover --storage nas --yes')).stdout).to.match(/Warnings:[^]*cannot read/)
      expect(await statusOf('shop')).to.equal('running')
    })
  }

  it('reports a setting that is not back first and only once, and exits with 9', async () => {
    await homelab.run('api post /nodes/pve1/qemu -d vmid=500 -d name=shop -d scsi0=local-lvm:1')
    await homelab.run('backup run 500 --storage nas')
    editBackups(500, (volume) =>
      JSON.parse(JSON.stringify(volume).replace('"config":{', '"config":{"hookscript":"gone:snippets/a.sh",')),
    )
    await homelab.run('vm delete shop --yes')

    await homelab.run('autopilot recover --storage nas --dry-run', {exitCode: 10})
    const {stdout} = await homelab.run('autopilot recover --storage nas --yes', {exitCode: 9})
    expect(stdout).to.match(/^The recovery is incomplete.*\n.*\n\nNot recovered:\n.*restored without hookscript/)
    expect(stdout.match(/without hookscript|hookscript was/g)).to.have.length(1)
  })

  it('lists a VM whose data disk is lost as partly recovered, also in a second run, unless the disk is waived', async () => {
    await homelab.run('api post /nodes/pve1/qemu -d vmid=500 -d name=shop -d scsi0=local-lvm:1 -d onboot=1')
    await homelab.run('vm disk add shop local-lvm:1,backup=0')
    const backup = {storage: 'nas', root: path.join(homelab.folder.path, 'main'), compression: false}
    write('homelab-autopilot.yaml', {backup, services: [{name: 'shop', type: 'vm'}]})
    await homelab.run('autopilot backup run')
    expect((await homelab.run('autopilot drill recover', {exitCode: 10})).stdout).to.contain('without scsi1: ')
    expect((await homelab.run('autopilot recovery-kit --yes')).stdout).to.match(/No backup holds: shop \(scsi1\)/)

    write('homelab-autopilot.yaml', {backup, services: [{name: 'shop', type: 'vm', not_backed_up: ['scsi1']}]})
    await homelab.run('autopilot backup run')
    expect((await homelab.run('autopilot drill recover')).stdout).to.contain('without scsi1, as intended')
    await homelab.run('vm delete shop --yes')

    await homelab.run('autopilot recover --storage nas --dry-run', {exitCode: 10})
    const {stdout} = await homelab.run('autopilot recover --storage nas --yes', {exitCode: 9})
    expect(stdout).to.match(/Partly recovered:\n.*shop: .*\n +without scsi1 .*backup option is off/)
    expect(stdout).to.contain('lists the waivers').and.not.contain('Recovered and healthy')
    const again = await homelab.run('autopilot recover --storage nas --yes --json', {exitCode: 9})
    expect(JSON.parse(again.stdout).services[0]).to.include({status: 'partial'}).and.have.property('lost')

    await homelab.run('vm delete shop --yes --force')
    const waived = await homelab.run('autopilot recover --from backup --only shop --yes')
    expect(waived.stdout).to.match(/without scsi1 .*, as intended/)
  })

  it("adds the kit's storage, and finds a deleted guest on it", async () => {
    await createAndBackUp(500, 'shop', 'nas')
    await homelab.run('vm delete shop --yes')
    write('homelab-autopilot.yaml', {backup: {storage: 'nas'}, guests: 'all'})
    await homelab.run('autopilot recovery-kit --to kit.yaml --yes')
    await homelab.run('api delete /storage/nas --yes')

    expect((await homelab.run('autopilot recover --kit kit.yaml --dry-run', {exitCode: 10})).stdout).to.contain(
      'Guests may be missing',
    )
    await homelab.run('autopilot recover --kit kit.yaml --yes')
    expect(await statusOf('shop')).to.equal('running')
  })

  it('names the storage that it has added when the user cancels', async () => {
    await createAndBackUp(500, 'shop', 'nas')
    await homelab.run('vm delete shop --yes')
    write('homelab-autopilot.yaml', {backup: {storage: 'nas'}, guests: 'all'})
    await homelab.run('autopilot recovery-kit --to kit.yaml --yes')
    await homelab.run('api delete /storage/nas --yes')

    const words = ['autopilot', 'recover', '--kit', 'kit.yaml']
    const {stderr} = await answer(homelab.cluster, words, {configDir: homelab.folder.path}, ['y', 'n'])
    expect(stderr).to.contain('the added storages remain: nas').and.not.contain('nothing was changed')
  })

  it('restores a guest that the cluster export shows as deleted only on request', async () => {
    await createAndBackUp(500, 'shop', 'nas')
    await createAndBackUp(501, 'retired', 'nas')
    editBackups(501, ({ctime}) => ({ctime: ctime - DAY_SECONDS}))
    await homelab.run('vm delete retired --yes')
    const backup = {storage: 'nas', root: path.join(homelab.folder.path, 'main'), compression: false}
    write('homelab-autopilot.yaml', {backup, services: [{name: 'dns', type: 'lxc'}]})
    await homelab.run('autopilot backup run')
    await homelab.run('vm delete shop --yes')

    const {stdout} = await homelab.run('autopilot recover --from backup --yes')
    expect(stdout).to.match(/Deleted before the disaster, and not restored:\n.*retired: .*\n.*--only retired/)
    expect(await statusOf('shop')).to.equal('running')
    await homelab.run('vm show retired', {exitCode: 5})
    await homelab.run('autopilot recover --from backup --only retired --yes')
    expect(await statusOf('retired')).to.equal('stopped')
  })

  it("restores a bundled guest from its own backup, and names another guest's newer one with the same VMID", async () => {
    await createAndBackUp(500, 'shop', 'nas')
    const backup = {storage: 'nas', root: path.join(homelab.folder.path, 'main'), compression: false}
    write('homelab-autopilot.yaml', {backup, services: [{name: 'shop', type: 'vm', vmid: 500}]})
    await homelab.cluster.simulator.advance(2)
    await homelab.run('autopilot backup run')
    await homelab.run('vm delete shop --yes')
    await homelab.cluster.simulator.advance(2)
    await createAndBackUp(500, 'stranger', 'nas')
    await homelab.run('vm delete stranger --yes')

    expect((await homelab.run('autopilot recover --from backup --yes')).stdout).to.contain('belongs to another guest')
    await homelab.run('vm show shop')
  })

  it('stops, and says why, if the password and key of a backup server are missing', async () => {
    const config = {'homelab-autopilot.yaml': 'backup: {storage: pbs}\nguests: all\n'}
    write('kit.yaml', {config, storages: [{storage: 'pbs', type: 'pbs', options: PBS, keyFingerprint: 'aa:bb'}]})
    const {stderr} = await homelab.run('autopilot recover --kit kit.yaml --yes', {exitCode: 8})
    expect(stderr).to.contain('storage pbs: its password is in neither').and.contain('its encryption key is in neither')
  })

  it('names guests with encrypted or damaged backups, and the earlier owner of a VMID', async () => {
    await addPbs()
    await createAndBackUp(500, 'locked', 'pbs')
    await createAndBackUp(501, 'broken', 'pbs')
    await createAndBackUp(502, 'first', 'pbs')
    await homelab.run('vm delete locked broken first --yes')
    await homelab.cluster.simulator.advance(2)
    await createAndBackUp(502, 'second', 'pbs')
    editBackups(500, () => ({encrypted: 'aa:bb'}))
    editBackups(501, () => ({verification: 'failed'}))

    expect((await homelab.run('autopilot recover --storage pbs --dry-run', {exitCode: 10})).stdout)
      .to.contain('the encryption key of 1 backup is missing')
      .and.contain('vm-500: cannot read')
      .and.contain('broken: all its backups are damaged')
      .and.contain('an earlier guest with VMID 502')
  })
})
