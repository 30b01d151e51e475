import {err, ok, okAsync, safeTry, type Result, type ResultAsync} from 'neverthrow'
import {defined} from '../../domain/defined.js'
import {dependentSettings, dependentValues} from '../../domain/device/dependent-settings.js'
import {withDiskFormats} from '../../domain/device/disk-format.js'
import {checkBus, diskValue, type DiskSpec} from '../../domain/device/disk-spec.js'
import {
  diskMountedAt,
  listGuestDisks,
  diskWithVolume,
  freeDiskSlot,
  mountTaken,
  readDisk,
  type GuestDisk,
} from '../../domain/device/disks.js'
import {readRequestedDisk, type RequestedDisk} from '../../domain/device/requested-disk.js'
import {fail, failAsync, type Failure} from '../../domain/failure.js'
import {rootOptionsIn} from '../../domain/guest-config/root-options.js'
import {commandTopic, guestLabel, guestNoun, type GuestType} from '../../domain/guest.js'
import {defaultStorage} from '../../domain/storage/choose.js'
import {homelab, prose} from '../../domain/text/advice.js'
import type {PropertyPart} from '../../domain/text/property-string.js'
import type {StorageState, Volume} from '../../repositories/storage/node-storages.js'
import {ReleaseGate} from '../access/release.js'
import {checkAsRoot, rootNote, setAsRoot} from '../guest-config/as-root.js'
import {isRootLogin, type NodeShell} from '../node/node-shell.js'
import {Service} from '../service.js'
import {StorageCheck} from '../storage/check.js'
import {checkUnlocked, DeviceChanges, type DevicePlan, type DeviceTarget, type PlannedChange} from './change.js'
import {planDiskOptions} from './set-disk.js'

interface Placed {
  readonly key: string
  readonly spec: DiskSpec
  readonly storage: string
  /** State of the storage for a new volume, as the node reports it. */
  readonly state?: StorageState
  readonly sizeBytes?: number
  /** True if the storage reports that an existing volume holds no data. */
  readonly isEmptyVolume?: boolean
  readonly warnings?: readonly string[]
}

/** Adds disks to guests: new ones, existing volumes, and copies of others. */
export class DiskPlaceService extends Service {
  private readonly changes = this.pve.service(DeviceChanges)
  private readonly storages = this.pve.service(StorageCheck)
  private readonly releases = this.pve.service(ReleaseGate)

  /** @param ssh adds a folder or device of the node, which is reserved for root@pam */
  place(type: GuestType, nameOrId: string, desired: RequestedDisk, ssh?: NodeShell): ResultAsync<DevicePlan, Failure> {
    return this.changes.plan(type, nameOrId, (target) =>
      this.steps<PlannedChange>(async function* () {
        const {guest, settings} = target
        yield* checkUnlocked(target, `${desired.action} a disk`, {protection: type === 'lxc'})
        const spec = yield* readRequestedDisk(guest, settings, desired)

        const held = spec.source.kind === 'volume' ? diskWithVolume(type, settings, spec.source.volume) : undefined
        if (held !== undefined && !held.unused) return this.planForAttached(target, held, spec, desired)

        const kept = yield* diskToKeep(target, spec, desired)
        if (kept !== undefined) return this.planForAttached(target, kept, spec, desired)

        const placed = yield* this.check(target, spec, desired)
        return this.withRootRoute(target, this.planned(target, placed, desired), ssh)
      }),
    )
  }

  /** Changes some options of an attached disk, and keeps its volume. Fails like `requireDisk` and `withDiskOptions`. */
  set(
    type: GuestType,
    nameOrId: string,
    key: string,
    options: readonly PropertyPart[],
    ssh?: NodeShell,
  ): ResultAsync<DevicePlan, Failure> {
    return this.changes.plan(type, nameOrId, (target) =>
      planDiskOptions(target, key, options).asyncAndThen((planned) => this.withRootRoute(target, planned, ssh)),
    )
  }

  private withRootRoute(
    {guest, settings}: DeviceTarget,
    planned: PlannedChange,
    ssh: NodeShell | undefined,
  ): ResultAsync<PlannedChange, Failure> {
    const {changes, pve} = this
    const change = {guest, set: rootOptionsIn(guest.type, planned.set ?? {})}
    return safeTry(async function* () {
      if (ssh === undefined || !(planned.key in change.set) || (await isRootLogin(pve))) return ok(planned)

      yield* checkAsRoot(pve, ssh, change)
      const boot = planned.set?.['boot']?.toString()
      const send = () => setAsRoot(pve, ssh, change, settings.digest).andThen(() => changes.setBootOrder(guest, boot))
      return ok({...planned, send, warnings: [...(planned.warnings ?? []), rootNote(change)]})
    })
  }

  private planForAttached(
    {guest}: DeviceTarget,
    held: GuestDisk,
    spec: DiskSpec,
    desired: RequestedDisk,
  ): ResultAsync<PlannedChange, Failure> {
    if (desired.slot !== undefined && held.key !== desired.slot && held.key.replace(/\d+$/, '') !== desired.slot) {
      return failAsync('conflict', `${held.volume} is already attached to ${guestLabel(guest)} as ${held.key}`, {
        hint: prose`Detach it first: ${homelab`proxmox ${commandTopic(guest.type)} disk detach ${guest.name ?? guest.vmid} ${held.key}`}`,
        details: {reason: 'attached-elsewhere', disk: held.key, volume: held.volume},
      })
    }

    if (held.volume.startsWith('/') && held.mountPath !== spec.options.get('mp')) {
      return failAsync('conflict', `${held.volume} is already mounted at ${held.mountPath} as ${held.key}`, {
        details: {reason: 'attached-elsewhere', disk: held.key, volume: held.volume},
      })
    }

    return okAsync({action: desired.action, key: held.key, facts: {disk: held}})
  }

  /** Chooses the slot and the storage, and checks that the source exists. */
  private check(target: DeviceTarget, spec: DiskSpec, desired: RequestedDisk): ResultAsync<Placed, Failure> {
    const {guest} = target
    const {node, type} = guest
    const content = type === 'qemu' ? 'images' : 'rootdir'
    const {source} = spec
    const requirements = {node, content, overcommit: desired.overcommit}

    return this.steps<Placed>(async function* () {
      if (source.kind === 'volume') {
        if (source.volume.startsWith('/')) return slotFor(target, spec, desired)

        const found = yield* this.storages.volume(node, source.volume)
        const volume = yield* checkAttachable(target, found)
        const slot = yield* slotFor(target, withMedia(spec, volume), desired, volume)
        return ok({...slot, isEmptyVolume: volume.usedBytes === 0, ...defined({sizeBytes: volume.sizeBytes})})
      }

      const slot = yield* slotFor(target, spec, desired)
      const {storage, warnings} = yield* this.storageFor(target, spec.storage ?? desired.storage)
      const placed = {...slot, storage, warnings}
      if (source.kind === 'new') {
        const {sizeBytes} = source
        const space = yield* this.storages.requireForEmptyDisk({...requirements, storage, bytes: sizeBytes})
        return ok({...placed, state: space.state, sizeBytes, warnings: [...warnings, ...space.warnings]})
      }

      yield* this.importable(source.from, desired.workingStorage)
      const volume = yield* this.storages.volume(node, source.from)
      const {sizeBytes} = yield* checkImportable(guestNoun(type), volume)
      const state = yield* this.storages.require({...requirements, storage, bytes: sizeBytes ?? 0})
      return ok({...placed, state, ...defined({sizeBytes})})
    })
  }

  /** The requested storage, that of the guest's first disk, or the node's default. */
  private storageFor(
    target: DeviceTarget,
    requested: string | undefined,
  ): ResultAsync<{storage: string; warnings: string[]}, Failure> {
    const known = requested ?? usualStorage(target)
    if (known !== undefined) return okAsync({storage: known, warnings: []})

    const {guest} = target
    return this.cluster
      .resources()
      .andThen(({storages}) => defaultStorage(guest.node, guest.type, storages))
      .map(({storage}) => ({
        storage,
        warnings: [`${guestLabel(guest)} has no disk yet, so storage ${storage} is used. To choose another: --storage`],
      }))
  }

  /**
   * Refuses imports that the release does not support: `import-from` needs 7.2, storages for imported files 8.2, and a separate
   * working storage 8.4.
   */
  private importable(from: string, workingStorage: string | undefined): ResultAsync<void, Failure> {
    return this.releases
      .require('importing a volume as a disk', '7.2', 'On the node: qm importdisk')
      .andThen(() =>
        /:import\//.test(from) ? this.releases.require('a storage for import files', '8.2') : okAsync(undefined),
      )
      .andThen(() =>
        workingStorage === undefined
          ? okAsync(undefined)
          : this.releases.require('--working-storage', '8.4', 'Omit the option, or import to a file-based storage'),
      )
  }

  private planned(target: DeviceTarget, placed: Placed, desired: RequestedDisk): PlannedChange {
    const {isEmptyVolume = false, key, sizeBytes, spec, state, storage, warnings = []} = placed
    const {guest} = target
    const {type} = guest
    const value = diskValue(spec, storage)
    const {workingStorage} = desired
    const disks = withDiskFormats({[key]: value}, state === undefined ? [] : [state])
    const values = {...disks, ...(workingStorage !== undefined && {'import-working-storage': workingStorage})}
    const dependent = dependentSettings(target.settings.next, disks, {isEmptyVolume})
    const {format: _format, storage: _storage, ...line} = readDisk(type, key, value)
    const existing = spec.source.kind === 'volume'
    const place = existing ? readDisk(type, key, value).storage : storage
    const disk = {
      ...line,
      ...(place !== undefined && {storage: place}),
      ...(sizeBytes !== undefined && {sizeBytes}),
      unused: false,
    }
    return {
      action: desired.action,
      key,
      facts: {disk},
      warnings: [...warnings, ...ineffective(target, key, spec), ...dependent.map(({note}) => note)],
      set: {...values, ...dependentValues(dependent)},
      ...(spec.source.kind === 'import' && storage !== undefined && {copy: {storage, bytes: sizeBytes}}),
    }
  }
}

/** The disk that satisfies `--if-not-exists`. Fails with `usage` if the request does not identify a disk. */
function diskToKeep(
  {guest, settings}: DeviceTarget,
  spec: DiskSpec,
  {keepExisting, slot = spec.slot}: RequestedDisk,
): Result<GuestDisk | undefined, Failure> {
  // An existing volume is identified by its ID, so another volume in its slot is a conflict.
  if (keepExisting !== true || spec.source.kind === 'volume') return ok(undefined)

  const disks = listGuestDisks(guest.type, settings).filter(({pending, unused}) => !unused && pending !== 'remove')
  if (guest.type === 'lxc') return ok(disks.find(({mountPath}) => mountPath === spec.options.get('mp')))
  if (slot === undefined || !/\d$/.test(slot)) {
    return fail('usage', '--if-not-exists needs --slot', {hint: 'Name the disk, e.g. --slot scsi1'})
  }

  return ok(disks.find(({key, kind}) => key === slot && kind === 'disk'))
}

/** Chooses a free slot, on a bus that supports the disk's options. */
function slotFor(
  {guest, settings}: DeviceTarget,
  spec: DiskSpec,
  {slot, text}: RequestedDisk,
  volume?: Volume,
): Result<Placed, Failure> {
  const requested = slot ?? spec.slot
  const drive = volume?.content === 'iso' && requested === undefined ? emptyDrive(settings) : undefined
  const path = spec.options.get('mp')
  const rival = path === undefined ? undefined : diskMountedAt(settings, path)
  if (rival !== undefined) return err(mountTaken(guest, rival, path ?? ''))

  const place: Result<string, Failure> =
    drive === undefined
      ? freeDiskSlot(guest, settings, requested ?? (volume?.content === 'iso' ? 'ide' : undefined))
      : ok(drive)
  return place.andThen((key) =>
    (guest.type === 'qemu' ? checkBus(key.replace(/\d+$/, ''), spec.options, `disk "${text}"`) : ok(undefined)).map(
      () => ({key, spec, storage: spec.storage ?? ''}),
    ),
  )
}

/** An empty CD-ROM drive, which can take the ISO image without adding a drive. */
function emptyDrive(settings: DeviceTarget['settings']): string | undefined {
  return listGuestDisks('qemu', settings).find(
    ({kind, pending, volume}) => kind === 'cdrom' && volume === 'none' && pending === undefined,
  )?.key
}

/** For an ISO image, the server requires `media=cdrom`. */
function withMedia(spec: DiskSpec, {content}: Volume): DiskSpec {
  return content === 'iso' ? {...spec, options: new Map([...spec.options, ['media', 'cdrom']])} : spec
}

function usualStorage({guest, settings}: DeviceTarget): string | undefined {
  return listGuestDisks(guest.type, settings).find(({kind}) => kind === 'disk' || kind === 'rootfs')?.storage
}

function checkAttachable({guest}: DeviceTarget, volume: Volume): Result<Volume, Failure> {
  const {content, vmid} = volume
  const fitting = guest.type === 'qemu' ? ['images', 'iso'] : ['rootdir']
  if (!fitting.includes(content)) {
    return fail('refused', `${volume.volume} is not a ${guestNoun(guest.type)} disk (content: ${content})`, {
      hint:
        content === 'import'
          ? prose`To import it as a disk: ${homelab`proxmox vm disk import ${guest.name ?? guest.vmid} ${volume.volume}`}`
          : `Supported content: ${fitting.join(' or ')}`,
      details: {reason: 'volume-content', volume: volume.volume, content},
    })
  }

  if (vmid !== undefined && vmid !== guest.vmid) {
    return fail('refused', `${volume.volume} belongs to guest ${vmid}`, {
      hint: prose`To reassign it: ${homelab`proxmox ${commandTopic(guest.type)} disk reassign ${vmid} DISK ${guest.name ?? guest.vmid}`}; to copy it: disk import`,
      details: {reason: 'volume-of-other', volume: volume.volume, owner: vmid},
    })
  }

  return ok(volume)
}

function checkImportable(what: string, volume: Volume): Result<Volume, Failure> {
  return volume.content === 'images' || volume.content === 'import'
    ? ok(volume)
    : fail('refused', `${volume.volume} cannot be imported as a ${what} disk (content: ${volume.content})`, {
        hint: 'Import a disk of a VM (images), or a file of content "import"',
        details: {reason: 'volume-content', volume: volume.volume, content: volume.content},
      })
}

function ineffective({settings}: DeviceTarget, key: string, {options}: DiskSpec): string[] {
  const controller = settings.next['scsihw'] ?? 'lsi'
  return options.get('iothread') === '1' && key.startsWith('scsi') && controller !== 'virtio-scsi-single'
    ? [
        `iothread has no effect on ${key}: the VM's SCSI controller is ${controller}, which does not support it (use virtio-scsi-single)`,
      ]
    : []
}
