import {defined} from '../defined.js'
import {ownerOf} from '../device/deletion.js'
import {listGuestDisks, isCloudInitVolume, type DiskLine, type GuestDisk} from '../device/disks.js'
import type {GuestSettings} from '../guest-config/pending.js'
import type {GuestType} from '../guest.js'
import {formatPropertyString, parsePropertyString} from '../text/property-string.js'
import {excludedDisks} from './coverage.js'

type Values = Readonly<Record<string, string>>

/**
 * - `replaced`: erased, and its slot gets the data of the backup.
 * - `erased`: erased, and nothing or an empty volume takes its place.
 * - `rewound`: set back to the snapshot.
 * - `attached`: keeps its data, and is attached after the restore.
 * - `blocked`: keeps its data and is needed, but cannot be attached. The guest stays stopped.
 * - `detached`: keeps its data, but loses its slot.
 * - `kept`: has no slot before or afterwards.
 * - `missing`: named by the backup, but neither in it nor found.
 */
type Fate = 'attached' | 'blocked' | 'detached' | 'erased' | 'kept' | 'missing' | 'replaced' | 'rewound'

/** What an operation does to one volume. Plain JSON, because a run that can be resumed stores it. */
export interface VolumeFate {
  /** A volume ID, or a path on the node. */
  readonly volume: string
  readonly fate: Fate
  /** Its slot now, or else in the backup. Absent for a kept or erased volume that belongs to no guest. */
  readonly key?: string
  readonly sizeBytes?: number
  /** The value that attaches it, with all options. */
  readonly line?: string
  /** Set if a new backup would leave the volume out. For a deletion: if the given backup lacks it. */
  readonly unsaved?: true
  /** Why the volume is blocked or missing. */
  readonly reason?: string
  /** Set if it is blocked because another guest uses it. */
  readonly isShared?: true
}

/** What the storages say about a volume, before anything is changed. */
export interface StoredVolume extends Pick<VolumeFate, 'isShared' | 'volume'> {
  /** Why it must not be attached, for example because its storage cannot be read. */
  readonly obstacle?: string | undefined
  /** Set if the node has no storage of that name. */
  readonly lacksStorage?: true
}

/** A guest that goes back to a backup or a snapshot, or that is deleted. */
export interface VolumeChange {
  readonly operation: 'delete' | 'restore' | 'rollback'
  readonly type: GuestType
  readonly vmid: number
  /** Absent if the guest does not exist. */
  readonly current?: GuestSettings | undefined
  /** The configuration in the backup or snapshot. */
  readonly target: Values
  /** The volumes of the VMID, and those that the backup leaves out unless they are known to be gone. */
  readonly stored?: readonly StoredVolume[]
}

/** A disk of an existing guest. */
interface CurrentDisk extends DiskLine {
  readonly line: string
  readonly isBackedUp: boolean
  /** True if it is unused, or becomes so when the guest stops. */
  readonly isUnused: boolean
}

/**
 * Compares the result of an operation with what exists now, and returns the fate of each volume. CD-ROM drives, a
 * guest's own cloud-init drive and unchanged folders of the node have none. The rules are those of
 * docs/proxmox/backups.md.
 */
export function volumeFates(change: VolumeChange): VolumeFate[] {
  const disks = currentDisks(change)
  if (change.operation === 'delete') return deletionFates(change, disks)

  const decide = change.operation === 'rollback' ? afterRollback : afterRestore
  const fates: VolumeFate[] = []
  for (const disk of disks) {
    const fate = decide(change, disk)
    if (fate !== undefined) fates.push(describe(disk, fate))
  }

  return change.operation === 'rollback' ? fates : withSurvivors(change, fates)
}

/** The volumes whose data the operation destroys. */
export function erasedVolumes(fates: readonly VolumeFate[]): VolumeFate[] {
  return fates.filter(({fate}) => fate === 'erased' || fate === 'replaced')
}

/** The volumes that the backup does not bring back, and without which the guest must not start. */
export function neededVolumes(fates: readonly VolumeFate[]): VolumeFate[] {
  return fates.filter(({fate}) => fate === 'attached' || fate === 'blocked')
}

/** True if a restore will leave its guest stopped, because it cannot attach a volume. */
export function staysStopped(fates: readonly VolumeFate[]): boolean {
  return fates.some(({fate}) => fate === 'blocked')
}

/** The settings that attach volumes after a restore. */
export function linesToAttach(fates: readonly VolumeFate[]): Values {
  const attached = fates.filter(({fate}) => fate === 'attached')
  return Object.fromEntries(attached.map(({key = '', line = ''}) => [key, line]))
}

/** The volumes on storages that a configuration names, but leaves out of its backups. */
export function leftOutVolumes(type: GuestType, values: Values): DiskLine[] {
  return disksIn(type, values).filter((disk) => disk.storage !== undefined && !isIncluded(type, values, disk))
}

function disksIn(type: GuestType, values: Values): GuestDisk[] {
  return listGuestDisks(type, {now: values, next: values}).filter((disk) => holdsData(disk) && !disk.unused)
}

function holdsData({kind, volume}: DiskLine): boolean {
  return kind !== 'cdrom' && kind !== 'cloudinit' && volume !== 'none'
}

function isIncluded(type: GuestType, values: Values, {key, kind}: DiskLine): boolean {
  return kind !== 'unused' && excludedDisks(type, {[key]: values[key]}).length === 0
}

/** The disks whose data is in the backup. */
function archivedDisks({target, type}: VolumeChange): DiskLine[] {
  return disksIn(type, target).filter((disk) => isIncluded(type, target, disk))
}

function isOwned({vmid}: VolumeChange, {storage, volume}: DiskLine): boolean {
  return storage !== undefined && ownerOf(volume) === vmid
}

function currentDisks({current, type}: VolumeChange): CurrentDisk[] {
  if (current === undefined) return []

  const read = (values: Values): CurrentDisk[] =>
    listGuestDisks(type, {now: values, next: values})
      .filter((disk) => holdsData(disk))
      .map((disk) => ({
        ...disk,
        line: values[disk.key] ?? '',
        isBackedUp: isIncluded(type, values, disk),
        isUnused: disk.unused,
      }))
  const staying = read(current.next)
  const leaving = read(current.now).filter(({volume}) => !staying.some((disk) => disk.volume === volume))
  return [...staying, ...leaving.map((disk) => ({...disk, isBackedUp: false, isUnused: true}))]
}

function describe({isBackedUp, key, line, sizeBytes, volume}: CurrentDisk, fate: Fate): VolumeFate {
  const canAttach = fate === 'attached' || fate === 'blocked' || fate === 'detached'
  return defined({
    volume,
    fate,
    key,
    sizeBytes,
    line: canAttach ? line : undefined,
    unsaved: isBackedUp ? undefined : (true as const),
    reason: fate === 'blocked' ? 'the backup has another drive in its slot' : undefined,
  })
}

function deletionFates(change: VolumeChange, disks: readonly CurrentDisk[]): VolumeFate[] {
  const archived = new Set(archivedDisks(change).map(({volume}) => volume))
  return disks
    .filter((disk) => isOwned(change, disk))
    .map((disk) => describe({...disk, isBackedUp: archived.has(disk.volume)}, 'erased'))
}

function afterRollback({target, type}: VolumeChange, disk: CurrentDisk): Fate | undefined {
  const isInSnapshot = disksIn(type, target).some(({volume}) => volume === disk.volume)
  if (isInSnapshot) return disk.storage === undefined ? undefined : 'rewound'
  return disk.isUnused ? undefined : 'detached'
}

function afterRestore(change: VolumeChange, disk: CurrentDisk): Fate | undefined {
  const {target, type} = change
  const archived = archivedDisks(change)
  const successor = archived.find(({key}) => key === disk.key)
  if (isOwned(change, disk) && successor !== undefined) return 'replaced'
  if (isOwned(change, disk) && type === 'lxc') return 'erased'
  if (disk.isUnused) return 'kept'

  const saved = disksIn(type, target)
  if (disk.kind === 'bind') return saved.some(({volume}) => volume === disk.volume) ? undefined : 'detached'

  // The guest would have the same file systems twice.
  if (successor !== undefined && disk.isBackedUp) return 'detached'
  if (archived.some((earlier) => isSameDisk(change, disk, earlier))) return 'detached'

  const inSlot = saved.find(({key}) => key === disk.key)
  const isLeftOutSlot = inSlot !== undefined && inSlot.kind !== 'bind' && successor === undefined
  return target[disk.key] === undefined || isLeftOutSlot ? 'attached' : 'blocked'
}

/** True if a disk has only changed its slot. Its name is no proof: names are reused, and a move changes them. */
function isSameDisk({current}: VolumeChange, disk: CurrentDisk, earlier: DiskLine): boolean {
  const hasSameSize = disk.sizeBytes === earlier.sizeBytes
  const isOldSlotEmpty = current?.next[earlier.key] === undefined
  if (disk.volume === earlier.volume) return hasSameSize || (disk.isBackedUp && isOldSlotEmpty)
  return hasSameSize && disk.isBackedUp && isOldSlotEmpty
}

/** Adds the volumes that the backup leaves out, and those that no configuration names. */
function withSurvivors(change: VolumeChange, ofGuest: readonly VolumeFate[]): VolumeFate[] {
  const {current, stored = [], target, type} = change
  const needed = neededVolumes(ofGuest)
  const leftOut = leftOutVolumes(type, target)
    .filter((disk) => !needed.some(({key, volume}) => key === disk.key || volume === disk.volume))
    .map((disk) => leftOutFate(change, disk, ofGuest))
  const adopted = new Set(neededVolumes(leftOut).map(({volume}) => volume))

  const referenced = new Set(current && listGuestDisks(type, current).map(({volume}) => volume))
  const others = stored
    .filter(({lacksStorage, volume}) => !lacksStorage && !referenced.has(volume) && !adopted.has(volume))
    .map(({volume}): VolumeFate => ({volume, fate: type === 'qemu' && isCloudInitVolume(volume) ? 'erased' : 'kept'}))
  return [...ofGuest.filter(({volume}) => !adopted.has(volume)), ...leftOut, ...others]
}

function leftOutFate(change: VolumeChange, disk: DiskLine, ofGuest: readonly VolumeFate[]): VolumeFate {
  const {key, storage, volume} = disk
  const found = change.stored?.find((stored) => stored.volume === volume)
  if (found?.lacksStorage) return {volume, fate: 'missing', key, reason: `storage ${storage} does not exist`}

  const inGuest = ofGuest.find((other) => other.volume === volume)
  const survives = inGuest === undefined ? found !== undefined : inGuest.fate === 'kept'
  if (!survives) return {volume, fate: 'missing', key}

  // A forged backup could name any volume of the cluster.
  const reason = found?.obstacle ?? (isOwned(change, disk) ? undefined : 'it belongs to another VMID')
  const line = withOnlyVolume(volume, change.target[key] ?? '')
  if (reason === undefined) return {volume, fate: 'attached', key, line, unsaved: true}
  return {volume, fate: 'blocked', key, line, unsaved: true, reason, ...defined({isShared: found?.isShared})}
}

/** Removes the options with which a line from a backup could name a second source. */
function withOnlyVolume(volume: string, line: string): string {
  const parts = [...parsePropertyString(line, {defaultKey: 'volume'})]
  const options = parts.filter(([name]) => !['file', 'import-from', 'volume'].includes(name))
  return formatPropertyString([['', volume], ...options])
}
