import path from 'node:path'
import {expect} from 'chai'
import {ImageServer} from '../../helpers/network/image-server.js'
import {startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'

const KEY = 'ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIGJ4Yq1Zb0m0o1y4m1r1cQ9t8o7sXv1i6b8Qk2s6v9aN me@laptop'

describe('--if-not-exists', () => {
  let cluster: TestCluster
  let web: ImageServer

  beforeEach(async () => {
    cluster = await startCluster({pveVersion: '9.3'})
    web = await ImageServer.start()
  })

  afterEach(async () => {
    web.close()
    await cluster.stop()
  })

  const run = (line: string) =>
    cluster.run(['proxmox', ...line.split(' '), '--json'], {configDir: web.configuration.path})
  const writes = () => cluster.requests.filter(({method}) => method !== 'GET')
  const local = (name: string, text: string) => {
    web.configuration.write(name, text)
    return path.join(web.configuration.path, name)
  }

  const ensure = async (line: string) => {
    const {exitCode, json, stderr, stdout} = await run(`${line} --if-not-exists --poll-interval 10ms`)
    expect(exitCode, line + stdout + stderr).to.equal(0)
    return json()
  }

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
      await run(`backup run ${guest} --storage nas`)
      await cluster.simulator.faults.add({kind: 'task-hang', type})
      const line = `backup restore ${guest} --as web --if-not-exists`
      const first = run(line)
      cluster.intercept = (request) => {
        if (!request.path.includes(type)) return undefined

        cluster.intercept = undefined
        first.signal('SIGTERM')
        return undefined
      }

      await first
      const before = writes().length
      expect((await run(`${line} --timeout 1s`)).json().error.message).to.contain('a running restore')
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
      expect((await run(`${create} --ip 192.0.2.11/24 --count 2`)).exitCode).to.equal(0)
      expect(JSON.stringify(await ensure(`${create} --ip 192.0.2.11/24 --count 3`))).not.to.contain('differences')
      for (const number of [1, 2, 3]) {
        expect((await run(`${topic} show k3s-${number}`)).json().config[key]).to.contain(`ip=192.0.2.1${number}/24`)
      }

      const overlapping = await run(`${topic} create other ${source} --storage nas --ip 192.0.2.10/24 --count 2`)
      expect(overlapping.json().error.message).to.match(/k3s-1 .* already has the address 192.0.2.11/)
    })
  }

  it('builds a template once, with its VMID, firmware and login', async () => {
    const line = `template build lab-1 --vmid 8200 --firmware uefi --user alice --ssh-key ${local('key.pub', KEY)}`
    expect((await twice(line)).vmid).to.equal(8200)
    const {config} = (await run('vm show 8200')).json()
    expect(config).to.include({bios: 'ovmf', ciuser: 'alice'})
    expect(String(config.sshkeys)).to.contain('AAAAC3')
    expect((await run('template build lab-1 --vmid 8201 --if-not-exists')).exitCode).not.to.equal(0)
  })

  it('boots the image of a template without the login of its clones', async () => {
    // A build that can neither shut down nor delete its VM leaves it as it was booted.
    const refusal = {answer: {status: 403, reason: 'Permission check failed', body: ''}}
    cluster.intercept = (request) => (/\/8200(?:\/status\/shutdown)?$/.test(request.path) ? refusal : undefined)
    await run(`template build lab-1 --vmid 8200 --user alice --ssh-key ${local('key.pub', KEY)} --poll-interval 10ms`)
    const {config} = (await run('vm show 8200')).json()
    expect(writes().some((request) => request.path.endsWith('/shutdown'))).to.equal(true)
    expect(config).to.include({ciuser: 'ops'}).and.not.to.have.property('sshkeys')
  })

  it('keeps an uploaded or downloaded file, unless its size differs', async () => {
    await twice(`image download ${web.url} --checksum ${web.sha256}`)
    expect((await twice(`iso upload ${local('a.iso', 'data')}`)).volume).to.contain(':iso/a.iso')
    expect((await run(`iso upload ${local('a.iso', 'more data')} --if-not-exists`)).exitCode).not.to.equal(0)
  })

  it('adds a disk and a NIC once, and accepts a VM that has become a template', async () => {
    const {vmid} = await ensure('vm create base --empty --net none')
    await twice('vm disk add base 1GiB --slot scsi1')
    expect((await run('vm disk add base 1GiB --if-not-exists')).exitCode).to.equal(2)
    await twice('vm nic add base bridge=vmbr0 --slot net1')
    expect((await run('vm nic add base bridge=vmbr0 --slot net1')).exitCode).not.to.equal(0)
    expect((await run('vm template base --yes')).exitCode).to.equal(0)
    expect(await ensure('vm create base --empty')).to.include({changed: false, vmid})
    for (const other of ['base', '--empty --start']) {
      expect((await run(`vm create base ${other} --if-not-exists`)).exitCode).not.to.equal(0)
    }
  })

  it('accepts a clone that has become a template, but not its source', async () => {
    const {vmid} = await ensure('vm clone ubuntu-22.04 copy')
    expect((await run('vm template copy --yes')).exitCode).to.equal(0)
    expect(await ensure('vm clone ubuntu-22.04 copy')).to.include({changed: false, vmid})
    expect((await run('vm clone copy copy --if-not-exists')).exitCode).to.equal(6)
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
      expect((await run(`${line} --if-not-exists`)).json(), line).to.include({changed})
    }
  })

  it('a duplicate firewall rule causes a warning in every scope', async () => {
    await run('firewall group create web')
    for (const scope of ['', ' --node pve1', ' --guest db', ' --guest dns', ' --group web']) {
      const line = `firewall rule add --direction in --action ACCEPT --protocol tcp --port 81${scope}`
      expect((await run(line)).stderr, line).not.to.include('duplicate')
      const second = await run(line)
      expect(second.stderr, line).to.include('warning: this firewall rule already exists')
      expect(second.json(), line).to.include({changed: true})
    }
  })

  it('a duplicate backup job without an ID causes a warning', async () => {
    const create = (words: string) => run(`job create ${words} --storage nas`)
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
    await run('backup run web --poll-interval 10ms')
    const {vmid} = await twice('backup restore web --as copy')
    expect(await ensure('vm import missing.ova --name copy')).to.include({changed: false, vmid})
  })
})
