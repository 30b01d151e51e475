import {formatSize} from '../../domain/text/size.js'
import {counted} from '../../domain/text/lines.js'
import {isWithin, outermost} from '../programs/compose-project.js'
import type {BackupPart, Contents, ServiceBackup} from './run.js'
import type {ServiceSettings} from './settings.js'

/** A part is suspicious if it has less than this share of its last size. Sizes change more than numbers of files. */
const LEAST_BYTES = 0.6

interface Amount {
  readonly files: number
  readonly sizeBytes: number
}

/**
 * Returns what is missing in a new backup compared with earlier ones; empty if the backup is plausible. An empty source also
 * produces a valid backup. Each part is compared separately, because a missing database hardly changes the total size next to
 * large photos.
 */
export function lossesOf(backup: Contents, earlier: readonly ServiceBackup[]): string[] {
  const newestFirst = [...earlier].sort((a, b) => b.time - a.time)
  const parts = readParts(backup)
  const losses = parts.flatMap((part) => lossOf(part, parts, newestFirst) ?? [])
  // The lists of a repository say nothing about the parts of its backups.
  const isComparable = earlier.length === 0 || earlier.some((one) => readParts(one).length > 0)
  if (losses.length > 0 || (parts.length > 0 && isComparable)) return losses
  const usual = usualSizeIfShrunk(backup.sizeBytes, earlier)
  return usual === undefined
    ? []
    : [`the backup has only ${formatSize(backup.sizeBytes)} instead of about ${formatSize(usual)}`]
}

/**
 * Returns what is missing if parts were replaced by others with much less data: after a Compose project was renamed, Docker gives
 * it new volumes, which are almost empty, and files that were moved to another disk may not all be there.
 * @param isListed the autopilot file lists the parts, so that some may be gone on purpose if no others take their place
 */
export function replacedParts({parts = []}: Contents, earlier: readonly ServiceBackup[], isListed = false): string[] {
  const last = [...earlier].sort((a, b) => b.time - a.time).find((one) => one.parts !== undefined)?.parts ?? []
  const isIn = (some: readonly BackupPart[], {name}: BackupPart): boolean =>
    some.some((one) => name === one.name || name.startsWith(`${one.name}/`))
  const read = parts.filter((part) => part.leftOut === undefined)
  // A single file that is still there, but not used any more, is only named.
  const isLeft = ({files, name}: BackupPart): boolean => files === 1 && parts.some((one) => one.name === name)
  const gone = last.filter((part) => !isIn(read, part) && !isLeft(part) && (part.sizeBytes ?? 0) > 0)
  const added = read.filter((part) => !isIn(last, part))
  const sum = (some: readonly BackupPart[]): number => some.reduce((bytes, {sizeBytes = 0}) => bytes + sizeBytes, 0)
  if ((isListed && added.length === 0) || sum(added) >= sum(gone) * LEAST_BYTES) return []
  return gone.map(({name, sizeBytes = 0}) => `${name} is missing; before, it had ${formatSize(sizeBytes)}`)
}

function lossOf(part: BackupPart, parts: readonly BackupPart[], earlier: readonly ServiceBackup[]): string | undefined {
  const {files = 0, name, sizeBytes = 0} = part
  const known = earlier.map((one) => readParts(one)).find((all) => all.some((one) => one.name === name)) ?? []
  const last = known.find((one) => one.name === name)
  if (last === undefined) return files === 0 ? `${name} is empty` : undefined
  const whole = shrunk({files, sizeBytes}, last)
  if (whole !== undefined) return `${name} ${whole}`
  // A large dump or disk inside would hide that other files are missing.
  const isInside = (one: string): boolean => one !== name && isWithin(one, name)
  const inner = outermost(parts.flatMap((one) => (isInside(one.name) ? one.name : []))).filter((one) =>
    known.some((other) => other.name === one),
  )
  const others = inner.length === 0 ? undefined : shrunk(without(part, parts, inner), without(last, known, inner))
  return others && `${name}, without ${inner.join(' and ')}, ${others}`
}

function readParts({parts = []}: Contents): BackupPart[] {
  return parts.filter(({files, leftOut}) => leftOut === undefined && files !== undefined)
}

/** Says what is missing if much less is left. One of three files may have been deleted. */
function shrunk(
  {files, sizeBytes}: Amount,
  {files: had = 0, sizeBytes: hadBytes = 0}: BackupPart | Amount,
): string | undefined {
  const lost = had - files
  const isLess = sizeBytes < hadBytes * LEAST_BYTES || 3 * lost > had || (3 * lost === had && lost > 1)
  const now = files === 0 ? 'is empty' : `has only ${counted(files, 'file')} with ${formatSize(sizeBytes)}`
  return isLess ? `${now}; before, it had ${counted(had, 'file')} with ${formatSize(hadBytes)}` : undefined
}

/** Returns what is in a part, but not in the named parts inside of it. */
function without({files = 0, sizeBytes = 0}: BackupPart, all: readonly BackupPart[], inner: readonly string[]): Amount {
  const sum = (of: (part: BackupPart) => number | undefined): number =>
    all.reduce((total, part) => total + (inner.includes(part.name) ? (of(part) ?? 0) : 0), 0)
  return {files: files - sum((part) => part.files), sizeBytes: sizeBytes - sum((part) => part.sizeBytes)}
}

/** The parts of a service by the absolute paths of their folders and files. */
export interface PartNames {
  readonly roots: readonly string[]
  /** Parts inside of `roots`, which do not count if they are empty. */
  readonly inner?: readonly string[]
  /** What belongs to the service, but is not in the backup. */
  readonly leftOut?: readonly BackupPart[]
  /** Where symbolic links among `roots` lead to. What is there also counts for the link, which may lead to another place some day. */
  readonly links?: ReadonlyMap<string, string>
  /** The files that `pre` has written, and the part that each of them is. */
  readonly dumps?: ReadonlyMap<string, string>
  /** Parts with nothing in them although they exist, e.g. the compressed output of a program that has failed. */
  readonly hollow?: readonly string[]
}

/** Journals of SQLite, which are gone whenever their database is closed. */
const JOURNAL = /-(?:journal|shm|wal)$/
/** Logs are often much smaller than the day before. */
const LOG = /\.log(?:[.-]\d+)?(?:\.gz)?$/
/** So is the little that Redis keeps for other programs. What is larger is a database of its own. */
const CACHE = /\.(?:aof|rdb)$/
const MOST_CACHE_BYTES = 2 ** 24

/** Sums up the files of a backup by its parts. A file in a part that is inside of another one counts for both. */
export class PartCounter {
  readonly #parts: Map<string, {files: number; sizeBytes: number}>

  constructor(private readonly names: PartNames) {
    const all = [...names.roots, ...(names.inner ?? []), ...(names.dumps?.values() ?? [])]
    this.#parts = new Map(all.map((name) => [name, {files: 0, sizeBytes: 0}]))
  }

  /** @param path absolute */
  add(path: string, size: number): void {
    if (JOURNAL.test(path)) return
    const sizeBytes = LOG.test(path) ? 0 : CACHE.test(path) ? Math.max(0, size - MOST_CACHE_BYTES) : size
    const count = (name: string): void => {
      const part = this.#parts.get(name)
      if (part === undefined) return
      part.files++
      part.sizeBytes += sizeBytes
    }
    const dump = this.names.dumps?.get(path)
    if (dump !== undefined && dump !== path) count(dump)
    for (let at = path; at !== ''; at = at.slice(0, at.lastIndexOf('/'))) count(at)
    count('/')
  }

  get parts(): BackupPart[] {
    const {dumps, hollow = [], leftOut = [], links, roots} = this.names
    const read = [...this.#parts]
      .filter(([name, {files}]) => files > 0 || roots.includes(name))
      .map(([name, {files, sizeBytes}]) => {
        if (hollow.includes(name)) return {name, files: 0, sizeBytes: 0}
        const target = this.#parts.get(links?.get(name) ?? '')
        return {name, files: files + (target?.files ?? 0), sizeBytes: sizeBytes + (target?.sizeBytes ?? 0)}
      })
    const excluded = [...new Set(dumps?.values())]
      .filter((name) => !read.some((part) => part.name === name))
      .map((name) => ({name, leftOut: 'pre writes it to a place that is excluded', remedy: 'change its path in pre'}))
    return [...read, ...excluded, ...leftOut]
  }
}

/** Returns what is not in a backup, also because it was added to the autopilot file since. */
export function notIn({parts = []}: ServiceBackup, {domain, name, paths}: ServiceSettings): readonly BackupPart[] {
  const leftOut = parts.filter((part) => part.leftOut !== undefined)
  const read = parts.filter((part) => part.leftOut === undefined)
  // The paths of a virtual machine of libvirt only say where its disks may be.
  const added = read.length === 0 || domain !== undefined ? [] : paths
  return [
    ...leftOut,
    ...added
      .filter((file) => !parts.some((part) => isWithin(file, part.name)))
      .map((file) => ({
        ...{name: file, leftOut: 'it was added after the last backup'},
        remedy: `homelab autopilot backup run ${name}`,
      })),
  ]
}

/** Returns a sentence about a part that is not in a backup. */
export function leftOutText({leftOut, name, remedy}: BackupPart): string {
  return `${name} is not in the backup: ${leftOut}${remedy === undefined ? '' : `. To include it: ${remedy}`}`
}

/**
 * Backups smaller than this share of the usual size are suspicious: if the disk with the files is not mounted, the backup is
 * valid but empty.
 */
const LEAST_SHARE_OF_SUM = 0.5
const COMPARED = 5

/** Returns the usual size if a new backup is much smaller than the last one and than the median of the last ones; otherwise undefined. */
export function usualSizeIfShrunk(sizeBytes: number, earlier: readonly ServiceBackup[]): number | undefined {
  const sizes = [...earlier]
    .sort((a, b) => b.time - a.time)
    .slice(0, COMPARED)
    .map((backup) => backup.sizeBytes)
    .filter((size) => size > 0)
  const median = [...sizes].sort((a, b) => a - b)[Math.floor(sizes.length / 2)]
  // The last backup may already be smaller than the median, because the user has accepted that.
  const usual = Math.min(sizes[0] ?? 0, median ?? 0)
  return sizeBytes < usual * LEAST_SHARE_OF_SUM ? usual : undefined
}
