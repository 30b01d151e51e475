import {posix} from 'node:path'
import {defined} from '../../../domain/defined.js'
import type {Receipt} from '../../catalog/records.js'
import {isWithin} from '../../programs/paths.js'
import {EXCLUDED, NOT_WRITTEN, type Component, type DumpRecord} from '../../settings/component.js'
import {hasArchiveName, hasDumpName, matcherOf} from './names.js'

const REMEDY = 'check the command in the pre hook'
/**
 * Some pre-backup hooks write a database dump only now and then, such as monthly. Their dumps count as stale at this
 * age.
 */
const MAX_AGE_SECONDS = 32 * 86_400
/**
 * A file counts as a database dump once the pre-backup hook has changed it in this many backups. A single change could
 * be a coincidence.
 */
const WRITES_TO_CONFIRM = 2

/** A database dump file that is listed in the previous backup's metadata. */
export interface KnownDump extends DumpRecord {
  readonly name: string
  readonly problem?: string | undefined
  matches(path: string): boolean
}

export interface FoundFile {
  readonly path: string
  /** The file's modification time by the host's clock, in seconds since 1970. */
  readonly modifiedAt: number
}

/** A file that may be a database dump. It has changed since the previous backup, and has been checked for damage. */
export interface CheckedDump extends FoundFile {
  readonly name: string
  /** True if the file was written after the pre-backup hook started. */
  readonly isFromHook: boolean
  readonly isLikely: boolean
  readonly format?: string | undefined
  readonly problem?: string | undefined
}

/** Returns the database dumps that the previous backup contained, longest name first. */
export function knownDumps(earlier: readonly Receipt[], roots: readonly string[]): KnownDump[] {
  const dumps = (earlier[0]?.components ?? []).flatMap((component): KnownDump[] => {
    const {name, problem} = component
    const dump = component.dump ?? (roots.includes(name) ? undefined : legacyRecord(component, earlier))
    if (dump === undefined || !roots.some((root) => isWithin(name, root))) return []
    return [{...dump, name, problem, matches: matcherOf(name)}]
  })
  return dumps.sort((a, b) => b.name.length - a.name.length)
}

/**
 * Older homelab versions did not record how regularly a database dump was written. Estimates this from the file name
 * and from earlier backups.
 */
function legacyRecord(component: Component, earlier: readonly Receipt[]): DumpRecord | undefined {
  const {database, identity, leftOut, mayBeEmpty, name, problem} = component
  const hasDumpShape = mayBeEmpty === true && identity === undefined && database === undefined
  if (!hasDumpShape || !(hasDumpName(name) || hasArchiveName(name))) return undefined
  if (leftOut === EXCLUDED) return {writes: 0, streak: 0}
  if (leftOut !== undefined) return {writes: WRITES_TO_CONFIRM, streak: 0}
  const wasWritten = (entry: Component): boolean =>
    entry.name === name && entry.leftOut === undefined && entry.problem !== NOT_WRITTEN
  const isRegular = problem === NOT_WRITTEN || earlier[1] === undefined || earlier[1].components?.some(wasWritten)
  return {writes: WRITES_TO_CONFIRM, streak: isRegular === true ? WRITES_TO_CONFIRM : 1}
}

export interface DumpScan {
  readonly known: readonly KnownDump[]
  readonly checked: readonly CheckedDump[]
  /** All files that might be database dumps, including known dumps that have not changed. */
  readonly found: readonly FoundFile[]
  readonly startedAt: number
  readonly isFirstBackup: boolean
}

/**
 * Returns the backup metadata for the database dumps that the user's pre-backup hook writes. It includes dumps that the
 * hook wrote for earlier backups but skipped this time.
 */
export function componentsOf(night: DumpScan): Component[] {
  const {checked, known} = night
  const skipped = new Set(known.filter(({name}) => !checked.some((dump) => dump.name === name)))
  const written = [...new Set(checked.map(({name}) => name))].map((name) => {
    const files = checked.filter((dump) => dump.name === name)
    const before = known.find((dump) => dump.name === name) ?? predecessorOf(files[0]!, skipped)
    if (before !== undefined) skipped.delete(before)
    return writtenDump(name, files, before, night)
  })
  return [...written, ...[...skipped].flatMap((dump) => skippedDump(dump, night) ?? [])]
}

/**
 * Finds the previous name of a database dump whose file name has changed, for example because it contains a weekday or
 * a counter. Picks the most similar name among the dumps that are no longer written.
 */
function predecessorOf({isLikely, name}: CheckedDump, skipped: ReadonlySet<KnownDump>): KnownDump | undefined {
  const isSimilar = (other: string): boolean =>
    (hasDumpName(name) && hasDumpName(other)) || (isLikely && posix.extname(name) === posix.extname(other))
  const candidates = [...skipped].filter((dump) => dump.streak > 0 && isSimilar(dump.name))
  return candidates.sort((a, b) => commonPrefixLength(b.name, name) - commonPrefixLength(a.name, name))[0]
}

function commonPrefixLength(first: string, second: string): number {
  let length = 0
  while (length < first.length && first[length] === second[length]) length++
  return length
}

function writtenDump(
  name: string,
  files: readonly CheckedDump[],
  before: KnownDump | undefined,
  night: DumpScan,
): Component {
  const writes = before?.writes ?? 0
  // `streak` counts the consecutive backups that found a new database dump. Reset it once a dump is reported as
  // missing. Otherwise, a weekly dump would cause an alert every night.
  const streak = before === undefined || before.problem === NOT_WRITTEN ? 0 : before.streak
  const isFromHook = files.some((file) => file.isFromHook)
  const isLikely = files.some((file) => file.isLikely)
  // Normally, a file counts as a database dump once the pre-backup hook has written it twice. In a service's first
  // backup, once is enough if the file looks like a dump. The second backup can then already report it missing.
  const step = night.isFirstBackup && isLikely ? WRITES_TO_CONFIRM : 1
  const counts = isFromHook
    ? {writes: Math.min(writes + step, WRITES_TO_CONFIRM), streak: Math.min(streak + step, WRITES_TO_CONFIRM)}
    : {writes, streak: streak < WRITES_TO_CONFIRM ? 0 : streak}
  const format = files.find((file) => file.format !== undefined)?.format
  const problem = isLikely || writes > 0 ? files.find((file) => file.problem !== undefined)?.problem : undefined
  // The user gets an alert if any of these paths disappears, so list only files that are probably database dumps.
  const paths = isLikely || counts.writes >= WRITES_TO_CONFIRM ? files.map(({path}) => path) : []
  return {
    name,
    mayBeEmpty: true,
    ...((name.includes('*') || paths.length === 0) && {paths}),
    dump: {
      ...counts,
      modifiedAt: Math.max(...files.map(({modifiedAt}) => modifiedAt)),
      ...defined({format: problem === undefined ? format : (format ?? before?.format)}),
    },
    ...(problem !== undefined && {problem, remedy: REMEDY}),
  }
}

/**
 * Describes a database dump that the pre-backup hook wrote in the past, but not this time. This counts as a problem if
 * the hook usually writes the dump, or if the dump is too old.
 */
function skippedDump(known: KnownDump, {found, startedAt}: DumpScan): Component | undefined {
  const {format, name, streak, writes} = known
  const [newest] = found.filter(({path}) => known.matches(path)).sort((a, b) => b.modifiedAt - a.modifiedAt)
  // A dump with a fixed name, such as `db.sql`, should always exist. A dated one, such as `db-2026-01-31.sql`, may be
  // missing simply because a script cleans up old dumps.
  const isOverdue = newest === undefined ? !name.includes('*') : startedAt - newest.modifiedAt > MAX_AGE_SECONDS
  const isCoincidence = writes < WRITES_TO_CONFIRM && (newest === undefined || isOverdue || !hasDumpName(name))
  if (writes === 0 || isCoincidence) return undefined

  const isStale = streak >= WRITES_TO_CONFIRM || isOverdue
  const problem = isStale ? NOT_WRITTEN : known.problem
  const modifiedAt = known.modifiedAt ?? newest?.modifiedAt
  return {
    name,
    mayBeEmpty: true,
    ...(newest !== undefined && newest.path !== name && {paths: [newest.path]}),
    dump: {writes, streak: streak < WRITES_TO_CONFIRM ? 0 : streak, ...defined({format, modifiedAt})},
    ...(problem !== undefined && {problem, remedy: REMEDY}),
  }
}
