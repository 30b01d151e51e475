import {errAsync, ok, okAsync, type ResultAsync} from 'neverthrow'
import type {ClusterResources} from '../../../src/domain/cluster/resources.js'
import {failure, type Failure} from '../../../src/domain/failure.js'
import type {Guest, GuestType} from '../../../src/domain/guest.js'
import type {DrainJournal} from '../../../src/domain/migration/journal.js'
import type {MoveRequest} from '../../../src/domain/migration/preconditions.js'
import type {PlacementFacts} from '../../../src/domain/placement/facts.js'
import {NO_HA_RULES} from '../../../src/domain/placement/ha-rules.js'
import {PLACEMENT_POLICY} from '../../../src/domain/placement/reach.js'
import type {Upid} from '../../../src/domain/task/upid.js'
import {GuestRepository} from '../../../src/repositories/guest/guests.js'
import {MigrateRepository} from '../../../src/repositories/guest/migrate.js'
import {TaskRepository} from '../../../src/repositories/node/tasks.js'
import {ReleaseGate} from '../../../src/services/access/release.js'
import {Inventory} from '../../../src/services/lookup/inventory.js'
import {DrainService, type DrainSettings} from '../../../src/services/migration/drain.js'
import {ReturnService} from '../../../src/services/migration/return.js'
import {PlacementFactsService} from '../../../src/services/placement/facts.js'
import {BackupLosses} from '../../../src/services/storage/backup-losses.js'
import {StubPve} from '../proxmox/stub-pve.js'
import {FakeClock} from '../time/fake-clock.js'

export const GIB = 1024 ** 3

export interface LabGuest {
  vmid: number
  type: GuestType
  node: string
  status: 'running' | 'stopped'
  memoryBytes: number
  /** It cannot leave its node. */
  pinned: boolean
  lock?: string
}

interface LabTask {
  readonly upid: string
  readonly vmid: number
  readonly type: string
  readonly node: string
  readonly endsAt: number
  readonly end: () => void
  over: boolean
}

/** Thrown to simulate the death of a process. */
export class Killed extends Error {}

/** A process that dies just before or after its nth side effect. */
export class Mortal {
  acts = 0
  private dead = false

  constructor(
    private readonly diesAt: number,
    private readonly after: boolean,
  ) {}

  read<T>(see: () => T): T {
    if (this.dead) throw new Killed()
    return see()
  }

  act<T>(change: () => T): T {
    if (this.dead) throw new Killed()

    this.acts++
    if (this.acts !== this.diesAt) return change()

    this.dead = true
    if (this.after) change()

    throw new Killed()
  }
}

/** Simulated nodes and guests. Migrations, starts and shutdowns continue even if the requesting process dies. */
export class DrainLab {
  readonly clock = new FakeClock()
  readonly guests = new Map<number, LabGuest>()
  /** The invariant violations found. */
  readonly wrongs: string[] = []
  quorate = true
  readonly offline = new Set<string>()
  journal: string | undefined
  private readonly tasks = new Map<string, LabTask>()
  private serial = 0

  constructor(
    readonly nodes: ReadonlyMap<string, number>,
    guests: readonly LabGuest[],
    private readonly random: () => number,
  ) {
    for (const guest of guests) this.guests.set(guest.vmid, {...guest})
  }

  /** Returns the node and status of each guest: `n2 running`. */
  state(): Record<number, string> {
    this.pass()
    return Object.fromEntries([...this.guests].map(([vmid, {node, status}]) => [vmid, `${node} ${status}`]))
  }

  /** Finishes all running tasks. */
  rest(): void {
    this.clock.advance(1_000_000)
    this.pass()
  }

  private pass(): void {
    for (const task of this.tasks.values()) {
      if (task.over || task.endsAt > this.clock.now()) continue

      task.over = true
      task.end()
    }
  }

  private task(type: string, guest: LabGuest, end: () => void): string {
    const number = (++this.serial).toString(16).toUpperCase().padStart(8, '0')
    const start = Math.floor(this.clock.now() / 1000)
      .toString(16)
      .toUpperCase()
    const upid = `UPID:${guest.node}:${number}:${number}:${start}:${type}:${guest.vmid}:root@pam:`
    const endsAt = this.clock.now() + 500 + this.random() * 8000
    this.tasks.set(upid, {upid, vmid: guest.vmid, type, node: guest.node, endsAt, end, over: false})
    return upid
  }

  private resources(): ClusterResources {
    this.pass()
    const guests = [...this.guests.values()].map(({lock, memoryBytes, node, status, type, vmid}): Guest => ({
      vmid,
      type,
      node,
      status,
      memoryBytes,
      template: false,
      tags: [],
      ...(lock !== undefined && {lock}),
    }))
    return {
      guests,
      nodes: [...this.nodes].map(([node, memoryBytes]) => ({
        node,
        status: this.offline.has(node) ? ('offline' as const) : ('online' as const),
        memoryBytes,
        memoryUsedBytes: guests
          .filter((guest) => guest.node === node && guest.status === 'running')
          .reduce((sum, guest) => sum + (guest.memoryBytes ?? 0), 0),
      })),
      storages: [...this.nodes.keys()].map((node) => ({
        node,
        storage: 'shared',
        available: true,
        shared: true,
        content: ['images', 'rootdir'],
      })),
    }
  }

  private facts(): PlacementFacts {
    const {guests, nodes, storages} = this.resources()
    return {
      nodes,
      storages,
      rules: NO_HA_RULES,
      guests: guests.map((guest) => ({
        ...guest,
        needs: {
          disks: [{key: 'disk0', storage: 'shared', kind: 'disk' as const}],
          bridges: [],
          devices: [],
          pins: this.guests.get(guest.vmid)?.pinned === true ? ['it uses a device of its node'] : [],
        },
      })),
    }
  }

  private at({node, vmid}: {readonly node: string; readonly vmid: number}): LabGuest | undefined {
    this.pass()
    const guest = this.guests.get(vmid)
    return guest?.node === node ? guest : undefined
  }

  private migrate(
    ref: {readonly node: string; readonly vmid: number},
    request: MoveRequest,
  ): ResultAsync<string, Failure> {
    const guest = this.at(ref)
    if (guest === undefined) return errAsync(failure('not-found', 'Configuration file does not exist'))
    if (guest.lock !== undefined) {
      this.wrongs.push(`${guest.vmid} is to move while it is locked`)
      return errAsync(failure('locked', `VM is locked (${guest.lock})`))
    }

    const ran = guest.status === 'running'
    guest.lock = 'migrate'
    if (guest.type === 'lxc') guest.status = 'stopped'
    return okAsync(
      this.task(guest.type === 'qemu' ? 'qmigrate' : 'vzmigrate', guest, () => {
        delete guest.lock
        guest.node = request.target
        guest.status = ran ? 'running' : 'stopped'
      }),
    )
  }

  private switch(
    ref: {readonly node: string; readonly vmid: number},
    to: LabGuest['status'],
  ): ResultAsync<string, Failure> {
    const guest = this.at(ref)
    if (guest === undefined) return errAsync(failure('not-found', 'Configuration file does not exist'))
    if (guest.status === to) this.wrongs.push(`${guest.vmid} is ${to} already`)
    return okAsync(
      this.task(to === 'running' ? 'qmstart' : 'qmshutdown', guest, () => {
        if (guest.status === to) this.wrongs.push(`${guest.vmid} became ${to} twice`)

        guest.status = to
      }),
    )
  }

  /** The services of a process. */
  process(mortal: Mortal): {drains: DrainService; returns: ReturnService} {
    const cluster = {
      resources: () => mortal.read(() => okAsync(this.resources())),
      status: () =>
        mortal.read(() =>
          okAsync({
            cluster: {name: 'lab', quorate: this.quorate},
            members: [...this.nodes.keys()].map((node) => ({node, online: !this.offline.has(node)})),
          }),
        ),
    }
    const statusOf = (ref: LabGuest) =>
      mortal.read(() => {
        const guest = this.at(ref)
        return guest === undefined
          ? errAsync(failure('not-found', 'Configuration file does not exist'))
          : okAsync(guest.status)
      })
    const guests = {
      status: statusOf,
      config: () => mortal.read(() => okAsync({})),
      start: (ref: LabGuest) => mortal.act(() => this.switch(ref, 'running')),
      shutdown: (ref: LabGuest) => mortal.act(() => this.switch(ref, 'stopped')),
    }
    const migrations = {
      check: (ref: LabGuest) =>
        mortal.read(() => okAsync({running: ref.status === 'running', localDisks: [], localResources: []})),
      migrate: (ref: LabGuest, request: MoveRequest) => mortal.act(() => this.migrate(ref, request)),
    }
    const taskList = {
      recent: () =>
        mortal.read(() => {
          this.pass()
          return okAsync(
            [...this.tasks.values()].map(({node, over, type, upid, vmid}) => ({
              upid,
              node,
              type,
              id: String(vmid),
              user: 'root@pam',
              state: over ? 'ok' : 'running',
              startedAt: '',
            })),
          )
        }),
      status: ({upid}: Upid) =>
        mortal.read(() => {
          this.pass()
          const running = this.tasks.get(upid)?.over === false
          return okAsync({running, ...(!running && {exitStatus: 'OK'}), startedAt: new Date(0)})
        }),
      log: () => mortal.read(() => okAsync([])),
      list: () => mortal.read(() => okAsync([])),
    }
    const pve = new StubPve(this.clock)
      .with(Inventory, {...cluster, current: cluster.resources})
      .with(GuestRepository, {
        ...guests,
        current: (ref: LabGuest) => statusOf(ref).map((status) => ({status})),
      })
      .with(MigrateRepository, migrations)
      .with(TaskRepository, taskList)
      .with(ReleaseGate, {release: () => okAsync('9.2')})
      .with(BackupLosses, {ofMigrations: async () => ({warnings: [], isLoss: false})})
      .with(PlacementFactsService, {
        read: () => mortal.read(() => okAsync(this.facts())),
        complete: () => okAsync(this.facts()),
        replicaNodes: () => okAsync(new Map()),
      })
    const settings: DrainSettings = {
      journals: () => ({
        read: () =>
          mortal.read(() => ok(this.journal === undefined ? undefined : (JSON.parse(this.journal) as DrainJournal))),
        write: (journal) =>
          mortal.act(() => {
            this.journal = JSON.stringify(journal)
            return ok(undefined)
          }),
        remove: () =>
          mortal.act(() => {
            this.journal = undefined
            return ok(undefined)
          }),
      }),
      policy: PLACEMENT_POLICY,
      run: String(++this.serial),
    }
    return {drains: new DrainService(pve, settings), returns: new ReturnService(pve, settings)}
  }
}
