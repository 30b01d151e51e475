import {expect} from 'chai'
import {readProvenance} from '../../../src/domain/template/provenance.js'
import {withWholeSeconds} from '../../../src/domain/time/output.js'
import {useHomelab, type CommandOptions} from '../../helpers/fixture.js'
import {ImageServer} from '../../helpers/network/image-server.js'
import type {Interceptor} from '../../helpers/proxmox/cluster.js'
import {RELEASES} from '../../helpers/proxmox/releases.js'

const BROKEN = {answer: {status: 500, reason: 'disk quota exceeded', body: ''}}

type Template = {vmid: number; name: string; node: string}

for (const pveVersion of RELEASES) {
  describe(`template build, on Proxmox VE ${pveVersion}`, () => {
    const homelab = useHomelab({cluster: {pveVersion}, defaults: () => ({configDir: web.configuration.path})})
    let web: ImageServer

    beforeEach(async () => {
      web = await ImageServer.start()
    })

    afterEach(() => web.close())

    const build = (flags: string, options?: CommandOptions) =>
      homelab.run(`template build lab-1 --poll-interval 10ms ${flags} --json`, options)
    const vms = async (): Promise<number[]> => (await homelab.json('vm list')).map(({vmid}: Template) => vmid)
    const images = async (node: string): Promise<string[]> =>
      (await homelab.json(`api get /nodes/${node}/storage/local/content`)).flatMap(({volid}: {volid: string}) =>
        volid.includes(':import/') ? [volid] : [],
      )
    const config = async (vmid: number) => (await homelab.json(`vm show ${vmid}`)).config
    const writes = () => homelab.cluster.requests.filter(({method}) => method !== 'GET')

    it('builds a template from an image without leftovers', async () => {
      const {json, stderr} = await build('--nodes pve3')
      expect(json().summary).to.deep.equal({ok: 1, failed: 0})
      const [built] = json().results
      expect(built).to.include({target: 'pve3', ok: true, name: 'lab-1', node: 'pve3', template: true})
      expect(built.image).to.deep.equal({name: 'lab-1', url: web.url, checksum: `sha256:${web.sha256}`})
      expect(built.serves).to.deep.equal(['pve3'])
      expect(built.steps.map(({step}: {step: string}) => step)).to.deep.equal([
        'download',
        'resize',
        'seed',
        'start',
        'cloud-init',
        'clean',
        'configure',
        'template',
      ])
      expect(stderr).to.contain('was read over plain HTTP')
      const made = await config(built.vmid)
      expect(made).to.include({template: true, agent: '1', serial0: 'socket', vga: 'serial0', ostype: 'l26'})
      expect(made).to.include({ciuser: 'ops', ipconfig0: 'ip=dhcp', boot: 'order=scsi0', scsihw: 'virtio-scsi-single'})
      expect(made.scsi0).to.match(/base-\d+-disk-0/)
      expect(made.scsi30).to.contain('cloudinit')
      expect(withWholeSeconds(readProvenance(made.description))).to.deep.equal({
        image: 'lab-1',
        vmid: built.vmid,
        builtAt: built.builtAt,
        checksum: `sha256:${web.sha256}`,
        url: web.url,
      })
      expect(await images('pve3')).to.deep.equal([])
      const clone = await homelab.json('vm create web lab-1 --start')
      expect(clone).to.include({name: 'web', node: 'pve3', status: 'running'})
      expect(clone.source).to.include({kind: 'template', vmid: built.vmid})
    })

    it('gets a built-in image and its checksum from the simulator', async () => {
      const {results} = await homelab.json('template build rocky-9 --node pve3 --poll-interval 10ms')
      expect((await config(results[0].vmid)).scsi0).to.contain('size=10G')
    })

    it('leaves nothing behind if the image does not match its published checksum', async () => {
      web.published = 'f'.repeat(64)
      const before = await vms()
      const {json} = await build('--node pve3', {exitCode: 7})
      const [{error}] = json().results
      expect(error.message).to.contain('checksum mismatch')
      expect(error.upid).to.contain(':download:')
      expect(await vms()).to.deep.equal(before)
      expect(await images('pve3')).to.deep.equal([])
      expect(writes().map(({path}) => path)).to.deep.equal(['/nodes/pve3/storage/local/download-url'])
    })

    it('refuses a name that is taken, and says how to go on', async () => {
      await build('--nodes pve3')
      await homelab.json('vm create plain --empty --node pve3')
      const sent = writes().length
      const requested = web.requested.length
      const again = await build('--nodes pve3', {exitCode: 6})
      expect(again.json().error.code).to.equal('already-exists')
      expect(again.json().error.hint).to.match(/template build lab-1 .*--replace/)
      const anywhere = await build('--storage local-lvm', {exitCode: 6})
      expect(anywhere.json().error.hint).to.contain('for another node: --nodes NODE')
      const some = await build('--nodes pve2,pve3 --storage local-lvm', {exitCode: 6})
      expect(some.json().error.hint).to.contain('--nodes pve2;')
      const other = await build('--name plain --nodes pve2 --storage local-lvm', {exitCode: 6})
      expect(other.json().error.message).to.contain('is not a VM template')
      expect(writes()).to.have.length(sent)
      expect(web.requested).to.have.length(requested)
    })

    it('a dry run sends only GET requests, and prints the native commands', async () => {
      const {json} = await build('--disk-size 8GiB --storage local-lvm --dry-run')
      const plan = json()
      expect(plan).to.include({dryRun: true, name: 'lab-1', node: 'pve2', storage: 'local-lvm'})
      expect(plan.steps).to.deep.equal([
        `download ${web.url} to local:import/${web.file}`,
        'create the VM with a copy of the image as its disk',
        'grow the boot disk to 8 GiB',
        'upload a cloud-init seed image',
        'start',
        'install the guest agent if it is missing',
        'wait for cloud-init, and delete the seed image',
        'remove the machine ID and the SSH host keys',
        'shut down',
        'convert to a template',
        `delete local:import/${web.file}`,
      ])
      expect(plan.parameters.scsi0).to.match(/^local-lvm:0,import-from=local:import\/lab-cloudimg/)
      const native = await homelab.run('template build lab-1 --storage local-lvm --print-native')
      const lines = native.stdout.trim().split('\n')
      expect(lines.map((line) => line.split(' ').slice(0, 2).join(' '))).to.deep.equal([
        ...['# on', 'pvesh create', 'qm create', 'qm resize', '# Not', 'qm set', ''],
        ...[lines[7]?.split(' ').slice(0, 2).join(' '), 'qm template', 'pvesm free'],
      ])
      expect(lines[1]).to.contain(`--checksum ${web.sha256}`)
      expect(writes()).to.deep.equal([])
      expect(web.served).to.equal(0)
    })
  })
}

describe('template build on several nodes', () => {
  const homelab = useHomelab({defaults: () => ({configDir: web.configuration.path})})
  let web: ImageServer

  beforeEach(async () => {
    web = await ImageServer.start()
  })

  afterEach(() => web.close())

  const build = (flags: string, options?: CommandOptions) =>
    homelab.run(`template build lab-1 --poll-interval 10ms ${flags} --json`, options)
  const vms = async (): Promise<number[]> => (await homelab.json('vm list')).map(({vmid}: Template) => vmid)
  const named = async (name = 'lab-1'): Promise<string[]> =>
    (await homelab.json(`vm list -l name=${name}`)).map(({node}: Template) => node)
  const images = async (node: string): Promise<string[]> =>
    (await homelab.json(`api get /nodes/${node}/storage/local/content`)).flatMap(({volid}: {volid: string}) =>
      volid.includes(':import/') ? [volid] : [],
    )

  it('builds one template per node, each from an image on that node', async () => {
    const {json} = await build('--nodes all --storage local-lvm')
    expect(json().summary).to.deep.equal({ok: 3, failed: 0})
    expect((await named()).sort()).to.deep.equal(['pve1', 'pve2', 'pve3'])
    expect(new Set(json().results.map(({vmid}: Template) => vmid)).size).to.equal(3)
    expect(web.requested.filter((request) => request.endsWith('/SHA256SUMS'))).to.have.length(1)
    for (const node of ['pve1', 'pve2', 'pve3']) expect(await images(node), node).to.deep.equal([])

    const clone = await homelab.json('vm create web lab-1 --node pve2')
    expect(clone).to.include({node: 'pve2'})
  })

  it('refuses a name that looks like a VMID', async () => {
    const {json} = await build('--name 12345 --storage nas --dry-run', {exitCode: 6})
    expect(json().error.message).to.contain('"12345" would be mistaken for a VMID')
  })

  it('builds one template on shared storage, and reports that it is enough', async () => {
    const {json, stderr} = await build('--nodes pve1,pve2 --storage nas')
    expect(json().results).to.have.length(1)
    expect(json().results[0].serves).to.deep.equal(['pve1', 'pve2'])
    expect(stderr).to.contain('its storage is shared: one template is enough for pve1, pve2')
    expect(await named()).to.have.length(1)
    await build('--nodes pve2 --storage nas', {exitCode: 6})
  })

  it('keeps an image that already existed or is to be kept', async () => {
    await build('--nodes pve3 --name a --keep-image')
    const volume = `local:import/${web.file}`
    expect(await images('pve3')).to.deep.equal([volume])
    const second = await build('--nodes pve3 --name b')
    expect(second.json().results[0].steps.map(({step}: {step: string}) => step)).to.deep.equal([
      'resize',
      'seed',
      'start',
      'cloud-init',
      'clean',
      'configure',
      'template',
    ])
    expect(await images('pve3')).to.deep.equal([volume])
    expect(web.served).to.equal(1)
  })

  it('removes the VM and the image if a step fails', async () => {
    const before = await vms()
    const faults: [string, Interceptor][] = [
      ['conversion', ({method, path}) => (method === 'POST' && path.endsWith('/template') ? BROKEN : undefined)],
      ['creation', ({method, path}) => (method === 'POST' && path.endsWith('/qemu') ? BROKEN : undefined)],
    ]
    for (const [what, intercept] of faults) {
      homelab.cluster.intercept = intercept
      await build('--nodes pve3', {exitCode: what === 'conversion' ? 11 : 1})
      homelab.cluster.intercept = undefined
      expect(await vms(), what).to.deep.equal(before)
      expect(await images('pve3'), what).to.deep.equal([])
    }
  })

  it('reads a checksum file with a single entry under any name', async () => {
    const {results} = await homelab.json('template build other-1 --nodes pve3 --poll-interval 10ms')
    expect(results[0].image.checksum).to.equal(`sha256:${web.sha256}`)
  })

  it('uses a given checksum, and reports if none can be read', async () => {
    web.closeLists()
    const missing = await build('--nodes pve3', {exitCode: 5})
    expect(missing.json().error.message).to.contain('/SHA256SUMS: server returned 404')
    expect(missing.json().error.hint).to.contain('--checksum sha256:')
    await build(`--nodes pve3 --checksum sha256:${web.sha256}`)
  })

  it('builds from the images in the catalog', async () => {
    const listed = await homelab.json('template catalog')
    expect(listed.map(({name}: {name: string}) => name)).to.include.members(['lab-1', 'ubuntu-24.04'])
    const unknown = await homelab.json('template build ubuntu-24.40', {exitCode: 5})
    expect(unknown.error.hint).to.contain('Did you mean "ubuntu-24.04"?')
  })
})

describe('template build, on Proxmox VE 7.4', () => {
  const homelab = useHomelab()

  it('template build is refused on 7.4 before any request', async () => {
    const body = JSON.stringify({data: {version: '7.4-3', release: '7.4', repoid: '12345678'}})
    homelab.cluster.intercept = () => ({
      answer: {status: 200, reason: 'OK', contentType: 'application/json;charset=UTF-8', body},
    })
    const {error} = await homelab.json('template build ubuntu-24.04', {exitCode: 8})
    expect(error.message).to.contain('requires Proxmox VE 8.4')
    expect(homelab.cluster.requests.map(({method, path}) => `${method} ${path}`)).to.deep.equal(['GET /version'])
  })
})
