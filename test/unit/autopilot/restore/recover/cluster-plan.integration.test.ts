import {expect} from 'chai'
import {ok} from 'neverthrow'
import {DEPLOYED_USER} from '../../../../../src/autopilot/platforms/proxmox/deployed.js'
import {planCluster, type ClusterRequest} from '../../../../../src/autopilot/restore/recover/cluster-plan.js'
import {applyLeniently} from '../../../../../src/autopilot/restore/recover/cluster/apply.js'
import type {Note, SavedGuest} from '../../../../../src/autopilot/restore/recover/cluster/types.js'
import {guestsWithoutBackups} from '../../../../../src/autopilot/restore/recover/guests.js'
import {nodeShell} from '../../../../../src/cli/node/node-shell.js'
import type {Desired} from '../../../../../src/domain/resource/resource.js'
import {testGuestTags} from '../../../../../src/domain/restore-test/test-guest.js'
import {ExportService} from '../../../../../src/services/resource/export.js'
import {exportFiles} from '../../../../../src/services/resource/stored-export.js'
import type {Fixture} from '../../../../../src/simulator/fixtures/fixture.js'
import {pveFor, startCluster, type TestCluster} from '../../../../helpers/proxmox/cluster.js'
import {clientOf} from '../../../../helpers/proxmox/simulator-client.js'
import {send} from '../../../../helpers/resources/resource-lab.js'
import {buildWholeCluster, ODD_GUESTS, rawCluster} from '../../../../helpers/resources/whole-cluster.js'
import {expectOk} from '../../../../helpers/result.js'

const GIB = 2 ** 30

/** A fresh installation on ZFS, with another name and address than the lost nodes. */
const NEW_NODE = {
  ...ODD_GUESTS,
  nodes: [{...ODD_GUESTS.nodes[0], node: 'pve'}],
  networks: [
    {iface: 'enp1s0', type: 'eth', method: 'manual', families: ['inet'], active: 1},
    {
      ...ODD_GUESTS.networks?.[2],
      bridge_ports: 'enp1s0',
      address: '10.0.0.5',
      cidr: '10.0.0.5/24',
      gateway: '10.0.0.1',
    },
  ],
  storages: [
    ODD_GUESTS.storages?.[0],
    {
      storage: 'local-zfs',
      type: 'zfspool',
      content: ['images', 'rootdir'],
      totalBytes: 100 * GIB,
      options: {pool: 'rpool/data', sparse: 1},
    },
  ],
  volumes: [],
  guests: [],
} as unknown as Fixture

const uuidOf = (vmid: number) => `uuid=00000000-0000-4000-8000-000000000${vmid}`

function vm(vmid: number, lines = 'scsi0: local-lvm:vm-1-disk-0,size=8G'): SavedGuest {
  return {vmid, type: 'qemu', node: 'pve2', savedConfig: `smbios1: ${uuidOf(vmid)}\n${lines}\n`}
}

function container(lines: string): SavedGuest {
  const savedConfig = `rootfs: local-lvm:vm-200-disk-0,size=8G\nunprivileged: 1\n${lines}\n`
  return {vmid: 200, type: 'lxc', node: 'pve2', savedConfig}
}

const textOf = (notes: readonly Note[]) => notes.map(({message, subject}) => `${subject} ${message}`).join('\n')

describe('the recovery of a three-node cluster onto one new node', () => {
  let files: Map<string, string>
  let target: TestCluster
  before(async () => {
    const source = await startCluster()
    await buildWholeCluster(source)
    await send(source, 'PUT /cluster/firewall/options', {enable: 1})
    await send(source, 'PUT /pools', {poolid: 'home', vms: 100, 'allow-move': 1})
    await send(source, 'POST /access/users', {userid: DEPLOYED_USER})
    await send(source, `POST /access/users/${DEPLOYED_USER}/token/autopilot`, {})
    const tags = testGuestTags('20270105-033000-abcd').join(';')
    const leftover = {vmid: 777, name: 'test-db', tags, net0: 'virtio,bridge=vmbr0,link_down=1'}
    await clientOf(source.simulator).exitStatus(await send(source, 'POST /nodes/pve1/qemu', leftover))
    files = exportFiles(expectOk(await pveFor(source).service(ExportService).export()))
    await source.stop()
  })
  beforeEach(async () => {
    target = await startCluster({fixture: NEW_NODE})
  })
  afterEach(() => target.stop())

  const plan = async (request: Partial<ClusterRequest>) =>
    expectOk(
      await planCluster(pveFor(target), {
        exportFiles: files,
        guests: [],
        map: [],
        ssh: async () => ok('yes'),
        ...request,
      }),
    )
  const apply = async (desired: readonly Desired[]) =>
    expectOk(await applyLeniently(pveFor(target), desired, {staged: new Map()}, {deadline: Infinity}))
  const writes = () => target.requests.filter(({method}) => method !== 'GET')

  async function createVm(vmid: number, uuid = vmid): Promise<void> {
    await clientOf(target.simulator).exitStatus(
      await send(target, 'POST /nodes/pve/qemu', {vmid, smbios1: uuidOf(uuid)}),
    )
  }

  it('a leftover test guest is not listed among the guests without a backup', () => {
    const subjects = guestsWithoutBackups({exportFiles: files, guests: []}).map(({subject}) => subject)
    expect(subjects.join()).to.contain('(100)').and.not.contain('test-db')
  })

  it('a recovery restores the settings, lists the manual steps, and writes nothing the second time', async () => {
    const guests = [vm(100)]
    const fresh = await rawCluster(target)
    const first = await plan({guests})
    expect(writes()).to.eql([])
    expect(first.problems).to.eql([])
    expect(first.guests[0]).to.deep.include({state: 'restore', node: 'pve', storages: {'local-lvm': 'local-zfs'}})

    const early = await apply(first.before)
    await createVm(100)
    const late = first.after([100])
    const applied = await apply(late.desired)
    expect(early.back).to.include.members(['role Operator', 'user ann@pve', 'interface pve/vmbr7', 'sdn-vnet guests'])
    expect(applied.back).to.include.members(['vm 100', 'firewall guest/100', 'acl /vms/100', 'backup-job nightly'])
    const manual = textOf([...first.manual, ...early.manual, ...late.manual, ...applied.manual])
    expect(manual).to.contain('user ann@pve the user needs a new password')
    expect(manual).not.to.contain(DEPLOYED_USER)
    expect(manual).to.contain('storage vault the storage is not created')
    expect(manual).to.contain('ha-resource vm:101 this resource is not restored')

    const now = await rawCluster(target)
    expect(now['/nodes/pve/dns']).to.eql(fresh['/nodes/pve/dns'])
    const management = {cidr: '10.0.0.5/24', gateway: '10.0.0.1', bridge_ports: 'enp1s0'}
    expect(await send(target, 'GET /nodes/pve/network/vmbr0')).to.include(management)
    expect(now['/storage']).to.include.members(fresh['/storage'] as string[])
    expect(now['/pools/home']).to.deep.include({members: ['100']})
    expect(now['/cluster/firewall/options']).to.include({enable: 1})
    expect(await send(target, 'GET /cluster/backup/nightly')).to.include({remove: 0})

    target.requests.length = 0
    const second = await plan({guests})
    expect(second.mapping).to.eql(first.mapping)
    expect(second.manual).to.eql(first.manual)
    expect(await apply(second.before)).to.deep.include({manual: early.manual})
    expect(await apply(second.after([100]).desired)).to.deep.include({manual: applied.manual})
    expect(writes()).to.eql([])
  })

  it('disables a storage that cannot be activated, and moves its guests elsewhere', async () => {
    const guests = [vm(100, 'scsi0: nas:100/vm-100-disk-0.qcow2,size=8G')]
    const storages = (await plan({guests})).before.filter(
      ({id, kind}) => kind === 'storage' && ['files', 'nas'].includes(id),
    )
    const answer = {status: 500, reason: "create storage failed: storage 'nas' is not online", body: '{"data":null}'}
    // The first attempt to add `nas` follows the one for `files`. It is repeated by itself before it counts as failed.
    target.intercept = ({method}) => (method === 'POST' && [2, 3].includes(writes().length) ? {answer} : undefined)
    const {back, manual} = await apply(storages)
    expect(back).to.eql(['storage files'])
    expect(textOf(manual)).to.contain('storage nas the storage is disabled')
    expect((await plan({guests})).guests[0]?.storages).to.eql({nas: 'local-zfs'})
  })

  it('a recovery distinguishes its own earlier restore from another guest with the same VMID', async () => {
    await createVm(100)
    await createVm(101, 999)
    const {guests} = await plan({guests: [vm(100), vm(101), vm(102)]})
    expect(guests.map(({state}) => state)).to.eql(['exists', 'blocked', 'restore'])
  })

  it('recognizes a VM whose disks are still being restored, which has no lock', async () => {
    target.simulator.world.store.of('guests').put(100, {vmid: 100, type: 'qemu', node: 'pve', config: {memory: '128'}})
    expect((await plan({guests: [vm(100)]})).guests[0]?.state).to.equal('restore')
  })

  it('leaves out an EFI disk that vzdump has skipped', async () => {
    const efi = 'efidisk0: local-lvm:vm-1-disk-0,size=4M'
    const {guests} = await plan({guests: [vm(100, efi), vm(101, `bios: ovmf\n${efi}`)]})
    expect(guests.map(({without}) => without)).to.eql([['efidisk0'], []])
  })

  it('asks to turn onboot on again only for a guest that lacks it', async () => {
    await createVm(100)
    await createVm(101)
    await send(target, 'PUT /nodes/pve/qemu/100/config', {onboot: 1})
    const guests = [100, 101, 102].map((vmid) => ({...vm(vmid, 'onboot: 1'), staysStopped: true}))

    const {manual} = await plan({guests})

    const notes = manual.filter(({message}) => String(message).includes('without onboot'))
    expect(notes.map(({subject}) => subject)).to.eql(['vm 101', 'vm 102'])
  })

  it('leaves out only the bind mount whose folder is missing, and gives the command that adds it', async () => {
    target.simulator.world.store.of('nodes').update('pve', {missingPaths: ['/mnt/media']})
    const {guests, manual} = await plan({
      guests: [container('mp0: /mnt/media/films,mp=/films\nmp1: /mnt/media2,mp=/music')],
      ssh: nodeShell({} as never, pveFor(target), undefined),
    })
    expect(guests[0]).to.deep.include({state: 'restore', without: ['mp0']})
    const note = manual.find(({subject}) => subject === 'lxc 200')
    expect(note?.message).to.equal('the guest is restored without mp0: /mnt/media/films does not exist')
    expect(String(note?.hint)).to.contain('pct set 200 --mp0 /mnt/media/films,mp=/films')
  })

  it('blocks a container until the node grants the IDs of its lxc.idmap', async () => {
    const maps = ['u 0 100000 1000', 'u 1000 1000 2', 'g 0 100000 44', 'g 44 44 1', 'g 45 0 1']
    const guests = [container(maps.map((map) => `lxc.idmap: ${map}`).join('\n'))]
    const planWith = async (granted: string) => {
      const ssh = async (_node: string, [program]: readonly string[]) => ok(program === 'cat' ? granted : 'root\npve')
      return (await plan({guests, ssh})).guests[0]
    }

    const fresh = await planWith('root:100000:65536\nann:1000:2\n')
    expect(fresh?.state).to.equal('blocked')
    expect(String(fresh?.reason?.hint)).to.match(
      /: echo root:1000:2 >> \/etc\/subuid; echo root:44:1 >> \/etc\/subgid$/,
    )
    expect((await planWith('root:100000:65536\nroot:1001:1\nroot:1000:1\nroot:44:1\n'))?.state).to.equal('restore')
  })

  it('skips only the guests that are known not to fit beside the earlier ones, and warns about a guess', async () => {
    // Any figure for ZFS would be a guess.
    target.simulator.world.store.of('storages').update('local-zfs', {type: 'lvmthin'})
    const guests = [30, 200, 30, 59].map((archiveGib, index) => ({
      ...vm(100 + index, 'scsi0: local-lvm:vm-1-disk-0,size=200G'),
      backup: {id: 'archive.vma.zst', time: 0, sizeBytes: archiveGib * GIB},
    }))
    const planned = await plan({guests})
    expect(planned.problems).to.eql([])
    expect(planned.guests.map(({state}) => state)).to.eql(['restore', 'blocked', 'restore', 'blocked'])
    expect(textOf(planned.warnings)).to.contain('about 120 GiB (a guess)').and.to.contain('the disks can grow to')

    const forced = await plan({guests, overcommit: true})
    expect(forced.guests.map(({state}) => state)).not.to.include('blocked')
  })

  it('blocks only the guest that needs root if there is no SSH', async () => {
    const request = {exportFiles: new Map(), guests: [vm(100, 'usb0: host=10c4:ea60'), vm(101)], map: []}
    const {guests} = expectOk(await planCluster(pveFor(target), request))
    expect(guests.map(({state}) => state)).to.eql(['blocked', 'restore'])
    expect(String(guests[0]?.reason?.hint)).to.contain('qmrestore')
  })

  it('ignores forged files that delete a resource or name a secret command', async () => {
    const forged = new Map(files)
    forged.set('groups/family.yaml', 'kind: storage\nname: local-zfs\nabsent: true\n')
    forged.set('users/ann@pve.yaml', 'kind: user\nname: ann@pve\npasswordCommand: touch pwned\n')
    const {before, manual} = await plan({exportFiles: forged})
    expect(before.map(({id}) => id))
      .not.to.include('local-zfs')
      .and.not.to.include('ann@pve')
    expect(textOf(manual).match(/exported file is not valid/g)).to.have.length(2)
  })
})
