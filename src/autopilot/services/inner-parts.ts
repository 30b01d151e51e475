import path from 'node:path'
import {ok, type Result} from 'neverthrow'
import {isWithin} from '../programs/compose-project.js'
import type {Programs} from '../programs/program.js'
import type {PartNames} from '../settings/parts.js'
import type {ServiceBackup} from '../settings/run.js'
import type {ServiceSettings} from '../settings/settings.js'
import {missingDisks, mountedDisks} from '../state/backup-folder.js'
import {fail, type Failure} from '../../domain/failure.js'
import {trimmedLines} from '../../domain/text/lines.js'
import {shellWord} from '../../domain/text/shell-words.js'
import {partsBesideBackups, partsElsewhere} from './elsewhere.js'

/** What is known before the files of a service are read. */
export interface Circumstances {
  /** The last verified backups, newest first. */
  readonly earlier?: readonly ServiceBackup[] | undefined
  /** Folders of this computer with backups and copies. */
  readonly backupFolders?: readonly string[] | undefined
  /** Time of the host in seconds when `pre` began; absent without `pre`. */
  readonly begun?: number | undefined
  /** The other services in the autopilot file. */
  readonly others?: readonly ServiceSettings[] | undefined
}

/** Clocks of file servers may be behind by this number of seconds. */
const TOLERANCE = 60
const UNWRITTEN = 'pre has not written it this time, so there is only the old one'
const WORDS = /[\s'"`;|&<>()=]+/
/** Prints those of some files that are scripts. $0: folder, or a file in it, in which `pre` runs */
const SCRIPTS = `cd "$0" 2>/dev/null || cd "\${0%/*}"; for file; do
case $file in '~/'*) file=$HOME/\${file#'~/'} ;; esac
[ -f "$file" ] && case $file in *.sh) ;; *) head -c 2 -- "$file" | grep -q '^#!' ;; esac && head -c 65536 -- "$file"
done 2>/dev/null; true`
/** The size of dumps with nothing in them, by the ends of their names. A compressed one still has a few bytes. */
const HOLLOW = {'sql|dump|archive': 0, 'bz2|lz4|zst': 15, 't?gz': 20, xz: 32}
const FIND_HOLLOW = Object.entries(HOLLOW).flatMap(([ends, bytes]) => [
  ...['-o', '-size', `-${bytes + 1}c`, '-regex', `.*\\.(${ends})`],
])
/** What commands name besides is often in use, and written at any time, e.g. the database that `sqlite3` copies. */
const DUMP = new RegExp(`\\.(?:${Object.keys(HOLLOW).join('|')}|bak|tar|zip)$`)

/** Variables and commands in a word of a shell. */
const FILLED_IN = /\$\([^()\n]*\)|`[^`\n]*`|\$\{[^}\n]*\}|\$\w+/g
/** Dates with or without a time, and seconds since 1970. */
const DATE = /(?:20\d\d[_.-]?\d\d[_.-]?\d\d|\d\d[_.-]\d\d[_.-]20\d\d)(?:[_.T-]?\d\d)?(?:[_.:-]?\d\d){0,2}|\d{10}/g
/** Names that are surely those of dumps. `$name.gz` could also be a log that was just rotated. */
const DISTINCT = /^[^*]*$|^[^.]*[a-z]|\.(?:archive|dump|sql)\b/i

/** Volumes of Docker. New ones may be empty for long, e.g. those for caches. */
const VOLUME = /\/volumes\/[^/]+\/_data$/

/**
 * Finds what can be missing inside of a folder while the rest is there: mounted disks, and dumps of databases that `pre` writes.
 * Each is a part, and compared with its last state. Fails if `pre` has not written a dump that it wrote for the last two backups:
 * it would be that of yesterday.
 */
export async function withInnerParts(
  service: ServiceSettings,
  paths: readonly string[],
  programs: Programs,
  {backupFolders = [], begun, earlier = [], others = []}: Circumstances,
): Promise<Result<PartNames, Failure>> {
  const isInside = (file: string): boolean => !paths.includes(file) && paths.some((one) => isWithin(file, one))
  const [last = [], former = []] = earlier.map(({parts = []}) =>
    parts.flatMap(({files = 0, name}) => (files > 0 && isInside(name) ? name : [])),
  )
  const {compose, host, name, pre = ''} = service
  const disks = await disksOf(host, paths, programs)
  const print = async (command: string, args: readonly string[]): Promise<string> =>
    (await programs.run({command, args, host})).unwrapOr('')
  const words = pre.split(WORDS)
  const scripts = begun === undefined ? '' : await print('sh', ['-c', SCRIPTS, compose ?? '.', ...words])
  const commands = `${pre}\n${scripts}`
  const names = dumpNames(commands)
  const since = async (seconds: number) =>
    begun === undefined ? [] : writtenSince(begun - seconds, {host, names, paths, programs})
  const written = await since(TOLERANCE)
  const dumps = dumpParts(written ?? [], commands, paths)
  // What is a little older than a new dump is that of the backup before.
  const fresh = dumps.size > 1 ? dumpParts((await since(0)) ?? [], commands, paths) : dumps
  for (const [file, part] of dumps) if (!fresh.has(file) && [...fresh.values()].includes(part)) dumps.delete(file)
  const isOld = (file: string): boolean =>
    names.has(path.basename(file)) && written !== undefined && ![...dumps].flat().includes(file)
  // Some dumps are not written every time.
  const [unwritten = [], before = []] = earlier.map(({parts = []}) =>
    parts.flatMap((part) => (part.leftOut === UNWRITTEN ? part.name : [])),
  )
  const isDaily = (file: string): boolean => former.includes(file) && ![...unwritten, ...before].includes(file)
  // A dump may have another name since pre was changed.
  // A dump that was not written stays missing, unless newer ones are in another folder, e.g. that of the next month.
  const hasMoved = (file: string): boolean =>
    path.basename(file).includes('*') && [...dumps.values()].some((part) => path.basename(part) === path.basename(file))
  const wanted = [...new Set([...last, ...unwritten.filter((file) => !hasMoved(file))])].filter(
    (file) => !DUMP.test(file) || names.has(path.basename(file)),
  )
  const old = wanted.filter((file) => isOld(file))
  // Scripts that date their dumps often add others on some days.
  const stale = old.find((file) => isDaily(file) && (!file.includes('*') || dumps.size === 0))
  if (stale !== undefined) {
    return fail('check-failed', `${stale} is old: pre has not written it, as it did for earlier backups of ${name}`, {
      hint: `Check the command in pre. If that is as it should be: homelab autopilot backup run ${name} --accept-changes`,
    })
  }

  const hollow = dumps.size
    ? await print('find', [...dumps.keys(), '-regextype', 'posix-extended', '(', ...FIND_HOLLOW.slice(1), ')'])
    : ''
  const known = earlier[0]?.parts?.flatMap(({name: one, sizeBytes = 0}) => (sizeBytes > 0 ? one : [])) ?? []
  const real = trimmedLines(await print('readlink', ['-f', '--', ...paths]))
  const isUnused = (one: string): boolean => VOLUME.test(one) && !known.includes(one)
  return ok({
    dumps,
    hollow: trimmedLines(hollow).map((file) => dumps.get(file) ?? file),
    links: new Map(paths.flatMap((one, index) => (real[index] === one ? [] : [[one, real[index] ?? one] as const]))),
    // An old dump with a date in its name is just one of the files.
    roots: [...new Set([...paths.filter((one) => !isUnused(one)), ...wanted.filter((one) => !one.includes('*'))])],
    inner: [...disks.mounted.filter(isInside), ...paths.filter((one) => isUnused(one))],
    leftOut: [
      ...disks.missing.map((disk) => ({
        ...{name: disk, leftOut: 'no disk is mounted there, although /etc/fstab has one'},
        remedy: `mount ${shellWord(disk)}`,
      })),
      ...old.map((file) => ({
        ...{name: file, leftOut: UNWRITTEN},
        remedy: `check the command in pre, or use --accept-changes once if that is right`,
      })),
      ...(host === undefined ? partsBesideBackups(real, backupFolders, [service, ...others]) : []),
      ...(await partsElsewhere(service, paths, real, programs, {begun, others, words, former: known})),
    ],
  })
}

/** Returns the names of the dumps in shell commands, with `*` for what is filled in, e.g. `app-*.sql` for `app-$(date +%F).sql`. */
function dumpNames(commands: string): ReadonlySet<string> {
  // Patterns of the shell name files that are there already, e.g. old ones to delete.
  const plain = commands.replaceAll('*', '?')
  const words = [plain, plain.replaceAll(/["']/g, '').replaceAll(FILLED_IN, '*')].flatMap((text) => text.split(WORDS))
  const names = words.map((word) => path.basename(word).replaceAll(/\*+/g, '*'))
  return new Set(names.filter((name) => DUMP.test(name) && /^[\w*][\w*.-]*$/.test(name) && DISTINCT.test(name)))
}

/**
 * Returns the part that each written file is. Its name stays the same from day to day, so it has `*` for folders named by dates,
 * and for what `commands` leave open. Of files that differ only in their date, the last one counts.
 */
function dumpParts(files: readonly string[], commands: string, roots: readonly string[]): Map<string, string> {
  const names = dumpNames(commands)
  const named = new Set(commands.split(WORDS).flatMap((word) => word.split('/').slice(0, -1)))
  const fits = (name: string, pattern: string): boolean =>
    new RegExp(`^${pattern.replaceAll('.', '\\.').replaceAll('*', '.*')}$`).test(name)
  // A number that the commands name is no date, e.g. the version in postgresql/16.
  const undated = (folder: string): string =>
    /^\d[\d_.-]*$/.test(folder) && !named.has(folder) ? '*' : folder.replaceAll(DATE, '*')
  const newest = new Map(files.toSorted().map((file) => [file.replaceAll(DATE, '*'), file]))
  return new Map(
    [...newest.values()].flatMap((file) => {
      const root = roots.find((one) => isWithin(file, one)) ?? file
      const name = path.basename(file)
      const pattern = names.has(name) ? name : [...names].find((one) => fits(name, one))
      if (root === file || pattern === undefined) return []
      const folders = path.dirname(path.relative(root, file)).split('/')
      return [[file, path.join(root, ...folders.map((folder) => undated(folder)), pattern)]]
    }),
  )
}

/** Returns where disks are mounted on a host, and those among, or below, some folders that should be mounted, but are not. */
export async function disksOf(
  host: ServiceSettings['host'],
  paths: readonly string[],
  programs: Programs,
): Promise<{readonly mounted: readonly string[]; readonly missing: readonly string[]}> {
  const print = async (file: string): Promise<string> =>
    (await programs.run({command: 'cat', args: [file], host})).unwrapOr('')
  const [mounts, fstab] = [await print('/proc/self/mounts'), await print('/etc/fstab')]
  const isHere = (disk: string): boolean => paths.some((one) => isWithin(disk, one) || isWithin(one, disk))
  return {mounted: mountedDisks(mounts), missing: missingDisks(fstab, mounts).filter((disk) => isHere(disk))}
}

/** Returns files with one of these names that were written after a time; undefined if the host cannot tell. */
async function writtenSince(
  time: number,
  {
    host,
    names,
    paths,
    programs,
  }: {
    readonly host: ServiceSettings['host']
    readonly names: ReadonlySet<string>
    readonly paths: readonly string[]
    readonly programs: Programs
  },
): Promise<readonly string[] | undefined> {
  const wanted = [...names].flatMap((name) => ['-o', '-name', name])
  const args = [...paths, '-type', 'f', '-newermt', `@${time}`, '(', ...wanted.slice(1), ')']
  return (await programs.run({command: 'find', args, host})).map(trimmedLines).unwrapOr(undefined)
}
