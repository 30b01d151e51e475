import {ok, ResultAsync, type Result} from 'neverthrow'
import type {Failure} from '../../domain/failure.js'
import {readConfig, readConfigWithSecrets, type ConfigValues} from '../../domain/guest-config/config.js'
import {guestNameOrId, type Guest} from '../../domain/guest.js'
import {CURRENT, findSnapshotByName, type Snapshot, type SnapshotSet} from '../../domain/snapshot/snapshot.js'
import {SnapshotRepository} from '../../repositories/guest/snapshots.js'
import {followingMigration} from '../lookup/follow-guest.js'
import {fanOut, type TargetResult} from '../operation/fan-out.js'
import {NodeLimit} from '../operation/node-limit.js'
import {Service} from '../service.js'

/** A guest with its snapshots. */
export interface GuestSnapshots {
  readonly guest: Guest
  readonly set: SnapshotSet
}

/** A snapshot with its configuration. */
interface SnapshotDetails {
  readonly guest: Guest
  readonly snapshot: Snapshot
  /** Snapshots that are based on this one. */
  readonly children: readonly string[]
  /** True if the current state is based on this snapshot. */
  readonly isParentOfCurrent: boolean
  readonly config: ConfigValues
}

/**
 * Keys that describe the snapshot itself, not the guest's configuration. They always differ, so comparisons skip them.
 */
const SNAPSHOT_METADATA_KEYS = new Set([
  'description',
  'lock',
  'parent',
  'runningcpu',
  'runningmachine',
  'runningnetshostmtu',
  'vmstate',
])

/** Reads snapshots. */
export class SnapshotService extends Service {
  private readonly snapshots = this.pve.repository(SnapshotRepository)

  of(listed: Guest): ResultAsync<GuestSnapshots, Failure> {
    return followingMigration(this.cluster, listed, (guest) => this.snapshots.list(guest).map((set) => ({guest, set})))
  }

  /** Like `of`, but leaves out the snapshots that a task is creating or deleting. The others were left incomplete. */
  settled(listed: Guest): ResultAsync<GuestSnapshots, Failure> {
    return this.steps(async function* () {
      const first = yield* this.of(listed)
      const suspects = first.set.snapshots.filter(({snapState}) => snapState !== undefined).map(({name}) => name)
      if (suspects.length === 0) return ok(first)

      // A task that has ended before this request has also finished its snapshot, which the second list shows.
      const {lock} = yield* this.guests.current(first.guest)
      const {guest, set} = yield* this.of(first.guest)
      const isLeft = (name: string): boolean => lock === undefined && suspects.includes(name)
      const snapshots = set.snapshots.filter(({name, snapState}) => snapState === undefined || isLeft(name))
      return ok({guest, set: {...set, snapshots}})
    })
  }

  /** Reads the snapshots of several guests, a few at a time on each node. The results have the order of the guests. */
  ofMany(guests: readonly Guest[], signal?: AbortSignal): Promise<TargetResult<GuestSnapshots>[]> {
    const limit = new NodeLimit()
    return fanOut(
      guests,
      guestNameOrId,
      (guest): Promise<Result<GuestSnapshots, Failure>> => limit.run(guest.node, () => this.of(guest)),
      {parallel: Math.max(1, guests.length), failFast: false, ...(signal !== undefined && {signal})},
    )
  }

  show(listed: Guest, name: string): ResultAsync<SnapshotDetails, Failure> {
    return this.steps(async function* () {
      const {guest, set} = yield* this.of(listed)
      const snapshot = yield* findSnapshotByName(guest, set, name)
      const config = readConfig(guest.type, yield* this.config(guest, name))

      const children = set.snapshots.filter(({parent}) => parent === name).map((child) => child.name)
      return ok({guest, snapshot, children, isParentOfCurrent: set.parent === name, config})
    })
  }

  /**
   * The configurations of two snapshots, or of one and the current state (`current`). Missing snapshots are reported before
   * anything else is read. They include secrets, which `configDifferences` masks.
   */
  compare(listed: Guest, left: string, right: string): ResultAsync<readonly [ConfigValues, ConfigValues], Failure> {
    return this.steps(async function* () {
      const {guest, set} = yield* this.of(listed)
      for (const name of [left, right]) {
        if (name !== CURRENT) yield* findSnapshotByName(guest, set, name)
      }

      return ResultAsync.combine([this.comparable(guest, left), this.comparable(guest, right)] as const)
    })
  }

  private comparable(guest: Guest, name: string): ResultAsync<ConfigValues, Failure> {
    return this.config(guest, name).map((fields) =>
      Object.fromEntries(
        Object.entries(readConfigWithSecrets(guest.type, fields)).filter(([key]) => !SNAPSHOT_METADATA_KEYS.has(key)),
      ),
    )
  }

  private config(guest: Guest, name: string): ResultAsync<Readonly<Record<string, unknown>>, Failure> {
    return name === CURRENT ? this.guests.config(guest) : this.snapshots.config(guest, name)
  }
}
