import {err, ok, Result} from 'neverthrow'
import {readDisk, type DiskLine} from '../device/disks.js'
import {netValue, parseNetSpec} from '../device/net-spec.js'
import {fail, failure, type Failure} from '../failure.js'
import {wireValue} from '../guest-config/config.js'
import {configKind, checkNoRawLxcKey} from '../guest-config/keys.js'
import type {GuestType} from '../guest.js'
import type {GuestNeeds} from '../placement/facts.js'
import {guestNeeds} from '../placement/needs.js'
import type {StorageNeed} from '../placement/new-guest.js'
import {isRiskyRawKey} from '../raw-lxc-keys.js'
import {homelab, prose, runOn} from '../text/advice.js'
import {naturalOrder} from '../text/natural-order.js'
import {formatPropertyString, parsePropertyString} from '../text/property-string.js'
import {GIB, MIB} from '../units.js'
import {passedThroughDisks} from './root-settings.js'
import type {SavedConfig} from './saved-config.js'

const STANDARD_MTU = 1500

/** The storage for all disks, or for the disks of each original storage. */
export interface StorageMap {
  readonly all?: string
  readonly from: ReadonlyMap<string, string>
}

/**
 * `copy`: next to the original. `return`: a deleted or moved guest keeps its identity. `in-place`: overwrites the guest.
 * A copy must not interfere with the original: it gets new MAC addresses, no network, no directories of the node, and does not start at boot.
 */
export type RestoreKind = 'copy' | 'in-place' | 'return'

export interface RestoreTarget {
  readonly kind: RestoreKind
  readonly name?: string
  readonly storage: StorageMap
  readonly keepNetwork: boolean
  /** Restore the container's bind mounts too. Only root@pam may do so. */
  readonly keepMounts: boolean
  /** Mount points that get an existing volume after the restore, so that no empty one is created for them. */
  readonly laterMounts?: readonly string[]
  /** Connect the NICs to this bridge. */
  readonly bridge?: string
  /** Maps old bridges to new ones. The NICs keep their VLAN tags. */
  readonly bridges?: ReadonlyMap<string, string>
  /** Allow the disks of a VM to go to different storages, by moving some of them after the restore. */
  readonly mayMoveDisks?: boolean
  /**
   * Returns the size in bytes for a container volume that had no size limit, or 0 if the target storage needs no limit
   * either.
   */
  readonly unlimitedSize?: (storage: string) => number | undefined
  /** Additional options, by their API names. */
  readonly options: Readonly<Record<string, string>>
}

/** A directory of the node that is not mounted in the restored container. */
export interface LeftOutMount {
  readonly key: string
  readonly source: string
  readonly path?: string
}

export interface RestorePlan {
  /** Parameters of the restore request, without VMID and archive. */
  readonly parameters: Readonly<Record<string, boolean | number | string>>
  /** The configuration to restore. */
  readonly saved: SavedConfig
  /** Disks of the node to attach after the restore, by key. */
  readonly attach: Readonly<Record<string, string>>
  /** Disks to move after the restore, with their storages. */
  readonly moves: Readonly<Record<string, string>>
  readonly name: string
  readonly memoryBytes: number
  readonly storages: readonly TargetStorage[]
  readonly reach: Pick<GuestNeeds, 'bridges' | 'devices'>
  /** Disconnected NICs. */
  readonly unplugged: readonly string[]
  readonly leftOut: readonly LeftOutMount[]
  /** Volumes that are not in the backup, and are created empty. */
  readonly emptied: readonly string[]
  readonly warnings: readonly string[]
}

/**
 * Plans the restore request and the steps that follow it. Fails with `usage` for an invalid option, with
 * `not-supported` if the API cannot distribute a VM's disks as requested, and with `refused` if the size of a container
 * volume is unknown.
 */
export function planRestore(
  type: GuestType,
  vmid: number,
  saved: SavedConfig,
  request: RestoreTarget,
): Result<RestorePlan, Failure> {
  const forbidden = Object.keys(request.options).find((key) => isDisk(type, key))
  if (forbidden !== undefined) {
    return fail('usage', `cannot set ${forbidden}: disks come from the backup`, {
      hint: 'Choose their storage with --storage, and change them afterwards',
      details: {field: forbidden},
    })
  }

  if ('env' in request.options) {
    return fail('usage', 'cannot set env: variables come from the backup', {
      hint: prose`Change them afterwards: ${homelab`proxmox lxc set GUEST --env NAME`}`,
      details: {field: 'env'},
    })
  }

  const given = Result.combine(
    Object.entries(request.options).map(([key, value]) =>
      (value === '' || configKind(type, key) === undefined ? ok(value) : wireValue(type, key, value)).map(
        (text): [string, string] => [key, text],
      ),
    ),
  ).andThrough(() => checkNoRawLxcKey(type, Object.keys(request.options)))
  if (given.isErr()) return err(given.error)

  const options = Object.fromEntries(given.value)
  const disks = disksOf(type, saved)
  const placed = type === 'qemu' ? vmDisks(disks, request) : containerDisks(saved, disks, request)
  if (placed.isErr()) return err(placed.error)

  const nics = nicsOf(type, saved, request)
  if (nics.isErr()) return err(nics.error)

  const name = request.name ?? saved.values[type === 'qemu' ? 'name' : 'hostname']
  const copy = request.kind === 'copy'
  const parameters = {
    ...placed.value.parameters,
    ...nics.value.parameters,
    ...(request.name !== undefined && {[type === 'qemu' ? 'name' : 'hostname']: request.name}),
    ...(copy && saved.values['onboot'] === '1' && {onboot: false}),
    // For a container, this option would replace the NICs in the request with those in the backup.
    ...(copy && type === 'qemu' && {unique: true}),
    ...(request.kind === 'in-place' && {force: true}),
    // Always sent: the default depends on the release, and could make the container privileged.
    ...(type === 'lxc' && {unprivileged: saved.values['unprivileged'] === '1'}),
    ...options,
  }
  const unmounted = placed.value.leftOut.map(({key, source}) => `${key} (${source} of the node) will not be mounted`)
  return ok({
    parameters,
    saved,
    attach: type === 'qemu' && !copy ? passedThroughDisks(saved.values) : {},
    moves: placed.value.moves ?? {},
    name: name ?? `${type === 'qemu' ? 'VM' : 'CT'}${vmid}`,
    memoryBytes: memoryOf({...saved.values, ...options}),
    storages: placed.value.storages,
    reach: guestNeeds(type, {...saved.values, ...parameters}),
    unplugged: nics.value.unplugged,
    leftOut: placed.value.leftOut,
    emptied: placed.value.emptied,
    warnings: [...unmounted, ...(copy ? shared(type, saved) : [])],
  })
}

/**
 * Parses `--storage`: `local-lvm` for all disks, or `nas:local-lvm` for disks that were on nas. Fails with `usage` for
 * any other value.
 */
export function parseStorageMap(texts: readonly string[]): Result<StorageMap, Failure> {
  const from = new Map<string, string>()
  let all: string | undefined
  for (const text of texts.flatMap((list) => list.split(','))) {
    const [source = '', target, ...rest] = text.trim().split(':')
    const bad = source === '' || target === '' || rest.length > 0
    if (bad || (target === undefined && all !== undefined) || from.has(source)) {
      return fail('usage', `--storage: invalid value "${texts.join(' ')}"`, {
        hint: 'Use one storage for all disks, or OLD:NEW for the disks of each storage',
        details: {field: 'storage', value: text},
      })
    }

    if (target === undefined) all = source
    else from.set(source, target)
  }

  return ok({...(all !== undefined && {all}), from})
}

interface TargetStorage extends StorageNeed {
  /** For a container, the size of each new volume. */
  readonly volumeBytes?: readonly number[]
}

interface PlacedDisks {
  readonly moves?: Readonly<Record<string, string>>
  readonly parameters: Readonly<Record<string, string>>
  readonly storages: readonly TargetStorage[]
  readonly leftOut: readonly LeftOutMount[]
  readonly emptied: readonly string[]
}

function isDisk(type: GuestType, key: string): boolean {
  return type === 'qemu'
    ? /^(?:ide|sata|scsi|virtio|efidisk|tpmstate|unused)\d+$/.test(key)
    : /^(?:rootfs|(?:mp|unused)\d+)$/.test(key)
}

function disksOf(type: GuestType, {values}: SavedConfig): DiskLine[] {
  return Object.keys(values)
    .filter((key) => isDisk(type, key) && !key.startsWith('unused'))
    .sort(naturalOrder)
    .map((key) => savedDisk(type, key, values[key] ?? ''))
}

/**
 * Reads a disk of a saved configuration. vzdump also saves the data of a passed-through disk unless it has `backup=0`. That disk
 * is restored as a volume, by default on the storage `local` (`parse_backup_hints` in qemu-server).
 */
export function savedDisk(type: GuestType, key: string, value: string): DiskLine {
  const disk = readDisk(type, key, value)
  const isSavedDevice = type === 'qemu' && disk.kind === 'disk' && disk.volume.startsWith('/')
  return isSavedDevice && disk.options['backup'] !== false ? {...disk, storage: 'local'} : disk
}

/** The storage `local` rarely allows disk images, so the data of a passed-through disk goes where the other disks go. */
function vmDiskTarget(disk: DiskLine, disks: readonly DiskLine[], map: StorageMap): string {
  const isDevice = ({volume}: DiskLine): boolean => volume.startsWith('/')
  const neighbor = isDevice(disk) && !map.from.has('local') ? disks.find((other) => !isDevice(other)) : undefined
  return targetOf((neighbor ?? disk).storage ?? '', map)
}

/** The server can restore all disks of a VM to one storage, or each to its original one. */
function vmDisks(disks: readonly DiskLine[], {mayMoveDisks, storage}: RestoreTarget): Result<PlacedDisks, Failure> {
  const volumes = disks.filter(({kind, storage: on}) => kind !== 'cdrom' && on !== undefined)
  const missing = volumes.filter(({kind, options}) => kind === 'disk' && options['backup'] === false)
  const saved = volumes.filter((disk) => !missing.includes(disk))
  const targets = saved.map((disk) => ({disk, target: vmDiskTarget(disk, saved, storage)}))
  const moved = targets.filter(({disk, target}) => target !== disk.storage)
  const [largest] = targets.toSorted((a, b) => (b.disk.sizeBytes ?? 0) - (a.disk.sizeBytes ?? 0))
  const elsewhere = moved.length > 0 ? targets.filter(({target}) => target !== largest?.target) : []
  if (elsewhere.length > 0 && mayMoveDisks !== true) {
    return fail(
      'not-supported',
      'Proxmox VE can only restore all disks of a VM to one storage, or each to its original one',
      {
        hint: prose`Use one storage, and move disks afterwards: ${homelab`proxmox vm disk move`}. Original storages: ${saved.map(({key, storage: on}) => `${key} on ${on}`).join(', ')}`,
        details: {field: 'storage', disks: saved.map(({key, storage: on}) => ({key, storage: on}))},
      },
    )
  }

  const needs = new Map<string, number>()
  for (const {disk, target} of targets) needs.set(target, (needs.get(target) ?? 0) + (disk.sizeBytes ?? 0))
  return ok({
    parameters: moved.length > 0 && largest !== undefined ? {storage: largest.target} : {},
    moves: Object.fromEntries(
      elsewhere.filter(({disk}) => disk.kind !== 'cloudinit').map(({disk, target}) => [disk.key, target]),
    ),
    storages: [...needs].map(([id, bytes]): StorageNeed => ({storage: id, content: 'images', bytes})),
    leftOut: [],
    emptied: [],
  })
}

/** Sends every volume with storage and size, so that the server does not restore bind mounts (docs/proxmox/backups.md, "Restoring a container"). */
function containerDisks(
  {values}: SavedConfig,
  disks: readonly DiskLine[],
  {keepMounts, laterMounts = [], storage, unlimitedSize}: RestoreTarget,
): Result<PlacedDisks, Failure> {
  const parameters: Record<string, string> = {}
  const leftOut: LeftOutMount[] = []
  const emptied: string[] = []
  const needs = new Map<string, number[]>()
  for (const disk of disks) {
    const {key, kind, mountPath, options, storage: on, volume} = disk
    // The files of any other omitted mount point would be unpacked into the root volume.
    const isLeftOut = kind === 'mount' && options['backup'] !== true
    if (isLeftOut && laterMounts.includes(key)) continue
    if (kind === 'bind' || on === undefined) {
      if (keepMounts) parameters[key] = values[key] ?? ''
      else leftOut.push({key, source: volume, ...(mountPath !== undefined && {path: mountPath})})

      continue
    }

    const target = targetOf(on, storage)
    const sizeBytes = disk.sizeBytes === 0 ? unlimitedSize?.(target) : disk.sizeBytes
    if (sizeBytes === undefined) return err(unknownSize(key, volume))

    const parts = parsePropertyString(values[key] ?? '', {defaultKey: 'volume'})
    const rest = [...parts].filter(([name]) => name !== 'volume' && name !== 'size')
    // The server rounds down to MiB, and ten decimals express every number of MiB exactly.
    parameters[key] = formatPropertyString([['', `${target}:${Number((sizeBytes / GIB).toFixed(10))}`], ...rest])
    needs.set(target, [...(needs.get(target) ?? []), sizeBytes])
    if (isLeftOut) emptied.push(key)
  }

  return ok({
    parameters,
    storages: [...needs].map(([id, volumeBytes]): TargetStorage => ({
      storage: id,
      content: 'rootdir',
      bytes: volumeBytes.reduce((sum, bytes) => sum + bytes, 0),
      volumeBytes,
    })),
    leftOut,
    emptied,
  })
}

function targetOf(storage: string, {all, from}: StorageMap): string {
  return from.get(storage) ?? all ?? storage
}

/**
 * Returns the NICs of the restored guest. A guest restored next to its original gets new MAC addresses and disconnected
 * NICs, to avoid address conflicts.
 */
function nicsOf(
  type: GuestType,
  {values}: SavedConfig,
  {bridge, bridges, keepNetwork, kind, options}: RestoreTarget,
): Result<{parameters: Readonly<Record<string, string>>; unplugged: readonly string[]}, Failure> {
  const parameters: Record<string, string> = {}
  const unplugged: string[] = []
  const asBefore = keepNetwork && bridge === undefined
  // `unique` gives the NICs of a VM new addresses.
  const isUnchanged = asBefore && (kind !== 'copy' || type === 'qemu')
  for (const key of Object.keys(values).filter((name) => /^net\d+$/.test(name) && options[name] === undefined)) {
    const parts = new Map(parsePropertyString(values[key] ?? ''))
    const mapped = bridges?.get(parts.get('bridge') ?? '')
    if (isUnchanged) {
      // Proxmox VE refuses an MTU above the bridge's. A NIC without an MTU inherits the bridge's.
      if (Number(parts.get('mtu')) > STANDARD_MTU) parts.delete('mtu')
      if (mapped !== undefined) parameters[key] = formatPropertyString(new Map([...parts, ['bridge', mapped]]))

      continue
    }

    const nic = parseNetSpec(values[key] ?? '', type)
    if (nic.isErr()) return err(nic.error)

    const changed = new Map(nic.value)
    // The server generates a new address.
    if (kind === 'copy') changed.delete(type === 'qemu' ? 'macaddr' : 'hwaddr')
    if (bridge === undefined && !keepNetwork) {
      changed.set('link_down', '1')
      unplugged.push(key)
    } else if (bridge !== undefined) {
      changed.set('bridge', bridge)
      // VLANs belong to the old network.
      changed.delete('tag')
      changed.delete('trunks')
    }

    parameters[key] = netValue(changed, type)
  }

  return ok({parameters, unplugged})
}

/** Warns about hardware and addresses that the original and the restored guest cannot use at the same time. */
function shared(type: GuestType, {values}: SavedConfig): string[] {
  const pattern = type === 'qemu' ? /^(?:hookscript|hostpci\d+|virtiofs\d+|parallel\d+)$/ : /^(?:hookscript|dev\d+)$/
  const device = (key: string, value: string): boolean =>
    (/^usb\d+$/.test(key) && !/^(?:host=)?spice/.test(value)) || (/^serial\d+$/.test(key) && value !== 'socket')
  return Object.entries(values)
    .filter(([key, value]) => pattern.test(key) || isRiskyRawKey(key) || (type === 'qemu' && device(key, value)))
    .map(
      ([key, value]) => `the copy shares ${key} (${value.split('\n')[0]}) with the original: remove it before both run`,
    )
}

function memoryOf(values: Readonly<Record<string, string>>): number {
  const mib = Number(/^(?:current=)?(\d+)/.exec(values['memory'] ?? '')?.[1] ?? 512)
  return (Number.isNaN(mib) ? 512 : mib) * MIB
}

function unknownSize(key: string, volume: string): Failure {
  return failure('refused', `unknown size of ${key} (${volume}) in the backup`, {
    hint: prose`Restore the container on the node, where you can set the size: ${runOn('node')`pct restore`}`,
    details: {reason: 'no-size', key, volume},
  })
}
