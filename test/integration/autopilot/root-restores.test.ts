import path from 'node:path'
import {expect} from 'chai'
import type {Recovery, RestoreProgress} from '../../../src/autopilot/core/drivers/restorer.js'
import {recoverGuest} from '../../../src/autopilot/platforms/proxmox/recover-guest.js'
import {nodeShell} from '../../../src/cli/node/node-shell.js'
import {nodeCommand} from '../../../src/domain/shell/node-commands.js'
import {guestService} from '../../helpers/autopilot/storage-lab.js'
import {useHomelab} from '../../helpers/fixture.js'
import {fakeSsh, type FakeSsh} from '../../helpers/network/fake-ssh.js'
import {pveFor} from '../../helpers/proxmox/cluster.js'
import {expectErr, expectOk} from '../../helpers/result.js'

const [HOME_ASSISTANT, WINDOWS, NAS, TALOS, MEDIA, VPN, UNLIMITED] = [100, 101, 102, 104, 200, 204, 205]
const [ROUTER, DNS] = [103, 202]

describe('restores of guests that need root', () => {
  const homelab = useHomelab({
    cluster: {fixture: 'test/fixtures/odd-guests.json'},
    defaults: () => ({env: {HOMELAB_POLL_INTERVAL: '5ms'}}),
  })
  let brokenSsh: FakeSsh
  beforeEach(() => {
    brokenSsh = fakeSsh()
    brokenSsh.fail('Permission denied (publickey).')
  })
  afterEach(() => brokenSsh.remove())

  const guest = (vmid: number) => homelab.cluster.simulator.world.store.of('guests').get(vmid)
  /** The configuration without what each restore generates. */
  const settings = (vmid: number): object =>
    JSON.parse(JSON.stringify({...guest(vmid)?.config, vmgenid: undefined}).replaceAll(/-disk-\d/g, ''))

  async function backUp(vmid: number): Promise<string> {
    return (await homelab.run(`backup run ${vmid} --storage nas --json -q`)).output.match(/nas:backup[^"]+/)![0]
  }

  for (const vmid of [NAS, TALOS, MEDIA, UNLIMITED]) {
    it(`guest ${vmid} is overwritten with a token, and has all its settings again`, async () => {
      const before = settings(vmid)
      const {output} = await homelab.run(
        `backup restore ${await backUp(vmid)} --in-place --stop --no-safety-copy --yes --json`,
      )
      expect(output).not.to.contain('differences')
      expect(settings(vmid)).to.deep.equal(before)
      expect(guest(vmid)?.run).not.to.equal(undefined)
    })
  }

  it('a plan shows the settings from the backup that reach the node', async () => {
    const {output: plan} = await homelab.run(
      `backup restore ${await backUp(WINDOWS)} --in-place --stop --dry-run -o table`,
    )
    for (const line of ['as root over SSH', 'args: -cpu', 'hookscript: local:', 'hostpci0: 0000:c5']) {
      expect(plan).to.contain(line)
    }
  })

  it('without SSH, a restore is refused while the guest runs, and its command works on the node', async () => {
    const before = settings(NAS)
    const volume = await backUp(NAS)
    const restore = `backup restore ${volume} --in-place --stop --yes --json`
    const refusal = await homelab.run(restore, {env: brokenSsh.env, exitCode: 4})
    expect(guest(NAS)?.run).not.to.equal(undefined)
    const {command} = (refusal.json() as {error: {details: {command: string}}}).error.details
    expect(command).to.contain(`qmrestore ${volume} 102 --force 1 && qm set 102 --scsi1 /dev/disk/by-id/`)
    await homelab.run(`vm stop ${NAS} --yes`)
    const ssh = nodeShell({} as never, pveFor(homelab.cluster), undefined)
    expect((await ssh('pve1', nodeCommand('anyCommand', 'sh', '-c', command))).isOk()).to.equal(true)
    expect(settings(NAS)).to.deep.include(before)
  })

  it('a copy made with a token reports the raw LXC options that it lacks', async () => {
    const {output} = await homelab.run(`backup restore ${await backUp(VPN)} --as vpn-copy -o table`)
    expect(output).to.contain('lxc.mount.entry was not restored: /dev/net/tun')
  })

  it("the API fails a token's restore of a USB device, and frees the VMID", async () => {
    const archive = await backUp(HOME_ASSISTANT)
    await homelab.run(`api post /nodes/pve1/qemu -d vmid=555 -d archive=${archive} --wait`, {exitCode: 7})
    expect(guest(555)).to.equal(undefined)
  })

  it('a missing bind-mount folder stops a restore before the container does, and fails pct restore', async () => {
    const volume = await backUp(MEDIA)
    homelab.cluster.simulator.world.store.of('nodes').update('pve1', {missingPaths: ['/mnt/films']})
    const {stderr} = await homelab.run(`backup restore ${volume} --in-place --stop --yes`, {exitCode: 8})
    expect(stderr).to.contain('mp0 mounts /mnt/films, which does not exist on pve1')
    expect(guest(MEDIA)?.run).not.to.equal(undefined)
    const words = ['pct', 'restore', '555', volume, '--rootfs', 'tank:18', '--mp0', '/mnt/films,mp=/films']
    const refused = await nodeShell(
      {} as never,
      pveFor(homelab.cluster),
      undefined,
    )('pve1', nodeCommand('restore', ...words))
    expect(expectErr(refused).message).to.contain("directory '/mnt/films' does not exist")
    expect(guest(555)).to.equal(undefined)
  })

  it('status has one finding while SSH fails, and only for the guests that need root', async () => {
    const services = [
      {name: 'haos16.2', type: 'vm'},
      {name: 'tailscale', type: 'lxc'},
      {name: 'adguard', type: 'lxc'},
    ]
    const file = {state_dir: path.join(homelab.folder.path, 'state'), backup: {storage: 'nas'}, services}
    homelab.folder.write('homelab-autopilot.yaml', JSON.stringify(file))
    await homelab.run('autopilot backup run')
    const {output: status} = await homelab.run('autopilot status -o table', {env: brokenSsh.env, exitCode: 10})
    expect(status).to.contain('cannot restore some settings of haos16.2 (usb0, usb1), tailscale (lxc.cgroup2')
    await homelab.run('autopilot status adguard', {env: brokenSsh.env})
    await homelab.run('autopilot status')
  })

  it('status only warns about the options of an OCI image while SSH fails', async () => {
    const lxc = [['lxc.signal.halt', 'SIGTERM']] as never
    homelab.cluster.simulator.world.store.of('guests').update(DNS, {config: {...guest(DNS)!.config, lxc}})
    const file = {
      state_dir: path.join(homelab.folder.path, 'state'),
      backup: {storage: 'nas'},
      services: [{name: 'adguard', type: 'lxc'}],
    }
    homelab.folder.write('homelab-autopilot.yaml', JSON.stringify(file))
    await homelab.run('autopilot backup run')
    expect((await homelab.run('autopilot status -o table', {env: brokenSsh.env})).output).to.contain(
      'adguard (lxc.signal.halt)',
    )
  })

  describe('on a rebuilt cluster', () => {
    function recover(volume: string, recovery: Partial<Recovery>, progress: RestoreProgress = {}) {
      const pve = pveFor(homelab.cluster)
      const attempt = {
        pve,
        volume,
        service: guestService('any', volume.includes('-lxc-') ? 'lxc' : 'vm'),
        request: {},
        ssh: nodeShell({} as never, pve, undefined),
        options: {deadline: Infinity, pollIntervalMs: 5},
        context: {progress: {...progress}, onProgress: (more: RestoreProgress) => Object.assign(progress, more)},
      }
      return recoverGuest(attempt as never, {
        vmid: 555,
        node: 'pve1',
        storages: {},
        bridges: {},
        without: [],
        ...recovery,
      })
    }

    it('a container gets the user of its image once, also if the recovery is resumed', async () => {
      const image = {env: 'A=b', lxc: [['lxc.init.uid', '1001']] as never}
      homelab.cluster.simulator.world.store.of('guests').update(DNS, {config: {...guest(DNS)!.config, ...image}})
      const volume = await backUp(DNS)
      const progress = {}
      for (const _attempt of [1, 2]) {
        expect(expectOk(await recover(volume, {}, progress))).not.to.have.property('differences')
      }

      expect(settings(555)).to.deep.include(image)
    })

    it('a VM gets the mapped bridge and storage, loses the dropped devices, and is restored only once', async () => {
      const volume = await backUp(WINDOWS)
      const mapping = {storages: {'local-lvm': 'tank'}, bridges: {vmbr0: 'vmbr1'}, without: ['hostpci1', 'usb0']}
      const progress = {}
      for (const _attempt of [1, 2]) {
        const restored = expectOk(await recover(volume, mapping, progress))
        expect(restored).to.include({status: 'stopped'}).and.not.have.property('differences')
      }

      expect(settings(555)).to.include({net0: 'virtio=BC:24:11:00:01:01,bridge=vmbr1,firewall=1'})
      expect(settings(555)).to.include.keys('hostpci0').and.not.have.any.keys('hostpci1', 'usb0')
      expect(guest(555)?.config['scsi0']).to.match(/^tank:/)
      const tasks = [...homelab.cluster.simulator.world.store.of('tasks').keys()]
      expect(tasks.filter((upid) => upid.includes(':qmrestore:'))).to.have.length(1)
    })

    async function backUpWith(vmid: number, lines: Record<string, string>): Promise<string> {
      homelab.cluster.simulator.world.store.of('guests').update(vmid, {config: {...guest(vmid)?.config, ...lines}})
      return backUp(vmid)
    }

    const unwanted = {affinity: '0-63', parallel0: '/dev/parport0', serial1: '/dev/ttyS0'}
    for (const [key, value] of Object.entries(unwanted)) {
      it(`a VM loses ${key}, which a token can restore but not delete`, async () => {
        const volume = await backUpWith(ROUTER, {[key]: value})
        const {warnings = []} = expectOk(await recover(volume, {without: [key]}))
        expect(warnings.join('\n')).not.to.contain(key)
        expect(settings(555)).not.to.have.property(key)
      })
    }

    it('a protected VM loses the drive of a missing ISO image, and stays protected', async () => {
      const volume = await backUpWith(ROUTER, {ide2: 'local:iso/gone.iso,media=cdrom'})
      expectOk(await recover(volume, {without: ['ide2']}))
      expect(settings(555)).to.include({protection: 1}).and.not.have.property('ide2')
    })

    it('a container keeps its exact size, and a NIC on another bridge loses its jumbo MTU', async () => {
      const net0 = 'name=eth0,bridge=vmbr0,hwaddr=BC:24:11:00:02:02,mtu=9000,type=veth'
      const volume = await backUpWith(DNS, {net0, rootfs: 'local-lvm:vm-202-disk-0,size=2148M'})
      expectOk(await recover(volume, {bridges: {vmbr0: 'vmbr1'}}))
      expect(guest(555)?.config['rootfs']).to.contain('size=2148M')
      expect(guest(555)?.config['net0']).to.contain('bridge=vmbr1').and.not.contain('mtu')
    })

    it('the disks of one VM go to different storages', async () => {
      await homelab.run(`vm disk move ${HOME_ASSISTANT} efidisk0 nas`)
      expectOk(await recover(await backUp(HOME_ASSISTANT), {storages: {'local-lvm': 'tank'}}))
      expect(guest(555)?.config['scsi0']).to.match(/^tank:/)
      expect(guest(555)?.config['efidisk0']).to.match(/^nas:/)
    })

    it('the empty VM of a failed attempt is replaced, but an existing guest never is', async () => {
      const volume = await backUp(HOME_ASSISTANT)
      const progress = {}
      homelab.cluster.simulator.world.tasks.fault = () => ({kind: 'fail', text: 'no space left'})
      expect(expectErr(await recover(volume, {}, progress))).to.include({isPartial: true})
      homelab.cluster.simulator.world.tasks.fault = () => undefined
      expectOk(await recover(volume, {}, progress))
      expect(expectErr(await recover(volume, {vmid: NAS}))).to.include({kind: 'vmid-conflict'})
    })
  })
})
