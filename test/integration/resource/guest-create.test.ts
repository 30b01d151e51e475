import fs from 'node:fs'
import path from 'node:path'
import {expect} from 'chai'
import type {ResourceReport} from '../../../src/services/resource/report.js'
import type {Fixture} from '../../../src/simulator/fixtures/fixture.js'
import {useHomelab} from '../../helpers/fixture.js'
import {pveFor} from '../../helpers/proxmox/cluster.js'
import {ResourceFolder, writesDuring} from '../../helpers/resources/resources.js'
import {expectOk} from '../../helpers/result.js'

type Config = Record<string, unknown>

const AS_ROOT = {
  HOMELAB_TOKEN_ID: '',
  HOMELAB_TOKEN_SECRET: '',
  HOMELAB_USER: 'root@pam',
  HOMELAB_PASSWORD: 'demo-root-password',
}
const WEB = {kind: 'vm', name: 'web', template: 'ubuntu-22.04', node: 'pve1'}
const EXPORTED = {
  kind: 'lxc',
  name: 'files',
  vmid: 300,
  node: 'pve1',
  rootfs: {storage: 'local-lvm', size: '2GiB'},
  options: {ostype: 'debian'},
}

describe('the lifecycle of guests in resource files', () => {
  let folder: ResourceFolder
  let pve: ReturnType<typeof pveFor>
  const homelab = useHomelab({
    shared: true,
    defaults: () => folder.runOptions(),
  })
  before(() => {
    Object.assign(homelab.cluster.env, {HOMELAB_POLL_INTERVAL: '1ms'})
    pve = pveFor(homelab.cluster)
  })
  beforeEach(async () => {
    await homelab.cluster.simulator.reset('demo')
    homelab.cluster.intercept = undefined
    folder = new ResourceFolder(homelab.cluster)
  })
  afterEach(() => folder.remove())
  after(() => pve.connection.close())

  const get = async <T = Config>(to: string) => expectOk(await pve.connection.request('get', to, {})).data as T
  const describeAs = (...documents: object[]) =>
    folder.write('a.yaml', documents.map((document) => JSON.stringify(document)).join('\n---\n'))

  /** The raw configurations by VMID, with the power state. */
  async function guests(): Promise<Record<string, Config>> {
    const rows = await get<{id: string; node: string; vmid?: number}[]>('/cluster/resources')
    const read = async ({id, node, vmid}: (typeof rows)[number]) => {
      const {digest: _digest, ...config} = await get(`/nodes/${node}/${id}/config`)
      const {status} = await get(`/nodes/${node}/${id}/status/current`)
      return [vmid, {...config, node, status}]
    }

    return Object.fromEntries(await Promise.all(rows.filter(({vmid}) => vmid !== undefined).map(read)))
  }

  const apply = (flags = '') => homelab.run(`apply -f cluster --yes ${flags}`)

  async function refusal(...flags: string[]): Promise<string> {
    let text = ''
    const writes = await writesDuring(homelab.cluster, async () => {
      const {exitCode, stderr} = await folder.apply(...flags)
      expect(exitCode, stderr).not.to.equal(0)
      text = stderr
    })
    expect(writes).to.deep.equal([])
    return text
  }

  describe('creation from a source', () => {
    it('gives a clone all settings before its first start, and keeps the slots of its template', async () => {
      describeAs({
        ...WEB,
        cores: 3,
        start: true,
        boot: ['scsi0', 'net1'],
        disks: {scsi0: {storage: 'local-lvm', size: '10GiB'}, scsi3: {storage: 'local-lvm', size: '1GiB'}},
        nets: {net1: {bridge: 'vmbr0', mac: 'BC:24:11:00:77:01'}},
      })
      const writes = await writesDuring(homelab.cluster, apply)
      expect(writes.at(-2)).to.equal('POST /nodes/pve1/qemu/104/status/start')
      const {104: web} = await guests()
      expect(web).to.include({cores: 3, status: 'running', net1: 'virtio=BC:24:11:00:77:01,bridge=vmbr0'})
      expect(web).to.include.keys('ide2', 'net0', 'scsi3').and.not.to.have.property('unused0')
      expect(web?.['scsi0']).to.match(/^local-lvm:.*size=10G/)
      expect(web?.['description']).to.match(
        /^<!-- homelab: 104 created \S+ from=ubuntu-22.04 made=\S+ set=cluster-\w+ -->$/,
      )
      expect(await writesDuring(homelab.cluster, apply)).to.deep.equal([])
    })

    it('adds no default device next to those of the file', async () => {
      const disk = {storage: 'local-lvm', size: '1GiB'}
      const disks = {virtio0: disk, efidisk0: {storage: 'nas'}, sata1: {storage: 'local-lvm', cloudInit: true}}
      const nets = {net2: {bridge: 'vmbr0'}}
      describeAs(
        {kind: 'vm', name: 'a', vmid: 300, empty: true, firmware: 'uefi', disks, nets, cloudInit: {user: 'ops'}},
        {
          kind: 'lxc',
          name: 'b',
          vmid: 301,
          template: 'debian-12',
          rootfs: disk,
          mounts: {mp4: {...disk, mp: '/d'}},
          nets,
        },
      )
      await apply()
      const all = await guests()
      const devices = (vmid: number) => Object.keys(all[vmid] ?? {}).filter((key) => /^(?!smbios)[a-z]+\d+$/.test(key))
      expect(devices(300)).to.have.members(['virtio0', 'efidisk0', 'sata1', 'net2', 'ipconfig2'])
      expect(all[300]).to.include({boot: 'order=virtio0;net2', ciuser: 'ops'})
      expect(devices(301)).to.have.members(['mp4', 'net2'])
    })

    it('copies an image to the first disk of the file, and sends the password', async () => {
      const image = 'local-lvm:base-9001-disk-0'
      const disks = {virtio0: {storage: 'nas', size: '5GiB'}}
      describeAs({kind: 'vm', name: 'a', image, disks, passwordFile: 'password'}).write('password', 'opensesame')
      fs.chmodSync(path.join(folder.path, 'password'), 0o600)
      await apply()
      const {104: created} = await guests()
      expect(created).to.include.keys('cipassword', 'scsi30').and.not.to.have.property('scsi0')
      expect(created?.['virtio0']).to.match(/^nas:.*size=5G/)
    })

    it('shows a creation to a read-only login, which cannot make it', async () => {
      const env = {
        HOMELAB_TOKEN_ID: 'auditor@pve!readonly',
        HOMELAB_TOKEN_SECRET: 'aaaaaaaa-0000-4000-8000-000000000002',
      }
      describeAs(WEB)
      const [report] = (await homelab.json('diff -f cluster', {env, exitCode: 1})).resources
      expect(report).to.include({action: 'create'}).and.not.to.have.property('problems')
      await homelab.run('apply -f cluster --yes', {env, exitCode: 4})
    })

    it('uses a machine class and the source only at creation', async () => {
      const configure = (cores: number) =>
        fs.writeFileSync(
          path.join(folder.configDir, 'config.yaml'),
          `machineClasses: {small: {template: ubuntu-22.04, cores: ${cores}}}`,
          {mode: 0o600},
        )
      configure(5)
      describeAs({kind: 'vm', name: 'web', class: 'small'})
      await apply()
      expect((await guests())[104]).to.include({cores: 5})
      configure(6)
      describeAs({kind: 'vm', name: 'web', class: 'small', template: 'debian-12'})
      expect(await writesDuring(homelab.cluster, apply)).to.deep.equal([])
    })

    it('accepts guest files without kind, and numbers guests around the VMIDs that other files name', async () => {
      describeAs(
        {name: 'a', count: 2, template: 'debian-12', swap: 0, storage: 'local-lvm', mounts: 'local-lvm:1,mp=/d'},
        {name: 'z', vmid: 105, template: 'debian-12', nesting: false, storage: 'local-lvm'},
        {kind: 'vm', name: 'gone', vmid: 104, absent: true},
      )
      await apply()
      const all = await guests()
      expect([104, 105, 106, 107].map((vmid) => all[vmid]?.['hostname'])).to.deep.equal([undefined, 'z', 'a-1', 'a-2'])
      expect(all[106]).to.have.property('mp0')
      describeAs({name: 'web', template: 'debian-12'})
      expect(await refusal()).to.contain('kind: vm or kind: lxc')
    })

    it('counts static addresses up, and refuses to reach the gateway', async () => {
      const container = {kind: 'lxc', name: 'c', count: 2, template: 'debian-12', storage: 'local-lvm'}
      const cloudInit = {user: 'ops', ip: '192.0.2.50/24', gateway: '192.0.2.1'}
      describeAs({...container, vmid: 300, ip: '192.0.2.60/24'}, {...WEB, vmid: 310, count: 2, cloudInit})
      await apply()
      const all = await guests()
      expect(all[301]?.['net0']).to.contain('ip=192.0.2.61/24')
      expect(all[311]).to.include({ciuser: 'ops', ipconfig0: 'ip=192.0.2.51/24,gw=192.0.2.1'})
      expect(await writesDuring(homelab.cluster, apply)).to.deep.equal([])

      describeAs({...container, nets: {net0: {bridge: 'vmbr0', ip: '192.0.2.9/24', gateway: '192.0.2.10'}}})
      expect(await refusal()).to.contain('the address of the gateway')
    })

    it('downloads the template of a container, and exports the templates without comparing them', async () => {
      describeAs({kind: 'lxc', name: 'tiny', template: 'alpine-3.20', storage: 'local-lvm'}, WEB)
      await apply()
      fs.rmSync(path.join(folder.path, 'a.yaml'))
      await folder.export('vm', 'web')
      await folder.export('lxc', 'tiny')
      expect(folder.read('containers/tiny.yaml')).to.match(/^template: alpine-3\.20-default$/m)
      const exported = folder.read('vms/web.yaml')
      expect(exported).to.match(/^template: ubuntu-22\.04$/m)

      folder.write('vms/web.yaml', exported.replace('template: ubuntu-22.04', 'template: other'))
      expect((await folder.diff()).exitCode).to.equal(0)

      folder.write('vms/web.yaml', exported)
      await homelab.run('vm delete web --yes')
      await homelab.run('lxc delete tiny --yes')
      await apply()
      expect((await folder.diff()).exitCode).to.equal(0)
    })

    it('refuses an unknown VM template before it adds a storage', async () => {
      const storage = {kind: 'storage', name: 'more', type: 'nfs', server: '192.0.2.5', export: '/srv/pve'}
      describeAs(storage, {...WEB, template: 'debain-13'})
      expect(await refusal()).to.contain('template "debain-13" not found')
    })

    it('checks kind in the files of the create commands', async () => {
      describeAs(WEB)
      await homelab.run('vm create -f cluster/a.yaml --dry-run')
      const {stderr} = await homelab.run('lxc create -f cluster/a.yaml', {exitCode: 2})
      expect(stderr).to.contain('kind')
    })

    it('creates the storage, bridge, pool and template of a guest first', async () => {
      describeAs(
        {kind: 'vm', name: 'app', template: 'base', pool: 'apps', bridge: 'vmbr7'},
        {kind: 'vm', name: 'base', empty: true, isTemplate: true, node: 'pve1', storage: 'fast', diskSize: 1},
        {kind: 'pool', name: 'apps'},
        {kind: 'storage', name: 'fast', type: 'dir', path: '/fast', content: ['images']},
        {kind: 'interface', name: 'vmbr7', node: 'pve1', type: 'bridge', autostart: true},
      )
      await apply()
      const {105: app} = await guests()
      expect(app?.['scsi0']).to.match(/^fast:/)
      expect(app?.['net0']).to.contain('vmbr7')
    })

    it('refuses everything that would fail after the clone', async () => {
      describeAs({...WEB, disks: {scsi0: {size: '1GiB'}, scsi1: {storage: 'nas'}}})
      expect(await refusal())
        .to.contain('cannot shrink')
        .and.to.contain('has no size')
    })

    it('deletes a guest with rmOnFailure whose start fails', async () => {
      describeAs({...WEB, start: true, rmOnFailure: true})
      homelab.cluster.intercept = (request) =>
        request.path.endsWith('/start') ? {answer: {status: 500, reason: 'no', body: ''}} : undefined
      await homelab.run('apply -f cluster --yes', {exitCode: 11})
      expect(await guests()).not.to.have.property('104')
    })

    it('creates a guest whose old name the cluster still shows for a reused VMID', async () => {
      await homelab.run('vm delete scratch --yes')
      describeAs({...WEB, vmid: 103, node: 'pve2'}, {...WEB, name: 'scratch'})
      await apply()
      const all = await guests()
      expect([all[103]?.['name'], all[104]?.['name']]).to.deep.equal(['web', 'scratch'])
    })
  })

  it('a refused creation names keys of the file, not flags of the create commands', async () => {
    const mistakes = [
      [{...WEB, linked: true, storage: 'nas'}, /storage\W+cannot be combined with\W+linked/],
      [{...WEB, diskSize: '1GiB'}, /diskSize/],
      [{...WEB, secureBoot: true}, /secureBoot/],
      [{...WEB, iso: 'local:iso/debian.iso'}, /iso/],
      [{...WEB, name: 'db', vmid: 150}, /Choose another name/],
      [{kind: 'lxc', name: 'files', template: 'debian-12', oci: 'nginx'}, /oci/],
    ] as const
    for (const [document, expected] of mistakes) {
      describeAs(document)
      expect(await refusal())
        .to.match(expected)
        .and.not.to.match(/--[a-z]/)
    }
  })

  describe('creation without a source', () => {
    it('creation without a source is refused without --empty-disks, and suggests the restore command', async () => {
      await homelab.run('backup run scratch --storage nas')
      await folder.export('vm', 'scratch')
      await homelab.run('vm delete scratch --yes')
      expect(await refusal()).to.match(/backup restore nas:backup\/vzdump-qemu-103\S+ --vmid 103.*--empty-disks/)
    })

    it('rebuilds unusual guests with the same raw configuration', async () => {
      // The API no longer accepts an ISO image as a disk.
      const text = fs.readFileSync('test/fixtures/odd-guests.json', 'utf8').replace('media=disk', 'media=cdrom')
      const odd = JSON.parse(text) as Fixture
      await homelab.cluster.simulator.reset(odd)
      const before = await guests()
      await folder.export('vm')
      await folder.export('lxc')
      await homelab.cluster.simulator.reset({...odd, guests: [], pools: []})
      expect(await refusal('--empty-disks'))
        .to.contain('only root@pam')
        .and.to.contain('qm set 101 --args')

      const applied = await homelab.run('apply -f cluster --yes --empty-disks --allow-root-options --json', {
        env: AS_ROOT,
        exitCode: 9,
      })
      const remaining = applied.json<{remaining?: ResourceReport[]}>().remaining
      const keys = remaining?.flatMap(({differences = []}) => differences.map(({key}) => key))
      expect([...new Set(keys)], applied.stdout).to.deep.equal(['options.lxc'])
      expect(applied.stderr).to.contain('/etc/pve/lxc/203.conf on node pve1')
      const generated = ['lxc', 'meta', 'status', 'unused0', 'vmgenid']
      expect(comparable(await guests(), generated)).to.deep.equal(comparable(before, generated))
    })
  })

  const interrupted = {
    'a clone': {...WEB, start: true, disks: {scsi0: {size: '5GiB'}, scsi1: {storage: 'nas', size: 1}}, cores: 3},
    'a template': {kind: 'vm', name: 'base', node: 'pve1', empty: true, storage: 'nas', isTemplate: true},
    'an empty container': EXPORTED,
  }
  for (const [what, document] of Object.entries(interrupted)) {
    it(`finishes ${what} after an interruption at any write`, async () => {
      const {cluster} = homelab
      describeAs(document)
      const endState = async () => ({
        guests: JSON.stringify(comparable(await guests(), ['meta', 'net0', 'smbios1', 'vmgenid'])),
        files: await get('/nodes/pve1/storage/local/content').then((rows) => JSON.stringify(rows).includes('empty')),
      })
      const {length} = await writesDuring(cluster, () => apply('--empty-disks'))
      const expected = await endState()
      expect(expected.guests).not.to.contain('unfinished')
      expect(expected.files).to.equal(false)
      for (let last = 1; last < length; last++) {
        await cluster.simulator.reset('demo')
        let writes = 0
        cluster.intercept = ({method}) => {
          const isTooLate = method !== 'GET' && ++writes > last
          return isTooLate ? {answer: {status: 400, reason: 'the client is gone', body: ''}} : undefined
        }

        await folder.apply('--empty-disks')
        cluster.intercept = undefined
        await apply('--empty-disks')
        expect(await endState(), `after write ${last}`).to.deep.equal(expected)
      }
    })
  }

  describe('deletion', () => {
    it('prunes only the guests that the set has created, not their clones or adopted guests', async () => {
      describeAs(WEB, {kind: 'vm', name: 'scratch', cores: 2})
      await apply('--set lab')
      await homelab.run('vm set web --description mine')
      await homelab.run('api post /nodes/pve1/qemu/104/clone -d newid=105 -d name=copy')
      describeAs({kind: 'vm', name: 'db'})
      expect(await writesDuring(homelab.cluster, () => apply('--set other --prune'))).to.deep.equal([])
      expect(await refusal('--set', 'lab', '--prune')).to.contain('no backup of this guest')
      await homelab.run('backup run web --storage nas')
      await apply('--set lab --prune')
      expect(await guests())
        .to.include.keys('103', '105')
        .and.not.to.have.property('104')
      expect((await homelab.run('undo --yes', {exitCode: 8})).output).to.contain('backup restore')
    })

    it('prunes a container template together with its linked clone', async () => {
      describeAs(
        {kind: 'lxc', name: 'app', template: 'base', linked: true, privileged: false, nets: {net0: {vlan: 7}}},
        {kind: 'lxc', name: 'base', template: 'debian-12', node: 'pve1', storage: 'local-lvm', isTemplate: true},
      )
      await apply()
      expect((await guests())[105]?.['net0']).to.match(/ip=dhcp,tag=7/)
      describeAs({kind: 'vm', name: 'db'})
      await apply('--prune --allow-no-backup')
      expect(await guests()).not.to.have.any.keys('104', '105')
    })

    it('needs a recent backup that contains all disks', async () => {
      await homelab.run('backup run scratch --storage nas')
      await homelab.run('vm config set scratch scsi1=nas:1,backup=0')
      describeAs({kind: 'vm', name: 'scratch', absent: true})
      expect(await refusal()).to.contain('its newest backup does not contain scsi1')
      describeAs({kind: 'vm', name: 'scratch', disks: {scsi1: {backup: true}}})
      await apply()
      describeAs({kind: 'vm', name: 'scratch', absent: true})
      expect(await refusal()).to.contain('its newest backup does not contain scsi1')
      await homelab.cluster.simulator.advance(25 * 3600)
      expect(await refusal()).to.contain('older than 24 hours')
      await apply('--allow-no-backup')
      expect(await guests()).not.to.have.property('103')
    })

    it('accepts a backup with all disks of a container, but not one without a disk whose removal is pending', async () => {
      await homelab.run('lxc config set dns mp0=local-lvm:1,mp=/photos')
      await homelab.run('backup run dns proxy --storage nas')
      await homelab.run('api put /nodes/pve1/lxc/200/config -d delete=mp0')
      describeAs({kind: 'lxc', name: 'dns', absent: true})
      expect(await refusal()).to.contain('its newest backup does not contain mp0')
      describeAs({kind: 'lxc', name: 'proxy', absent: true})
      expect((await apply()).output).to.contain('1 deleted')
    })

    it('spares a protected guest, and another guest that has the VMID by now', async () => {
      await homelab.run('vm config set db protection=1')
      describeAs({kind: 'vm', name: 'db', absent: true}, {kind: 'vm', name: 'old', vmid: 103, absent: true})
      expect(await refusal('--allow-no-backup'))
        .to.contain('is protected')
        .and.to.contain('belongs to scratch')
    })

    it('undoes a creation only if the guest has never run', async () => {
      describeAs(WEB, EXPORTED, {...WEB, name: 'used', start: true})
      await apply('--empty-disks')
      await homelab.run('vm stop used --yes')
      const {output} = await homelab.run('undo --yes')
      expect(output).to.contain('homelab proxmox vm delete 104')
      expect(await guests(), output)
        .to.include.keys('104')
        .and.not.to.have.any.keys('105', '300')
    })
  })

  describe('the power state', () => {
    it('the power state changes only if the file sets it', async () => {
      describeAs(
        {kind: 'vm', name: 'scratch', cores: 2},
        {kind: 'vm', name: 'db', state: 'stopped'},
        {kind: 'lxc', name: 'playground', state: 'running'},
      )
      const writes = await writesDuring(homelab.cluster, () => apply('--restart'))
      expect(writes.filter((write) => write.includes('/status/'))).to.deep.equal([
        'POST /nodes/pve1/qemu/100/status/shutdown',
        'POST /nodes/pve3/lxc/202/status/start',
      ])
    })

    it('the power state of an HA guest changes through the HA manager', async () => {
      await homelab.run('api post /cluster/ha/resources -d sid=vm:101 -d state=started')
      await homelab.cluster.simulator.advance(60)
      describeAs({kind: 'vm', name: 'git', state: 'stopped'})
      expect((await apply()).output).to.contain('HA resource to stopped')
      expect((await guests())[101]).to.include({status: 'stopped'})
    })

    it('puts pending changes into effect with --restart', async () => {
      describeAs({kind: 'vm', name: 'db', cores: 2}, {kind: 'lxc', name: 'dns', dns: '192.0.2.9'})
      const applied = await folder.apply('--restart', '--json')
      expect(applied.json()).to.deep.include({ok: true, restarted: ['vm db (100)', 'lxc dns (200)'], remaining: []})
      const all = await guests()
      expect([all[100]?.['status'], all[200]?.['status']]).to.deep.equal(['running', 'running'])
    })
  })
})

describe('apply while the task of an interrupted run still creates a guest', () => {
  const homelab = useHomelab({cluster: {speed: 'stepped'}})

  it('waits for the task instead of creating a second guest', async () => {
    const {cluster} = homelab
    const folder = new ResourceFolder(cluster)
    try {
      folder.write('a.yaml', '{kind: lxc, name: files, template: debian-12, storage: local-lvm}')
      await homelab.run(`lxc create -f ${folder.path}/a.yaml --no-wait`, {configDir: folder.configDir})
      let polls = 0
      cluster.intercept = (request) =>
        request.path === '/cluster/tasks' && ++polls > 1
          ? {holdRequest: () => cluster.simulator.advance(60)}
          : undefined
      expect(await writesDuring(cluster, () => folder.apply('--timeout', '5s'))).to.deep.equal([])
      expect(polls).to.equal(2)
    } finally {
      folder.remove()
    }
  })
})

/** Removes the mark and the values that the server generates, and sorts the parts of each value. */
function comparable(all: Record<string, Config>, generated: readonly string[]): Record<string, Config> {
  const clean = (value: unknown) =>
    String(value)
      .replace(/-disk-\d+/, '-disk')
      .replace(/\s*<!-- homelab: \d+ created \S+(?: from=\S+)?(?: made=\S+)? set=\S+ -->/, '')
      .replace(/(?<=media=cdrom|^\/dev\/.*),size=\w+/, '')
      .trim()
      .split(',')
      .sort()
      .join(',')
  const cleaned = Object.entries(all).map(([vmid, config]) => {
    const entries = Object.entries(config).map(([key, value]) => [key, clean(value)] as const)
    return [vmid, Object.fromEntries(entries.filter(([key, value]) => !generated.includes(key) && value !== '').sort())]
  })
  return Object.fromEntries(cleaned)
}
