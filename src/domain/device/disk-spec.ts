import {ok, type Result} from 'neverthrow'
import {dictionary} from '../dictionary.js'
import {fail, type Failure} from '../failure.js'
import type {GuestType} from '../guest.js'
import {readOptions, type OptionGrammar} from '../text/option-grammar.js'
import {
  formatPropertyString,
  splitPropertyString,
  type PropertyPart,
  parsePropertyString,
} from '../text/property-string.js'
import {formatSize, parseSize} from '../text/size.js'
import {GIB, MIB} from '../units.js'

/** A requested disk or mount point, parsed from e.g. `local-lvm:32GiB,ssd,discard`. */
export interface DiskSpec {
  /** A new volume of the given size, an existing volume, or a copy of another volume. */
  readonly source:
    | {readonly kind: 'import'; readonly from: string}
    | {readonly kind: 'new'; readonly sizeBytes: number}
    | {readonly kind: 'volume'; readonly volume: string}
  /** Storage of a new volume; absent if the text names none. */
  readonly storage?: string
  /** Requested slot (`scsi1`) or bus (`scsi`), if any. */
  readonly slot?: string
  /** The options as Proxmox VE writes them. */
  readonly options: ReadonlyMap<string, string>
  /** Options that were not requested. They are written too, but an existing disk need not have them. */
  readonly defaults?: ReadonlyMap<string, string>
}

export const DISK_FORMATS = ['raw', 'qcow2', 'vmdk'] as const

const number = /^\d+(?:\.\d+)?$/
const integer = /^\d+$/
const size = /^\d+(?:\.\d+)?[KMGT]?$/
const action = ['ignore', 'report', 'stop'] as const

/** The options of a VM's disk, see `POST /nodes/{node}/qemu`, `scsi[n]` and the other buses. */
const VM_DISK: OptionGrammar = {
  aio: ['native', 'threads', 'io_uring'],
  backup: 'flag',
  bps: integer,
  bps_rd: integer,
  bps_wr: integer,
  bps_max_length: integer,
  bps_rd_max_length: integer,
  bps_wr_max_length: integer,
  bps_rd_length: {sameAs: 'bps_rd_max_length'},
  bps_wr_length: {sameAs: 'bps_wr_max_length'},
  cache: ['none', 'writethrough', 'writeback', 'unsafe', 'directsync'],
  cyls: integer,
  detect_zeroes: 'flag',
  discard: {on: 'on', off: 'ignore'},
  format: DISK_FORMATS,
  heads: integer,
  iops: integer,
  iops_rd: integer,
  iops_wr: integer,
  iops_max: integer,
  iops_rd_max: integer,
  iops_wr_max: integer,
  iops_max_length: integer,
  iops_rd_max_length: integer,
  iops_wr_max_length: integer,
  iops_rd_length: {sameAs: 'iops_rd_max_length'},
  iops_wr_length: {sameAs: 'iops_wr_max_length'},
  iothread: 'flag',
  mbps: number,
  mbps_rd: number,
  mbps_wr: number,
  mbps_max: number,
  mbps_rd_max: number,
  mbps_wr_max: number,
  media: ['cdrom', 'disk'],
  model: /^[^,]{1,120}$/,
  product: /^[\w -]{1,16}$/,
  queues: integer,
  replicate: 'flag',
  rerror: action,
  ro: 'flag',
  scsiblock: 'flag',
  secs: integer,
  serial: /^[^,]{1,60}$/,
  shared: 'flag',
  size,
  snapshot: 'flag',
  ssd: 'flag',
  trans: ['none', 'lba', 'auto'],
  vendor: /^[\w -]{1,8}$/,
  werror: ['enospc', ...action],
  wwn: /^0x[\dA-Fa-f]{16}$/,
}

const ID_RANGE = String.raw`[ug]:\d+:\d+:[1-9]\d*`
const MOUNT_OPTION = '(?:discard|lazytime|noatime|nodev|noexec|nosuid)'

/** The options of a container's root file system and mount points, see `POST /nodes/{node}/lxc`, `mp[n]`. */
const CONTAINER_DISK: OptionGrammar = {
  acl: 'flag',
  backup: 'flag',
  idmap: {
    matches: new RegExp(`^(?:passthrough|${ID_RANGE}(?:;${ID_RANGE})*)$`),
    hint: "Use passthrough, or u|g:CONTAINER_ID:DISK_ID:COUNT, e.g. 'idmap=u:1000:1000:1;g:1000:1000:1' in quotes",
  },
  keepattrs: 'flag',
  mount: {sameAs: 'mp'},
  mountoptions: new RegExp(`^${MOUNT_OPTION}(?:;${MOUNT_OPTION})*$`),
  mp: /^\/[^,]*$/,
  quota: 'flag',
  replicate: 'flag',
  ro: 'flag',
  shared: 'flag',
  size,
}

const grammarOf = (type: GuestType): OptionGrammar => (type === 'qemu' ? VM_DISK : CONTAINER_DISK)

const SCSI_ONLY = ['product', 'queues', 'scsiblock', 'vendor']

/** Options that a bus does not support, because they are missing in its schema. */
const UNSUPPORTED_OPTIONS = dictionary<readonly string[]>({
  ide: [...SCSI_ONLY, 'iothread', 'ro'],
  sata: [...SCSI_ONLY, 'iothread', 'model', 'ro'],
  scsi: ['model'],
  virtio: [...SCSI_ONLY, 'model', 'ssd', 'wwn'],
})

/** Number of slots of each bus (docs/proxmox/api.md, "Names and limits"). */
export const BUS_SLOTS = dictionary<number>({ide: 4, sata: 6, scsi: 31, virtio: 16})

/**
 * Parses `STORAGE:SIZE`, `SIZE`, `STORAGE:VOLUME` or `STORAGE,import=VOLUME`, followed by comma-separated options. A
 * size without a unit is GiB, as in Proxmox VE. `slot=scsi1` and `bus=virtio` choose where a VM's disk is attached.
 * @returns a `usage` failure that names the text, the option and the remedy
 */
export function parseDiskSpec(text: string, type: GuestType): Result<DiskSpec, Failure> {
  const what = `disk "${text}"`
  const [first, ...rest] = splitPropertyString(text)
  if (first === undefined || (first.key !== undefined && first.key !== 'file' && first.key !== 'volume')) {
    return fail('usage', `${what}: missing storage or size`, {hint: FORMS})
  }

  const own = (keys: readonly string[]): PropertyPart | undefined =>
    rest.find(({key}) => key !== undefined && keys.includes(key))
  const place = type === 'qemu' ? own(['slot', 'bus']) : undefined
  const imported = type === 'qemu' ? own(['import', 'import-from']) : undefined
  const options = rest.filter((part) => part !== place && part !== imported)
  return readOptions(options, grammarOf(type), what)
    .andThen((read) => checkSlot(place?.value, read, what).map(() => read))
    .andThen((read) => readSource(first.value, imported?.value, what).map((source) => ({...source, options: read})))
    .andThen((spec) => checkSizeOption(spec, what))
    .map((spec) => (place === undefined ? spec : {...spec, slot: place.value}))
}

const FORMS = 'Use e.g. local-lvm:32GiB,ssd,discard, or an existing volume'

function readSource(
  text: string,
  imported: string | undefined,
  what: string,
): Result<Pick<DiskSpec, 'source' | 'storage'>, Failure> {
  // An absolute path is a directory or device of the node.
  if (text.startsWith('/')) return ok({source: {kind: 'volume', volume: text}})

  const colon = text.indexOf(':')
  const [storage, rest] = colon === -1 ? [undefined, text] : [text.slice(0, colon), text.slice(colon + 1)]
  const on = storage === undefined ? {} : {storage}
  if (imported !== undefined) {
    const target = storage ?? (/^\d/.test(text) ? undefined : text)
    return ok({
      source: {kind: 'import', from: imported},
      ...(target !== undefined && {storage: target}),
    })
  }

  if (!/^\d+(?:\.\d+)?\s*(?:[kmgtp]i?b?)?$/i.test(rest)) {
    // `local-lvm` alone is a storage without a size. Anything else after the colon is the name of a volume.
    return storage === undefined || rest === ''
      ? fail('usage', `${what}: missing size`, {hint: FORMS})
      : ok({source: {kind: 'volume', volume: text}})
  }

  return parseSize(rest, {unit: 'GiB'}).andThen((sizeBytes) =>
    sizeBytes >= MIB && sizeBytes % MIB === 0
      ? ok({source: {kind: 'new' as const, sizeBytes}, ...on})
      : fail('usage', `${what}: invalid size ${formatSize(sizeBytes)}`, {
          hint: 'Use whole MiB, with the unit: 32GiB',
        }),
  )
}

/** `size` only describes a volume. Proxmox VE would silently ignore one that contradicts the size of a new volume. */
function checkSizeOption(spec: DiskSpec, what: string): Result<DiskSpec, Failure> {
  const stated = spec.options.get('size')
  if (stated === undefined || spec.source.kind !== 'new') return ok(spec)
  if (parseSize(stated, {unit: 'GiB'}).unwrapOr(0) === spec.source.sizeBytes) return ok(spec)
  return fail('usage', `${what}: size=${stated} differs from the size of the new volume`, {hint: FORMS})
}

function checkSlot(
  slot: string | undefined,
  options: ReadonlyMap<string, string>,
  what: string,
): Result<void, Failure> {
  if (slot === undefined) return ok(undefined)

  const [, bus = '', index = '0'] = /^([a-z]+)(\d*)$/.exec(slot) ?? []
  const slots = BUS_SLOTS[bus]
  if (slots === undefined || Number(index || '0') >= slots) {
    return fail('usage', `${what}: invalid slot "${slot}"`, {
      hint: `Use ${Object.entries(BUS_SLOTS)
        .map(([name, count]) => `${name}0 to ${name}${count - 1}`)
        .join(', ')}, or the bus alone`,
    })
  }

  return checkBus(bus, options, what)
}

/** Fails with `usage` for an option that the bus does not support, e.g. `ssd` on `virtio`. */
export function checkBus(bus: string, options: ReadonlyMap<string, string>, what: string): Result<void, Failure> {
  const wrong = (UNSUPPORTED_OPTIONS[bus] ?? []).find((option) => options.has(option))
  return wrong === undefined
    ? ok(undefined)
    : fail('usage', `${what}: disks on ${bus} have no option "${wrong}"`, {
        hint: `Leave it out, or use another bus: slot=${wrong === 'model' ? 'ide' : 'scsi'}`,
        details: {option: wrong, bus},
      })
}

/**
 * The disk as a property string: `local-lvm:32,ssd=1`. The size of a new volume is in GiB, with decimals if necessary.
 * @param storage for a new volume whose spec names none
 */
export function diskValue({defaults, options, source, storage: own}: DiskSpec, storage: string): string {
  const place = own ?? storage
  const volume = {
    new: () => `${place}:${gibibytes((source as {sizeBytes: number}).sizeBytes)}`,
    volume: () => (source as {volume: string}).volume,
    import: () => `${place}:0`,
  }[source.kind]()
  return formatPropertyString([
    ['', volume],
    ...(source.kind === 'import' ? [['import-from', source.from] as const] : []),
    ...options,
    ...(defaults ?? []),
  ])
}

/** Includes a container's mount point in backups unless it says otherwise, as the web UI does. The API leaves it out. */
export function withBackupDefault(spec: DiskSpec): DiskSpec {
  const isBindMount = spec.source.kind === 'volume' && spec.source.volume.startsWith('/')
  return isBindMount || spec.options.has('backup') ? spec : {...spec, defaults: new Map([['backup', '1']])}
}

/** Bytes as GiB without rounding errors (`32`, `0.5`), because a MiB is a multiple of 2^-10 GiB. */
function gibibytes(bytes: number): string {
  return (bytes / GIB).toFixed(10).replace(/\.?0+$/, '')
}

/**
 * Options that describe a volume, with the way to change it. With a wrong `format`, the VM would misread its disk, and
 * a disk with `media=cdrom` would be left out of backups.
 */
const VOLUME_OPTIONS = {
  format: 'Convert it with "disk move --disk-format"',
  media: 'Put an ISO image into a drive of its own with "vm config set"',
  size: 'Grow it with "disk resize"',
}

/** True if `withDiskOptions` can change the option with this name. */
export function isChangeableDiskOption(type: GuestType, name: string): boolean {
  return Object.hasOwn(grammarOf(type), name) && !Object.hasOwn(VOLUME_OPTIONS, name)
}

/**
 * Changes some options in the value of a disk, and keeps its volume and the other options. Fails with `usage` for an
 * invalid value, an option that the slot does not support, or one that describes the volume.
 * @param changes options as `parseDiskSpec` accepts them. An empty value removes an option, except the mount path.
 */
export function withDiskOptions(
  type: GuestType,
  slot: string,
  current: string,
  changes: readonly PropertyPart[],
): Result<string, Failure> {
  const isRemoval = ({key = '', value}: PropertyPart): boolean =>
    value === '' && isChangeableDiskOption(type, key) && !['mount', 'mp'].includes(key)
  const settings = changes.filter((change) => !isRemoval(change))
  return readOptions(settings, grammarOf(type), slot).andThen((options) => {
    const unsupported =
      slot === 'rootfs' ? ['backup', 'keepattrs', 'mp'] : UNSUPPORTED_OPTIONS[slot.replace(/\d+$/, '')]
    const option = unsupported?.find((name) => options.has(name))
    if (option !== undefined) {
      return fail('usage', `${slot} has no option "${option}"`, {hint: 'Leave it out', details: {option}})
    }

    const before = parsePropertyString(current)
    const described = new Map([['media', 'disk'], ...before])
    for (const [name, hint] of Object.entries(VOLUME_OPTIONS)) {
      if (options.has(name) && options.get(name) !== described.get(name)) {
        return fail('usage', `${slot}: ${name}=${options.get(name)} would not change the volume`, {
          hint,
          details: {option: name},
        })
      }
    }

    const removed = changes.filter(isRemoval).map(({key}) => key)
    const kept = [...before].filter(([key]) => !removed.includes(key))
    return ok(formatPropertyString(new Map([...kept, ...options])))
  })
}
