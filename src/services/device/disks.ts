import {errAsync, ok, okAsync, ResultAsync} from 'neverthrow'
import {compact} from '../../domain/compact.js'
import {defined} from '../../domain/defined.js'
import {defaultDiskFormat} from '../../domain/device/disk-format.js'
import {checkKind, newSize, NOT_MOVED, NOT_RESIZED, parseNewSize} from '../../domain/device/disk-rules.js'
import {
  diskAt,
  listGuestDisks,
  diskWithVolume,
  hasStalePendingSize,
  proxmoxSize,
  readDisk,
  requireDisk,
  type GuestDisk,
} from '../../domain/device/disks.js'
import {failAsync, type Failure} from '../../domain/failure.js'
import {isDiskKey} from '../../domain/guest-config/keys.js'
import {commandTopic, guestLabel, type Guest, type GuestType} from '../../domain/guest.js'
import {guestCommand} from '../../domain/guest/native-command.js'
import {homelab, prose} from '../../domain/text/advice.js'
import {SnapshotRepository} from '../../repositories/guest/snapshots.js'
import {VolumeUseService} from '../guest/volume-use.js'
import {Service} from '../service.js'
import {StorageCheck} from '../storage/check.js'
import {
  checkUnlocked,
  DeviceChanges,
  type DeviceFacts,
  type DevicePlan,
  type DeviceTarget,
  type PlannedChange,
} from './change.js'

interface DiskMove {
  readonly storage: string
  readonly deleteSource: boolean
  /** VMs only: `raw`, `qcow2`, `vmdk`. */
  readonly format?: string
  readonly overcommit: boolean
}

/** Lists, enlarges and moves the disks of VMs and containers. */
export class DiskService extends Service {
  private readonly changes = this.pve.service(DeviceChanges)
  private readonly guards = this.pve.service(DiskGuards)
  private readonly volumeUse = this.pve.service(VolumeUseService)
  private readonly storages = this.pve.service(StorageCheck)

  /**
   * All disks of a guest. The configuration does not contain the size of unused ones, so it is read from their storages, if the
   * login may see them.
   */
  list(type: GuestType, nameOrId: string): ResultAsync<GuestDisk[], Failure> {
    return this.changes.open(type, nameOrId).andThen(({guest, settings}) => {
      const disks = listGuestDisks(type, settings)
      const unmeasured = disks.filter((disk) => disk.unused && disk.sizeBytes === undefined)
      const storages = [...new Set(compact(unmeasured.map(({storage}) => storage)))]
      return ResultAsync.combine(
        storages.map((storage) => this.storages.volumesOf(guest.node, storage, guest.vmid).orElse(() => okAsync([]))),
      ).map((lists) => {
        const sizes = new Map(lists.flat().map(({sizeBytes, volume}) => [volume, sizeBytes]))
        return disks.map((disk) => {
          const sizeBytes = disk.sizeBytes ?? sizes.get(disk.volume)
          return sizeBytes === undefined ? disk : {...disk, sizeBytes}
        })
      })
    })
  }

  /**
   * Enlarges a disk.
   * @param size increase or new size: `+10GiB`, `40GiB`
   */
  resize(
    type: GuestType,
    nameOrId: string,
    key: string,
    size: string,
    overcommit: boolean,
  ): ResultAsync<DevicePlan, Failure> {
    const desired = parseNewSize(size)
    if (desired.isErr()) return errAsync(desired.error)

    return this.changes.plan(type, nameOrId, (target) =>
      this.steps<PlannedChange>(async function* () {
        const {guest, settings} = target
        const what = `resize ${key}`
        yield* checkUnlocked(target, what)
        const disk = yield* requireDisk(guest, settings, key)
        yield* checkKind(guest, disk, what, NOT_RESIZED)

        const bytes = yield* newSize(guest, disk, desired.value)
        const {sizeBytes: previousSizeBytes = 0, storage = ''} = disk
        const planned = {action: 'resize', key, facts: {disk}} as const
        if (bytes === disk.sizeBytes) return ok(planned)
        if (disk.pending === 'add') return refusePending(guest, what)

        const {warnings} = yield* this.storages.requireForEmptyDisk({
          node: guest.node,
          storage,
          bytes: bytes - previousSizeBytes,
          overcommit,
          isFullVmDisk: guest.type === 'qemu' && !disk.volume.includes(':base-'),
        })

        const size = proxmoxSize(bytes)
        return ok({
          ...planned,
          warnings,
          facts: {disk: {...disk, sizeBytes: bytes}, previousSizeBytes},
          commands: [guestCommand(type, 'resize', [guest.vmid, key, size])],
          ...(disk.next?.volume === disk.volume && {mustWait: 'its pending change would bring the old size back'}),
          send: () => this.changes.devices.resize(guest, key, size, settings.digest),
          finish: (resized) =>
            this.updatePendingSize(resized, key).map(({settings: now}) => ({
              previousSizeBytes,
              ...defined({disk: diskAt(type, now, key)}),
            })),
        })
      }),
    )
  }

  /**
   * Copies a disk's size into its pending change, or the restart would bring the old size back into the configuration.
   * Never fails: the disk has grown, and an error would invite a second resize.
   */
  private updatePendingSize(target: DeviceTarget, key: string): ResultAsync<DeviceTarget, never> {
    const {guest, settings} = target
    const disk = diskAt(guest.type, settings, key)
    if (disk?.sizeBytes === undefined || !hasStalePendingSize(disk)) return okAsync(target)

    const value = (settings.next[key] ?? '').replace(/(?<=(?:^|,)size=)[^,]*/, proxmoxSize(disk.sizeBytes))
    const what = `update the pending size of ${key} of ${guestLabel(guest)}`
    return this.changes.devices
      .change(guest, what, {[key]: value, ...defined({digest: settings.digest})}, {inTask: false})
      .andThen(() => this.changes.read(guest))
      .orElse(() => okAsync(target))
  }

  /** Copies a disk to another storage, or converts its format. The old volume is kept as `unusedN`, unless `deleteSource` is set. */
  move(type: GuestType, nameOrId: string, key: string, move: DiskMove): ResultAsync<DevicePlan, Failure> {
    const {deleteSource, format, overcommit, storage} = move
    return this.changes.plan(type, nameOrId, (target) =>
      this.steps<PlannedChange>(async function* () {
        const {guest, settings} = target
        const what = `move ${key}`
        yield* checkUnlocked(target, what)
        const disk = yield* requireDisk(guest, settings, key)
        yield* checkKind(guest, disk, what, NOT_MOVED)

        const previous = {previousStorage: disk.storage ?? '', volume: disk.volume}
        const planned = {
          action: 'move',
          key,
          facts: {disk: {...disk, storage}, previousStorage: disk.storage ?? ''},
          finish: movedFrom(key, previous),
        } as const
        if (disk.storage === storage && (format === undefined || format === disk.format)) {
          return ok({...planned, facts: {disk}})
        }

        // The pending value would attach the old volume again at the next start.
        if (disk.pending === 'add' || disk.next?.volume === disk.volume) return refusePending(guest, what)

        if (type === 'lxc') yield* this.guards.stopped(guest, what)
        if (deleteSource) yield* this.guards.notInSnapshots(guest, disk, what)

        const state = yield* this.storages.require({
          node: guest.node,
          storage,
          content: type === 'qemu' ? 'images' : 'rootdir',
          bytes: disk.sizeBytes ?? 0,
          overcommit,
        })
        const warnings = yield* this.volumeUse.requireExclusive(guest, deleteSource ? [disk] : [], what)

        const requested = format ?? (type === 'qemu' && disk.kind !== 'tpm' ? defaultDiskFormat(state.type) : undefined)
        const options = {storage, deleteSource, ...defined({format: requested, digest: settings.digest})}
        return ok({
          ...planned,
          warnings,
          commands: [
            guestCommand(type, type === 'qemu' ? 'disk move' : 'move-volume', [guest.vmid, key, storage], {
              ...(deleteSource && {delete: 1}),
              format: requested,
            }),
          ],
          copy: {storage, bytes: disk.sizeBytes},
          send: () => this.changes.devices.move(guest, key, options),
        })
      }),
    )
  }
}

function refusePending(guest: Guest, what: string): ResultAsync<never, Failure> {
  const verb = guest.status === 'stopped' ? 'start' : 'reboot'
  return failAsync('refused', `Cannot ${what}: this disk of ${guestLabel(guest)} has a pending change`, {
    hint: prose`Apply the change first: ${homelab`proxmox ${commandTopic(guest.type)} ${verb} ${guest.vmid}`}`,
    details: {reason: 'change-pending'},
  })
}

function movedFrom(key: string, previous: {readonly previousStorage: string; readonly volume: string}) {
  return ({guest, settings}: DeviceTarget): ResultAsync<DeviceFacts, Failure> => {
    const disk = diskAt(guest.type, settings, key)
    const kept = diskWithVolume(guest.type, settings, previous.volume)
    const keptAs = kept?.key === key ? undefined : kept?.key
    return okAsync({previousStorage: previous.previousStorage, ...defined({disk, keptAs})})
  }
}

/** Checks for conditions that the server would refuse, before the user is asked for confirmation. */
export class DiskGuards extends Service {
  private readonly snapshots = this.pve.repository(SnapshotRepository)

  /** Refuses a running guest. Reads its current status, because the list of guests can be ten seconds old. */
  stopped(guest: Guest, what: string): ResultAsync<void, Failure> {
    const kind = commandTopic(guest.type)
    return this.guests.status(guest).andThen((status) =>
      status === 'stopped'
        ? okAsync(undefined)
        : failAsync('refused', `Cannot ${what}: ${guestLabel(guest)} is ${status} and must be stopped first`, {
            hint: prose`Shut it down first: ${homelab`proxmox ${kind} shutdown ${guest.name ?? guest.vmid}`}`,
            details: {reason: 'is-running', status},
          }),
    )
  }

  /** Refuses a volume that a snapshot needs. */
  notInSnapshots(guest: Guest, disk: GuestDisk, what: string): ResultAsync<void, Failure> {
    return this.snapshots
      .list(guest)
      .andThen(({snapshots}) =>
        ResultAsync.combine(
          snapshots.map(({name}) => this.snapshots.config(guest, name).map((config) => ({name, config}))),
        ),
      )
      .andThen((snapshots) => {
        const holding = snapshots.filter(({config}) =>
          Object.entries(config).some(
            ([key, value]) =>
              isDiskKey(guest.type, key) && readDisk(guest.type, key, String(value)).volume === disk.volume,
          ),
        )
        return holding.length === 0
          ? okAsync(undefined)
          : failAsync('refused', `Cannot ${what}: snapshots of ${guestLabel(guest)} need its volume ${disk.volume}`, {
              hint: `Delete them first: ${holding.map(({name}) => name).join(', ')}`,
              details: {reason: 'in-snapshots', snapshots: holding.map(({name}) => name)},
            })
      })
  }
}
