import path from 'node:path'
import {expect} from 'chai'
import {useHomelab} from '../../helpers/fixture.js'
import {ImageServer} from '../../helpers/network/image-server.js'

const KEY = 'ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIGJ4Yq1Zb0m0o1y4m1r1cQ9t8o7sXv1i6b8Qk2s6v9aN me@laptop'

describe('--if-not-exists', () => {
  const homelab = useHomelab({cluster: {pveVersion: '9.3'}, defaults: () => ({configDir: web.configuration.path})})
  let web: ImageServer

  beforeEach(async () => {
    web = await ImageServer.start()
  })

  afterEach(() => web.close())

  const writes = () => homelab.cluster.requests.filter(({method}) => method !== 'GET')
  const local = (name: string, text: string) => {
    web.configuration.write(name, text)
    return path.join(web.configuration.path, name)
  }

  const ensure = (line: string) => homelab.json(`${line} --if-not-exists --poll-interval 10ms`)

  const twice = async (line: string) => {
    expect((await ensure(line)).changed, line).not.to.equal(false)
    const before = writes().length
    const repeated = await ensure(line)
    expect(repeated.changed, line).to.equal(false)
    expect(writes()).to.have.length(before)
    return repeated
  }

  for (const [guest, type] of [
    ['git', 'qmrestore'],
    ['proxy', 'vzrestore'],
  ] as const) {
    it(`starts no second restore while the first ${type} task runs`, async () => {
      await homelab.json(`backup run ${guest} --storage nas`)
      await homelab.cluster.simulator.faults.add({kind: 'task-hang', type})
      const line = `backup restore ${guest} --as web --if-not-exists`
      const first = homelab.start(`${line} --json`)
      homelab.cluster.intercept = (request) => {
        if (!request.path.includes(type)) return undefined

        homelab.cluster.intercept = undefined
        first.signal('SIGTERM')
        return undefined
      }

      await first
      const before = writes().length
      expect((await homelab.json(`${line} --timeout 1s`, {exitCode: 124})).error.message).to.contain(
        'a running restore',
      )
      expect(writes()).to.have.length(before)
    })
  }

  it('compares the kinds of devices in --boot with the devices that the VM boots from', async () => {
    const line = 'vm create pc --iso local:iso/debian-12.7.0-amd64-netinst.iso --storage local-lvm --boot'
    expect(await twice(`${line} disk,cdrom,net`)).not.to.have.property('differences')
    expect((await ensure(`${line} cdrom,disk`)).differences).to.deep.equal([
      {key: 'boot', requested: 'order=ide2;scsi0', actual: 'order=scsi0;ide2;net0'},
    ])
  })

  for (const [topic, source, key] of [
    ['vm', 'ubuntu-22.04', 'ipconfig0'],
    ['lxc', 'debian-12', 'net0'],
  ] as const) {
    it(`${topic} create --count counts --ip up, also when it adds guests later`, async () => {
      const create = `${topic} create k3s ${source} --storage nas`
      await homelab.json(`${create} --ip 192.0.2.11/24 --count 2`)
      expect(JSON.stringify(await ensure(`${create} --ip 192.0.2.11/24 --count 3`))).not.to.contain('differences')
      for (const number of [1, 2, 3]) {
        expect((await homelab.json(`${topic} show k3s-${number}`)).config[key]).to.contain(`ip=192.0.2.1${number}/24`)
      }

      const overlapping = await homelab.json(
        `${topic} create other ${source} --storage nas --ip 192.0.2.10/24 --count 2`,
        {exitCode: 6},
      )
      expect(overlapping.error.message).to.match(/k3s-1 .* already has the address 192.0.2.11/)
    })
  }

  it('builds a template once, with its VMID, firmware and login', async () => {
    const line = `template build lab-1 --vmid 8200 --firmware uefi --user alice --ssh-key ${local('key.pub', KEY)}`
    expect((await twice(line)).vmid).to.equal(8200)
    const {config} = await homelab.json('vm show 8200')
    expect(config).to.include({bios: 'ovmf', ciuser: 'alice'})
    expect(String(config.sshkeys)).to.contain('AAAAC3')
    await homelab.json('template build lab-1 --vmid 8201 --if-not-exists', {exitCode: 6})
  })

  it('boots the image of a template without the login of its clones', async () => {
    // A build that can neither shut down nor delete its VM leaves it as it was booted.
    const refusal = {answer: {status: 403, reason: 'Permission check failed', body: ''}}
    homelab.cluster.intercept = (request) => (/\/8200(?:\/status\/shutdown)?$/.test(request.path) ? refusal : undefined)
    await homelab.json(
      `template build lab-1 --vmid 8200 --user alice --ssh-key ${local('key.pub', KEY)} --poll-interval 10ms`,
      {exitCode: 12},
    )
    const {config} = await homelab.json('vm show 8200')
    expect(writes().some((request) => request.path.endsWith('/shutdown'))).to.equal(true)
    expect(config).to.include({ciuser: 'ops'}).and.not.to.have.property('sshkeys')
  })

  it('keeps an uploaded or downloaded file, unless its size differs', async () => {
    await twice(`image download ${web.url} --checksum ${web.sha256}`)
    expect((await twice(`iso upload ${local('a.iso', 'data')}`)).volume).to.contain(':iso/a.iso')
    await homelab.json(`iso upload ${local('a.iso', 'more data')} --if-not-exists`, {exitCode: 6})
  })

  it('adds a disk and a NIC once, and accepts a VM that has become a template', async () => {
    const {vmid} = await ensure('vm create base --empty --net none')
    await twice('vm disk add base 1GiB --slot scsi1')
    await homelab.json('vm disk add base 1GiB --if-not-exists', {exitCode: 2})
    await twice('vm nic add base bridge=vmbr0 --slot net1')
    await homelab.json('vm nic add base bridge=vmbr0 --slot net1', {exitCode: 6})
    await homelab.json('vm template base --yes')
    expect(await ensure('vm create base --empty')).to.include({changed: false, vmid})
    for (const other of ['base', '--empty --start']) {
      await homelab.json(`vm create base ${other} --if-not-exists`, {exitCode: 6})
    }
  })

  it('accepts a clone that has become a template, but not its source', async () => {
    const {vmid} = await ensure('vm clone ubuntu-22.04 copy')
    await homelab.json('vm template copy --yes')
    expect(await ensure('vm clone ubuntu-22.04 copy')).to.include({changed: false, vmid})
    await homelab.json('vm clone copy copy --if-not-exists', {exitCode: 6})
  })

  it('keeps a storage with the name, and an identical firewall rule', async () => {
    const rule = 'firewall rule add --direction in --action ACCEPT --protocol tcp --yes'
    for (const [line, changed] of [
      ['storage add dir nas --path /srv/other', false],
      [`${rule} --port 81 --no-enabled`, true],
      [`${rule} --port 81`, true],
      [rule, true],
      [`${rule} --port 81`, false],
    ] as const) {
      expect(await homelab.json(`${line} --if-not-exists`), line).to.include({changed})
    }
  })

  it('a duplicate firewall rule causes a warning in every scope', async () => {
    await homelab.json('firewall group create web')
    for (const scope of ['', ' --node pve1', ' --guest db', ' --guest dns', ' --group web']) {
      const line = `firewall rule add --direction in --action ACCEPT --protocol tcp --port 81${scope}`
      expect((await homelab.run(`${line} --json`)).stderr, line).not.to.include('duplicate')
      const second = await homelab.run(`${line} --json`)
      expect(second.stderr, line).to.include('warning: this firewall rule already exists')
      expect(second.json(), line).to.include({changed: true})
    }
  })

  it('a duplicate backup job without an ID causes a warning', async () => {
    const create = (words: string) => homelab.run(`job create ${words} --storage nas --json`)
    await create('db dns --schedule 02:00 --id nightly')
    for (const other of ['db --schedule 02:00', 'db dns --schedule 03:00']) {
      expect((await create(`${other} --dry-run`)).json().warnings, other).to.deep.equal([])
    }

    expect((await create('dns db --schedule 02:00')).stderr).to.include('warning: backup job nightly already has')
  })

  it('adds a mount point once', async () => {
    await twice('lxc disk add dns 1GiB --mount /srv/extra')
  })

  it('restores a backup once, and imports nothing for an existing name', async () => {
    await ensure('vm create web --empty --disk-size 1GiB')
    await homelab.json('backup run web --poll-interval 10ms')
    const {vmid} = await twice('backup restore web --as copy')
    expect(await ensure('vm import missing.ova --name copy')).to.include({changed: false, vmid})
  })
})
