import {expect} from 'chai'
import {ok, okAsync} from 'neverthrow'
import {serviceStatus} from '../../../../../src/autopilot/backup/catalog/status.js'
import type {KnownGuest} from '../../../../../src/autopilot/core/settings/known-guest.js'
import {monitored} from '../../../../../src/autopilot/core/settings/monitored.js'
import {primaryTarget} from '../../../../../src/autopilot/core/settings/target.js'
import {AllGuests} from '../../../../../src/autopilot/platforms/proxmox/all-guests.js'
import type {Guest} from '../../../../../src/domain/guest.js'
import {GuestRepository} from '../../../../../src/repositories/guest/guests.js'
import {Inventory} from '../../../../../src/services/lookup/inventory.js'
import {TaskListService} from '../../../../../src/services/task/list.js'
import {DEFAULTS} from '../../../../helpers/autopilot/autopilot-settings.js'
import {serviceNamed} from '../../../../helpers/autopilot/job-lab.js'
import {memoryDatabase} from '../../../../helpers/autopilot/memory-database.js'
import {StubAutopilot} from '../../../../helpers/autopilot/stub-autopilot.js'
import {StubPve} from '../../../../helpers/proxmox/stub-pve.js'
import {expectOk} from '../../../../helpers/result.js'

const guest = (vmid: number, name: string | undefined, more: Partial<Guest> = {}): Guest => ({
  vmid,
  type: 'qemu',
  node: 'a',
  status: 'running',
  template: false,
  tags: [],
  ...(name !== undefined && {name}),
  ...more,
})

describe('the guests of the cluster as services', () => {
  let autopilot: StubAutopilot
  let guests: readonly Guest[]
  /** What makes each guest unique, by its VMID. */
  let config: Readonly<Record<number, object>>
  let taken: ReadonlySet<number>

  beforeEach(async () => {
    autopilot = new StubAutopilot({database: await memoryDatabase()})
    config = {}
    taken = new Set()
  })

  async function refresh(): Promise<readonly string[]> {
    const pve = new StubPve()
    pve.stub(Inventory).current.callsFake(() => okAsync({nodes: [], storages: [], guests: [...guests]}))
    pve.stub(Inventory).isFree.callsFake((vmid) => okAsync(!taken.has(vmid)))
    pve.stub(GuestRepository).config.callsFake(({vmid}) => okAsync((config[vmid] ?? {}) as never))
    pve.stub(TaskListService).list.callsFake(({guest: vmid}) => okAsync({tasks: vmid === '500' ? [{}] : []} as never))
    const known = expectOk(await new AllGuests(autopilot).refresh(ok(pve)))
    return known.map((knownGuest: KnownGuest) => `${knownGuest.service}${knownGuest.isGone ? ' gone' : ''}`)
  }

  function backUp(service: string): void {
    const target = primaryTarget(DEFAULTS, serviceNamed(service))
    const at = autopilot.timing.now()
    const receipt = {id: service, run: 'r', time: at, sizeBytes: 1}
    autopilot.catalog.recordScan(target, {address: 'storage nas', replicas: []})
    autopilot.catalog.save(target, {receipt, observations: [{kind: 'read', at, sizeBytes: 1}]})
  }

  it('a guest stays a service while it is invisible or its node is offline, and is removed when it is deleted', async () => {
    guests = [guest(100, 'web'), guest(101, 'db')]
    expect(await refresh()).to.deep.equal(['web', 'db'])
    backUp('web')
    guests = [guest(101, undefined, {status: 'unknown'})]
    taken = new Set([100])
    expect(await refresh()).to.have.members(['web', 'db'])
    taken = new Set()
    expect(await refresh()).to.have.members(['web gone', 'db'])
    guests = []
    expect(await refresh(), 'without backups there is nothing to keep').to.deep.equal(['web gone'])
  })

  it('test guests do not become services, even if they are incomplete or belong to another installation', async () => {
    const tags = ['homelab-test', 'run-1']
    const isolated = {scsi0: 'nas:1', net0: 'virtio,bridge=vmbr0,link_down=1'}
    config = {500: isolated, 99_000: isolated}
    guests = [
      guest(500, 'test-web', {tags}),
      guest(501, undefined, {lock: 'create'}),
      guest(99_000, 'test-web', {tags}),
      guest(99_001, undefined),
    ]
    expect(await refresh()).to.deep.equal([])
  })

  it('a restored copy becomes a service only when its network is connected', async () => {
    const isolated = {scsi0: 'nas:1', net0: 'virtio,bridge=vmbr0,link_down=1'}
    config = {100: isolated, 500: isolated}
    guests = [guest(99, 'web')]
    await refresh()
    guests = [guest(99, 'web'), guest(100, 'never-restored'), guest(500, 'old')]
    expect(await refresh()).to.deep.equal(['web', 'never-restored'])
    config = {...config, 500: {...isolated, net0: 'virtio,bridge=vmbr0'}}
    expect(await refresh()).to.deep.equal(['web', 'never-restored', 'old'])
  })

  it('tags and names do not hide a real guest', async () => {
    const tags = ['homelab-test', 'run-1']
    const disk = {scsi0: 'nas:1'}
    config = {100: disk, 101: disk, 99_000: {...disk, net0: 'virtio,bridge=vmbr0'}, 99_001: disk, 99_002: disk}
    guests = [guest(99_002, 'db')]
    await refresh()
    backUp('db')
    guests = [
      guest(100, 'test-a', {tags}),
      guest(101, 'locked', {lock: 'create'}),
      guest(99_000, 'test-b', {tags}),
      guest(99_001, 'test-c'),
      guest(99_002, 'db', {tags}),
    ]
    expect(await refresh()).to.deep.equal(['test-a', 'locked', 'test-b', 'test-c', 'db'])
  })

  it('a guest with the VMID of a deleted guest is a new service, unless it was only renamed', async () => {
    const uuid = (last: number) => ({smbios1: `uuid=0000-${last},serial=1`})
    config = {100: uuid(1)}
    guests = [guest(100, 'web')]
    await refresh()
    backUp('web')
    guests = [guest(100, 'shop')]
    expect(await refresh()).to.deep.equal(['web'])
    config = {100: uuid(2)}
    guests = [guest(100, 'blog')]
    expect(await refresh()).to.deep.equal(['web gone', 'blog'])
    guests = [guest(100, 'blog', {type: 'lxc'})]
    expect(await refresh()).to.deep.equal(['web gone', 'blog-100'])
    // Restored from its backup, which keeps the identity.
    config = {100: uuid(1)}
    guests = [guest(100, 'web')]
    expect(await refresh()).to.deep.equal(['web'])
  })

  it('a guest is a new service if there is no evidence of a rename', async () => {
    guests = [guest(100, 'web', {type: 'lxc'})]
    await refresh()
    backUp('web')
    guests = [guest(100, 'shop', {type: 'lxc'})]
    expect(await refresh()).to.deep.equal(['web gone', 'shop'])
  })

  it('a deleted guest has no open problems', () => {
    const {catalog, state, timing} = autopilot
    state.addRun('r', 'backup', ['web'])
    state.endStep('r', 'web', 'failed', {message: 'VM 100 not found'})
    backUp('web')
    const web = {name: 'web', type: 'vm', vmid: 100, backup: false, isGone: true, paths: [], exclude: []} as const
    const down = {
      ...monitored('service', 'web'),
      state: 'down',
      since: 0,
      checkedAt: 0,
      count: 0,
      problem: 'off',
    } as const
    const [row] = serviceStatus(
      {settings: {...DEFAULTS, services: [web]}, catalog, state},
      timing.now(),
      new Map([['web', down]]),
    )
    expect(row).to.deep.include({state: 'ok', backup: 'gone'}).and.not.to.have.any.keys('problem', 'health')
  })

  it('guests get valid and unique service names', async () => {
    guests = [guest(100, 'web'), guest(101, 'web'), guest(102, '../etc; rm'), guest(103, '$')]
    expect(await refresh()).to.deep.equal(['web', 'web-101', 'etc-rm', 'qemu'])
  })
})
