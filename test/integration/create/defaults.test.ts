import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {expect} from 'chai'
import {ContainerSourceService} from '../../../src/services/create/container-source.js'
import {Inventory} from '../../../src/services/lookup/inventory.js'
import {pveFor, startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'
import {expectErr, expectOk} from '../../helpers/result.js'

const KEY = 'ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIGJ4Yq1Zb0m0o1y4m1r1cQ9t8o7sXv1i6b8Qk2s6v9aN me@laptop'
const DEFAULTS = {ipconfig0: 'ip=dhcp', sshkeys: encodeURIComponent(KEY)}
const CLONE = 'vm create web ubuntu-22.04 --vmid 700'
const IMAGE = '--image nas:9000/base-9000-disk-0.qcow2'

describe('usable new guests', () => {
  let cluster: TestCluster
  let home: string

  beforeEach(async () => {
    cluster = await startCluster()
    home = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-home-'))
    fs.mkdirSync(`${home}/.ssh`)
    fs.writeFileSync(`${home}/.ssh/id_ed25519.pub`, KEY)
    const bare = Object.entries(configOf(9000)).filter(([key]) => !(key in DEFAULTS))
    guests().put('9000', {...guests().get('9000')!, config: Object.fromEntries(bare)})
  })

  afterEach(async () => {
    fs.rmSync(home, {recursive: true})
    await cluster.stop()
  })

  const run = async (line: string, env = {}) => {
    const outcome = await cluster.run(['proxmox', ...line.split(' '), '--json'], {env: {HOME: home, ...env}})
    expect(outcome.exitCode, outcome.stderr + outcome.stdout).to.equal(0)
    return outcome
  }

  const guests = () => cluster.simulator.world.store.of('guests')
  const configOf = (vmid: number) => guests().get(String(vmid))!.config

  for (const flag of ['--vlan ', '--net vmbr0,vlan=']) {
    it(`${flag}20 changes net0 of a cloned VM, and --if-not-exists compares it`, async () => {
      const line = `vm create cam ubuntu-22.04 --vmid 700 --if-not-exists ${flag}`
      await run(`${line}20`)
      expect(configOf(700)['net0']).to.contain('tag=20')
      expect(configOf(700)).not.to.have.property('net1')
      expect((await run(`${line}20`)).json()).not.to.have.property('differences')
      expect((await run(`${line}21`)).json().differences).to.have.length(1)
    })
  }

  it('the first --net changes net0 of a cloned container, and the second adds net1', async () => {
    await run('lxc create base debian-12 --vmid 700')
    await run('lxc template 700 --yes')
    await run('lxc create cam base --vmid 701 --net name=eth0,vlan=20 --net vlan=30')
    expect(configOf(701)['net0']).to.contain('tag=20').and.contain('ip=dhcp')
    expect(configOf(701)['net1']).to.contain('tag=30').and.contain('name=eth1')
    expect(configOf(701)).not.to.have.property('net2')
  })

  for (const [size, expected] of [
    ['2GiB', '32G'],
    ['40GiB', '40G'],
  ]) {
    it(`an image of ${size} gets a disk of ${expected}, without a warning about it`, async () => {
      await run(`vm create source --empty --vmid 700 --storage local-lvm --disk-size ${size}`)
      const {stderr} = await run('vm create web --vmid 701 --image local-lvm:vm-700-disk-0')
      expect(configOf(701)['scsi0']).to.contain(`size=${expected}`)
      expect(stderr).not.to.contain('cannot shrink')
    })
  }

  it('--image with --no-wait prints a command that grows the disk', async () => {
    const {upid, warnings} = (await run(`vm create web --vmid 700 ${IMAGE} --no-wait`)).json()
    await run(`task wait ${upid}`)
    await run(/vm disk resize .*/.exec(warnings.join('\n'))![0])
    expect(configOf(700)['scsi0']).to.contain('size=32G')
  })

  for (const [flag, enrolled] of [
    ['--os-type l26', 0],
    ['--os-type win10', 1],
    ['--secure-boot', 1],
  ]) {
    it(`UEFI with ${flag} sets pre-enrolled-keys=${enrolled}`, async () => {
      const {json} = await run(`vm create web --empty --firmware uefi ${flag} --dry-run`)
      expect(json().parameters.efidisk0).to.contain(`pre-enrolled-keys=${enrolled}`)
    })
  }

  it('lxc create downloads a missing template and says so, unless --no-download is given', async () => {
    const refused = await cluster.run('proxmox lxc create cache alpine-3.20 --no-download'.split(' '))
    expect(refused.exitCode).to.equal(5)
    const {json, stderr} = await run('lxc create cache alpine-3.20')
    expect(json().steps[0].step).to.equal('fetch')
    expect(stderr).to.contain('will be downloaded')
  })

  it('only --download fetches a template while a nameless container might be that template', async () => {
    const pve = pveFor(cluster)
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
      const {stderr} = await run(`vm create web ${source} --vmid 700`)
      expect(configOf(700)).to.include(DEFAULTS)
      expect(stderr).to.contain('~/.ssh/id_ed25519.pub').and.contain('DHCP')
    })
  }

  for (const line of ['vm create web --empty', 'vm clone 9000 web']) {
    it(`${line} adds neither DHCP nor a key`, async () => {
      await run(`${line} --vmid 700`)
      expect(configOf(700)).not.to.have.any.keys(DEFAULTS)
    })
  }

  it('a container gets the default key, or a warning if there is none', async () => {
    const line = 'lxc create cache debian-12 --dry-run'
    expect((await run(line)).json().parameters).to.include({'ssh-public-keys': KEY})
    fs.writeFileSync(`${home}/.ssh/id_ed25519.pub`, 'not a key')
    expect((await run(line)).json().warnings[0]).to.contain('no login is set')
  })

  it('--no-ssh-key adds no key, and --if-not-exists neither adds nor misses it later', async () => {
    expect((await run(`${CLONE} --no-ssh-key`)).json()).not.to.have.property('warnings')
    expect((await run(`${CLONE} --if-not-exists`)).json()).not.to.have.property('differences')
    expect(configOf(700)).not.to.have.property('sshkeys')
  })

  it('a clone with --no-wait prints a command that sets the defaults', async () => {
    const {upid, warnings} = (await run(`${CLONE} --no-wait`)).json()
    await run(`task wait ${upid}`)
    await run(/vm cloudinit set .*/.exec(warnings[0])![0])
    expect(configOf(700)).to.include(DEFAULTS)
  })

  it('--if-not-exists sets the defaults of an unfinished clone', async () => {
    cluster.intercept = (request) =>
      request.method !== 'GET' && request.path.endsWith('/700/config')
        ? {answer: {status: 500, reason: 'broken', body: ''}}
        : undefined
    await cluster.run(['proxmox', ...CLONE.split(' ')])
    cluster.intercept = undefined
    const {json, stderr} = await run(`${CLONE} --if-not-exists`)
    expect(json().resumed).to.equal(true)
    expect(stderr).to.contain('~/.ssh/id_ed25519.pub')
    expect(configOf(700)).to.include(DEFAULTS)
  })

  it('a login that may only clone gets a finished clone and a warning', async () => {
    const id = 'automation@pve!ci'
    const token = await run('api post /access/users/automation@pve/token/ci')
    const role = await cluster.run(['auth', 'role', CLONE, '--token', id, '--json'])
    for (const line of role.json().commands) {
      const withoutCloudInit = line.replace(',VM.Config.Cloudinit', '')
      await cluster.run(withoutCloudInit.replaceAll("'", '').split(' ').slice(1))
    }

    const {json} = await run(CLONE, {HOMELAB_TOKEN_ID: id, HOMELAB_TOKEN_SECRET: token.json().value})
    expect(json().warnings).to.have.length(1)
    expect(json().warnings[0]).to.contain('ipconfig0 and sshkeys could not be set')
    expect(String(configOf(700)['description'])).not.to.contain('unfinished')
  })

  it('a started VM without an agent or a static address gets a warning', async () => {
    expect((await run(`vm create web ${IMAGE} --start`)).stderr).to.contain('cannot find its DHCP address')
  })

  it('--start fails if the guest has stopped again', async () => {
    const answer = {status: 200, reason: 'OK', body: JSON.stringify({data: {status: 'stopped'}})}
    cluster.intercept = (request) => (request.path.endsWith('/700/status/current') ? {answer} : undefined)
    expect((await cluster.run(['proxmox', ...CLONE.split(' '), '--start'])).exitCode).to.equal(7)
  })

  it('the result has a static address, also for an existing guest', async () => {
    expect((await run(`${CLONE} --ip 192.0.2.77/24`)).json().address).to.equal('192.0.2.77')
    expect((await run(`${CLONE} --if-not-exists`)).json().address).to.equal('192.0.2.77')
  })

  it('the result has a DHCP address only after a wait', async () => {
    expect((await run(CLONE)).json()).not.to.have.property('address')
    const {address, conditions} = (await run(`${CLONE} --if-not-exists --start --wait-for ip4`)).json()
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
      const {stderr} = await run(line)
      expect(/next: homelab proxmox (.*)/.exec(stderr)?.[1]).to.equal(next)
      expect(stderr).not.to.contain('most free memory')
    })
  }
})
