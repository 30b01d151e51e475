import fs from 'node:fs'
import http from 'node:http'
import type {AddressInfo} from 'node:net'
import path from 'node:path'
import {expect} from 'chai'
import type {EsxiVm} from '../../../src/simulator/import/esxi-host.js'
import {useHomelab} from '../../helpers/fixture.js'
import {ovaFile, ovfDescriptor} from '../../helpers/guests/ova.js'
import type {SentRequest} from '../../helpers/proxmox/cluster.js'

const GIB = 2 ** 30
const SERVER = '192.0.2.30'
const PASSWORD = 'demo-esxi-password'
const ADD = `storage add esxi esx --server ${SERVER} --username root --password-stdin --skip-cert-verification`
const TARGET = '--storage local-lvm --bridge vmbr0 --yes'

const isCreate = (request: SentRequest) => request.method === 'POST' && request.path.endsWith('/qemu')
const isPoll = (request: SentRequest) => /qmcreate.*\/status$/.test(request.path)

describe('vm import', () => {
  const homelab = useHomelab({
    cluster: {pveVersion: '9.3'},
    shared: true,
    defaults: () => ({cwd: folder, configDir: folder, env: {HOME: folder, ESXI_PASSWORD: PASSWORD}}),
  })
  let folder: string

  beforeEach(async () => {
    homelab.cluster.intercept = undefined
    await homelab.cluster.simulator.reset()
    folder = fs.mkdtempSync(path.join(homelab.folder.path, 'test-'))
    await homelab.run(ADD, {stdin: PASSWORD})
    homelab.cluster.requests.length = 0
  })

  const store = () => homelab.cluster.simulator.world.store
  const imported = () => store().of('guests').get(104)
  const count = (suffix: string) => homelab.cluster.requests.filter((request) => request.path.endsWith(suffix)).length

  function changeVm(name: string, change: Partial<EsxiVm>): void {
    const {vms} = store().of('esxiHosts').get(SERVER)!
    store()
      .of('esxiHosts')
      .update(SERVER, {vms: vms.map((vm) => (vm.name === name ? {...vm, ...change} : vm))})
  }

  /** Calls `act` before the first request that matches. */
  function beforeFirst(matches: (request: SentRequest) => boolean, act: () => void): void {
    homelab.cluster.intercept = (request) => {
      if (!matches(request)) return undefined

      homelab.cluster.intercept = undefined
      act()
      return undefined
    }
  }

  /** Calls `act` when the import task has ended, before the command learns that. */
  function afterCopy(act: () => void): void {
    homelab.cluster.intercept = (request) => {
      if (!isPoll(request)) return undefined
      return {
        async holdAnswer() {
          if (imported()?.config['scsi1'] === undefined) return

          homelab.cluster.intercept = undefined
          act()
        },
      }
    }
  }

  it('an imported ESXi VM has its disks, MAC address and UUID, and stays stopped', async () => {
    const result = await homelab.json(`vm import wiki --disk scsi1=nas --net net0=vmbr0,vlan=20 ${TARGET}`)
    expect(result).to.include({vmid: 104, name: 'wiki', status: 'stopped'})
    expect(result.nics).to.deep.equal([
      {slot: 'net0', model: 'vmxnet3', mac: '00:0C:29:00:00:01', bridge: 'vmbr0', vlan: 20},
    ])
    expect(imported()?.run).to.equal(undefined)
    expect(imported()?.config).to.include({
      scsi0: 'local-lvm:vm-104-disk-0,size=16G',
      scsi1: 'nas:104/vm-104-disk-0.qcow2,size=40G',
      net0: 'vmxnet3=00:0C:29:00:00:01,bridge=vmbr0,tag=20',
      smbios1: 'uuid=564d0000-0000-4000-8000-000000000001',
    })
  })

  for (const [what, change, code, exitCode] of [
    ['is started', {power: 'poweredOn'}, 'refused', 8],
    ['gets another NIC', {nics: [{mac: '00:0c:29:00:00:01'}, {mac: '00:0c:29:00:00:09'}]}, 'conflict', 6],
  ] as const) {
    it(`nothing is imported if the original ${what} after the plan was made`, async () => {
      beforeFirst(
        (request) => request.path.endsWith('/nextid'),
        () => changeVm('wiki', change),
      )
      const {error} = await homelab.json(`vm import wiki ${TARGET}`, {exitCode})
      expect(error.code).to.equal(code)
      expect(count('/import-metadata')).to.equal(2)
      expect(homelab.cluster.requests.filter(isCreate)).to.deep.equal([])
    })
  }

  const secondDisk = () => [...store().of('volumes').keys()].find((key) => key.endsWith('vm-104-disk-1'))!
  for (const [what, act, message, exitCode] of [
    ['the original was started during the copy', () => changeVm('wiki', {power: 'poweredOn'}), 'is running', 8],
    ['a disk is missing', () => store().of('volumes').delete(secondDisk()), 'scsi1 is missing', 10],
    [
      'a disk is too small',
      () => store().of('volumes').update(secondDisk(), {size: GIB}),
      '1 GiB instead of 40 GiB',
      10,
    ],
  ] as const) {
    it(`an import fails and does not start the VM if ${what}`, async () => {
      afterCopy(act)
      const {error} = await homelab.json(`vm import wiki --start ${TARGET}`, {exitCode})
      expect(error.message).to.contain(message)
      expect(error.details).to.include({vmid: 104, failedStep: 'verify'})
      expect(count('/status/start')).to.equal(0)
    })
  }

  it('an import is refused if all disks together exceed the free space', async () => {
    const drives = [0, 1].map((unit) => ({slot: `scsi0:${unit}`, file: `${unit}.vmdk`, sizeBytes: 500 * GIB}))
    changeVm('wiki', {drives})
    expect((await homelab.json(`vm import wiki --dry-run ${TARGET}`, {exitCode: 8})).error.code).to.equal('no-capacity')
  })

  it('two ESXi names with the same DNS name cannot both be imported under it', async () => {
    changeVm('router', {name: 'wi_ki'})
    await homelab.json(`vm import wiki ${TARGET}`)
    const {error} = await homelab.json(`vm import wi_ki ${TARGET}`, {exitCode: 6})
    expect(error).to.include({code: 'already-exists'})
    expect(error.hint).to.contain('"wi_ki" becomes "wiki"')
  })

  it('the import plan escapes terminal sequences from the source', async () => {
    changeVm('wiki', {
      ostype: 'x\u001B[2J\nforged line',
      drives: [{slot: 'nvme0:0', file: 'a\u202E.vmdk', sizeBytes: GIB}],
    })
    const {stderr, stdout} = await homelab.run('vm import wiki --storage local-lvm --bridge vmbr0 --dry-run', {
      stripAnsi: false,
    })
    for (const text of ['\u001B[2J', '\u202E', '\nforged line']) expect(stdout + stderr).not.to.contain(text)
  })

  it('a local OVA file is uploaded once, and again after it has changed', async () => {
    const file = path.join(folder, 'demo.ova')
    fs.writeFileSync(file, await ovaFile())
    expect(await homelab.json(`vm import demo.ova --dry-run ${TARGET}`)).to.include({action: 'upload'})
    await homelab.run('vm import demo.ova --storage local-lvm', {exitCode: 2})
    expect(count('/upload')).to.equal(0)
    const {error} = await homelab.json('vm import demo.ova --storage local-lvm --yes', {exitCode: 2})
    expect(error.message).to.contain('missing bridge for net0')
    expect(await homelab.json(`vm import ./demo.ova ${TARGET}`)).to.include({name: 'Demo-Appliance'})
    expect(count('/upload')).to.equal(1)
    expect(imported()?.config).to.include({bios: 'ovmf', scsihw: 'virtio-scsi-single', memory: '1024'})
    expect(imported()?.config['efidisk0']).to.contain('efitype=4m')

    fs.writeFileSync(file, await ovaFile(ovfDescriptor().replace('Demo', 'Next')))
    expect(await homelab.json(`vm import demo.ova ${TARGET}`)).to.include({name: 'Next-Appliance'})
  })

  it('an OVA file is refused if it has a wrong checksum, no working storage or two disks on one slot', async () => {
    const refusal = async (flags: string, exitCode: number) =>
      (await homelab.run(`vm import a.ova ${flags} ${TARGET} --json`, {exitCode})).stderr
    fs.writeFileSync(path.join(folder, 'a.ova'), await ovaFile())
    expect(await refusal(`--checksum md5:${'0'.repeat(32)}`, 8)).to.contain('checksum')
    expect(count('/upload')).to.equal(0)
    expect(await refusal('--node pve3', 8)).to.match(/needs a file-based storage.*set local --add-content images/s)
    const disks = [3, 4].map((controller) => ({controller: controller as 3 | 4, unit: 0}))
    fs.writeFileSync(path.join(folder, 'a.ova'), await ovaFile(ovfDescriptor(disks)))
    expect(await refusal('--node pve1', 8)).to.contain('two disks on scsi0')
  })

  it('an OVA file is downloaded from a URL, although an ESXi storage has the same content type', async () => {
    const ova = await ovaFile()
    const web = http.createServer((_request, response) => response.end(ova))
    await new Promise<void>((resolve) => web.listen(0, '127.0.0.1', resolve))
    try {
      const url = `http://127.0.0.1:${(web.address() as AddressInfo).port}/demo+1.ova`
      const result = await homelab.json(`vm import ${url} --start ${TARGET}`)
      expect(result.status).to.equal('running')
      expect(result.source.volume).to.match(/^local:import\/demo_1-url-\w+\.ova$/)
      expect(await homelab.json('image list')).to.have.length(1)
    } finally {
      web.close()
    }
  })

  it('an ESXi storage is exported without its password, and can be created and changed by apply', async () => {
    const outputs = [await homelab.run('export --to cluster'), await homelab.run('history --json')]
    await homelab.run('diff -f cluster')
    await homelab.run('storage remove esx --yes')
    for (const flags of ['--dry-run --json', '--print-native', '--debug --json']) {
      outputs.push(await homelab.run(`${ADD} ${flags}`, {stdin: PASSWORD}))
    }

    const files = fs.readdirSync(folder, {recursive: true, withFileTypes: true}).filter((entry) => entry.isFile())
    const stored = files.map((entry) => fs.readFileSync(path.join(entry.parentPath, entry.name), 'utf8'))
    expect(outputs[1]?.stdout).to.contain('storage add esxi')
    expect(JSON.stringify([outputs, stored])).not.to.contain(PASSWORD)

    await homelab.run('storage remove esx --yes')
    const file = path.join(folder, 'cluster/storages/esx.yaml')
    fs.appendFileSync(file, 'passwordEnv: ESXI_PASSWORD\n')
    await homelab.run(`apply -f ${file} --yes`)
    await homelab.json(`vm import wiki --dry-run ${TARGET}`)
    fs.writeFileSync(file, fs.readFileSync(file, 'utf8').replace('username: root', 'username: reader'))
    await homelab.run(`apply -f ${file} --yes`)
    expect(store().of('storages').get('esx')?.config).to.include({username: 'reader'})
  })

  it('importing needs Proxmox VE 8.2 for ESXi, and 8.3 for an OVA file', async () => {
    const neededRelease = async (release: string, line: string, exitCode = 0) => {
      store()
        .of('meta')
        .update('world', {version: {version: `${release}.1`, release, repoid: '0'}})
      return (await homelab.json(line, {exitCode, stdin: PASSWORD})).error?.details.since
    }

    fs.writeFileSync(path.join(folder, 'a.ova'), await ovaFile())
    await homelab.run('image upload a.ova --node pve1')
    fs.rmSync(path.join(folder, 'a.ova'))
    expect(await neededRelease('8.1', ADD, 8)).to.equal('8.2')
    expect(await neededRelease('8.1', `vm import wiki --dry-run ${TARGET}`, 8)).to.equal('8.2')
    expect(await neededRelease('8.2', `vm import wiki --dry-run ${TARGET}`)).to.equal(undefined)
    expect(await neededRelease('8.2', `vm import a.ova --dry-run ${TARGET}`, 8)).to.equal('8.3')
    expect(await neededRelease('8.3', `vm import a.ova --dry-run ${TARGET}`)).to.equal(undefined)
  })
})
