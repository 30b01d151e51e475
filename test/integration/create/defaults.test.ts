import {expect} from 'chai'
import {ContainerSourceService} from '../../../src/services/create/container-source.js'
import {Inventory} from '../../../src/services/lookup/inventory.js'
import {useHomelab} from '../../helpers/fixture.js'
import {pveFor} from '../../helpers/proxmox/cluster.js'
import {expectErr, expectOk} from '../../helpers/result.js'

const KEY = 'ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIGJ4Yq1Zb0m0o1y4m1r1cQ9t8o7sXv1i6b8Qk2s6v9aN me@laptop'
const DEFAULTS = {ipconfig0: 'ip=dhcp', sshkeys: encodeURIComponent(KEY)}
const CLONE = 'vm create web ubuntu-22.04 --vmid 700'
const IMAGE = '--image nas:9000/base-9000-disk-0.qcow2'

describe('usable new guests', () => {
  const homelab = useHomelab()

  beforeEach(() => {
    homelab.folder.write('home/.ssh/id_ed25519.pub', KEY)
    const bare = Object.entries(configOf(9000)).filter(([key]) => !(key in DEFAULTS))
    guests().put('9000', {...guests().get('9000')!, config: Object.fromEntries(bare)})
  })

  const guests = () => homelab.cluster.simulator.world.store.of('guests')
  const configOf = (vmid: number) => guests().get(String(vmid))!.config

  for (const flag of ['--vlan ', '--net vmbr0,vlan=']) {
    it(`${flag}20 changes net0 of a cloned VM, and --if-not-exists compares it`, async () => {
      const line = `vm create cam ubuntu-22.04 --vmid 700 --if-not-exists ${flag}`
      await homelab.json(`${line}20`)
      expect(configOf(700)['net0']).to.contain('tag=20')
      expect(configOf(700)).not.to.have.property('net1')
      expect(await homelab.json(`${line}20`)).not.to.have.property('differences')
      expect((await homelab.json(`${line}21`)).differences).to.have.length(1)
    })
  }

  it('the first --net changes net0 of a cloned container, and the second adds net1', async () => {
    await homelab.json('lxc create base debian-12 --vmid 700')
    await homelab.json('lxc template 700 --yes')
    await homelab.json('lxc create cam base --vmid 701 --net name=eth0,vlan=20 --net vlan=30')
    expect(configOf(701)['net0']).to.contain('tag=20').and.contain('ip=dhcp')
    expect(configOf(701)['net1']).to.contain('tag=30').and.contain('name=eth1')
    expect(configOf(701)).not.to.have.property('net2')
  })

  for (const [size, expected] of [
    ['2GiB', '32G'],
    ['40GiB', '40G'],
  ]) {
    it(`an image of ${size} gets a disk of ${expected}, without a warning about it`, async () => {
      await homelab.json(`vm create source --empty --vmid 700 --storage local-lvm --disk-size ${size}`)
      const {stderr} = await homelab.run('vm create web --vmid 701 --image local-lvm:vm-700-disk-0 --json')
      expect(configOf(701)['scsi0']).to.contain(`size=${expected}`)
      expect(stderr).not.to.contain('cannot shrink')
    })
  }

  it('--image with --no-wait prints a command that grows the disk', async () => {
    const {upid, warnings} = await homelab.json(`vm create web --vmid 700 ${IMAGE} --no-wait`)
    await homelab.json(`task wait ${upid}`)
    await homelab.json(/vm disk resize .*/.exec(warnings.join('\n'))![0])
    expect(configOf(700)['scsi0']).to.contain('size=32G')
  })

  for (const [flag, enrolled] of [
    ['--os-type l26', 0],
    ['--os-type win10', 1],
    ['--secure-boot', 1],
  ]) {
    it(`UEFI with ${flag} sets pre-enrolled-keys=${enrolled}`, async () => {
      const {parameters} = await homelab.json(`vm create web --empty --firmware uefi ${flag} --dry-run`)
      expect(parameters.efidisk0).to.contain(`pre-enrolled-keys=${enrolled}`)
    })
  }

  it('lxc create downloads a missing template and says so, unless --no-download is given', async () => {
    await homelab.run('lxc create cache alpine-3.20 --no-download', {exitCode: 5})
    const {json, stderr} = await homelab.run('lxc create cache alpine-3.20 --json')
    expect(json().steps[0].step).to.equal('fetch')
    expect(stderr).to.contain('will be downloaded')
  })

  it('only --download fetches a template while a nameless container might be that template', async () => {
    const pve = pveFor(homelab.cluster)
    const resources = expectOk(await pve.repository(Inventory).resources())
    const nameless = {vmid: 700, type: 'lxc', node: 'pve3', status: 'unknown', template: false, tags: []} as const
    const find = (download: 'auto' | true) =>
      pve
        .service(ContainerSourceService)
        .find({kind: 'appliance', name: 'alpine-3.20'}, {...resources, guests: [nameless]}, undefined, {download})
    expect(expectErr(await find('auto')).hint).to.contain('700 on pve3')
    expect((await find(true)).isOk()).to.equal(true)
  })

  for (const source of ['ubuntu-22.04', IMAGE, '--empty --user ops', '--empty --set ide2=nas:cloudinit']) {
    it(`a VM from ${source} gets DHCP and the default key`, async () => {
      const {stderr} = await homelab.run(`vm create web ${source} --vmid 700 --json`)
      expect(configOf(700)).to.include(DEFAULTS)
      expect(stderr).to.contain('~/.ssh/id_ed25519.pub').and.contain('DHCP')
    })
  }

  for (const line of ['vm create web --empty', 'vm clone 9000 web']) {
    it(`${line} adds neither DHCP nor a key`, async () => {
      await homelab.json(`${line} --vmid 700`)
      expect(configOf(700)).not.to.have.any.keys(DEFAULTS)
    })
  }

  it('a container gets the default key, or a warning if there is none', async () => {
    const line = 'lxc create cache debian-12 --dry-run'
    expect((await homelab.json(line)).parameters).to.include({'ssh-public-keys': KEY})
    homelab.folder.write('home/.ssh/id_ed25519.pub', 'not a key')
    expect((await homelab.json(line)).warnings[0]).to.contain('no login is set')
  })

  it('--no-ssh-key adds no key, and --if-not-exists neither adds nor misses it later', async () => {
    expect(await homelab.json(`${CLONE} --no-ssh-key`)).not.to.have.property('warnings')
    expect(await homelab.json(`${CLONE} --if-not-exists`)).not.to.have.property('differences')
    expect(configOf(700)).not.to.have.property('sshkeys')
  })

  it('a clone with --no-wait prints a command that sets the defaults', async () => {
    const {upid, warnings} = await homelab.json(`${CLONE} --no-wait`)
    await homelab.json(`task wait ${upid}`)
    await homelab.json(/vm cloudinit set .*/.exec(warnings[0])![0])
    expect(configOf(700)).to.include(DEFAULTS)
  })

  it('--if-not-exists sets the defaults of an unfinished clone', async () => {
    homelab.cluster.intercept = (request) =>
      request.method !== 'GET' && request.path.endsWith('/700/config')
        ? {answer: {status: 500, reason: 'broken', body: ''}}
        : undefined
    await homelab.run(CLONE, {env: {HOME: `${homelab.folder.path}/no-keys`}, exitCode: 1})
    homelab.cluster.intercept = undefined
    const {json, stderr} = await homelab.run(`${CLONE} --if-not-exists --json`)
    expect(json().resumed).to.equal(true)
    expect(stderr).to.contain('~/.ssh/id_ed25519.pub')
    expect(configOf(700)).to.include(DEFAULTS)
  })

  it('a login that may only clone gets a finished clone and a warning', async () => {
    const id = 'automation@pve!ci'
    const token = await homelab.json('api post /access/users/automation@pve/token/ci')
    const role = await homelab.json(`auth role '${CLONE}' --token ${id}`)
    for (const line of role.commands) {
      const withoutCloudInit = line.replace(',VM.Config.Cloudinit', '')
      await homelab.run(withoutCloudInit.replace(/^homelab /, ''))
    }

    const {warnings} = await homelab.json(CLONE, {env: {HOMELAB_TOKEN_ID: id, HOMELAB_TOKEN_SECRET: token.value}})
    expect(warnings).to.have.length(1)
    expect(warnings[0]).to.contain('ipconfig0 and sshkeys could not be set')
    expect(String(configOf(700)['description'])).not.to.contain('unfinished')
  })

  it('a started VM without an agent or a static address gets a warning', async () => {
    expect((await homelab.run(`vm create web ${IMAGE} --start --json`)).stderr).to.contain(
      'cannot find its DHCP address',
    )
  })

  it('--start fails if the guest has stopped again', async () => {
    const answer = {status: 200, reason: 'OK', body: JSON.stringify({data: {status: 'stopped'}})}
    homelab.cluster.intercept = (request) => (request.path.endsWith('/700/status/current') ? {answer} : undefined)
    await homelab.run(`${CLONE} --start`, {exitCode: 7})
  })

  it('the result has a static address, also for an existing guest', async () => {
    expect((await homelab.json(`${CLONE} --ip 192.0.2.77/24`)).address).to.equal('192.0.2.77')
    expect((await homelab.json(`${CLONE} --if-not-exists`)).address).to.equal('192.0.2.77')
  })

  it('the result has a DHCP address only after a wait', async () => {
    expect(await homelab.json(CLONE)).not.to.have.property('address')
    const {address, conditions} = await homelab.json(`${CLONE} --if-not-exists --start --wait-for ip4`)
    expect(address).to.equal(conditions[0].lastSeen)
  })

  for (const [line, next] of [
    [CLONE, 'vm start web'],
    [`${CLONE} --start`, 'vm ssh web'],
    [`vm create web ${IMAGE} --start --no-ssh-key`, 'vm console web'],
    ['vm create web --empty --start', undefined],
    ['lxc create web debian-12 --start', 'lxc ssh web'],
  ] as const) {
    it(`${line} suggests ${next ?? 'no command'}, and does not explain the placement`, async () => {
      const {stderr} = await homelab.run(line, {env: {TERM: 'dumb'}, terminalWidth: 200})
      expect(/next:\s+homelab proxmox (.*)/.exec(stderr)?.[1]).to.equal(next)
      expect(stderr).not.to.contain('most free memory')
    })
  }
})
