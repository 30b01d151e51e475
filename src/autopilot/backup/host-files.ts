import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {err, ok, type Result} from 'neverthrow'
import {isWithin} from '../programs/compose-project.js'
import type {ServiceBackup} from '../settings/run.js'
import type {ServiceSettings} from '../settings/settings.js'
import type {PartNames} from '../settings/parts.js'
import type {FileStore} from '../settings/store.js'
import {fail, type Failure} from '../../domain/failure.js'
import {trimmedLines} from '../../domain/text/lines.js'
import type {Program, Programs} from '../programs/program.js'
import type {AutopilotState} from '../state/state.js'
import {strictly} from '../programs/strict-shell.js'
import {packingProgram} from '../programs/tar.js'
import {DATABASE} from '../services/host.js'
import {filesOf} from '../services/list.js'
import {withInnerParts, type Circumstances} from '../services/inner-parts.js'

/** Folder for temporary copies. /tmp may be in memory, and too small for them. */
export const TEMPORARY = '/var/tmp'

export interface HostFiles {
  readonly program: Program
  /** The parts of the service; absent if only their total size is known. */
  readonly parts?: PartNames
  readonly warnings: readonly string[]
  cleanUp(): Promise<void>
}

/** Returns the paths to back up for a service. Fails if some do not exist. */
export function pathsOf(service: ServiceSettings, programs: Programs): Promise<Result<readonly string[], Failure>> {
  return filesOf(service).paths(service, programs)
}

/**
 * Returns what to leave out of a backup: the local folders with backups, by all their names. If files of the service are in one of
 * them, that is only its part for this service. Fails if the backups would be stored among the files.
 */
export function backupsAmong(
  paths: readonly string[],
  folders: readonly string[],
  {name}: Pick<ServiceSettings, 'name'>,
): Result<readonly string[], Failure> {
  const holdsFiles = (folder: string): boolean => paths.some((one) => isWithin(realPath(one), realPath(folder)))
  const excluded = folders.map((folder) => (holdsFiles(folder) ? path.join(folder, name) : folder))
  const mixed = excluded.find((folder) => holdsFiles(folder))
  return mixed === undefined
    ? ok(excluded.flatMap((folder) => namesOf(folder, paths)))
    : fail('config-invalid', `cannot back up ${name}: its backups would be stored among its files, in ${mixed}`, {
        hint: 'Choose another folder for backups in the autopilot file',
      })
}

/** Returns a path without symbolic links. Its end may not exist yet. */
function realPath(name: string): string {
  return fs.existsSync(name) ? fs.realpathSync(name) : path.join(realPath(path.dirname(name)), path.basename(name))
}

/** Returns all names of a local folder: its own path, and those through symbolic links among the given paths. */
function namesOf(folder: string, paths: readonly string[]): string[] {
  const real = realPath(folder)
  const above = paths
    .filter((one) => fs.existsSync(one))
    .map((one) => [one, fs.realpathSync(one)] as const)
    .filter(([, to]) => isWithin(real, to))
  return [folder, ...above.map(([one, to]) => path.join(one, path.relative(to, real)))]
}

/** Default time limit for `pre` and `post`. */
export const COMMAND_MS = 3_600_000
const UNLOCK_MS = 600_000
/** Time limit for merging the changes made during a backup into the disk of a virtual machine. */
const THAW_MS = 2 * 3_600_000

/** Runs `pre`, reads the files of a service, and always runs `post` afterwards. In between, the files do not change if the service can be frozen. */
export async function betweenCommands<T extends {readonly warnings: readonly string[]}>(
  service: ServiceSettings,
  programs: Programs,
  read: (begun: number | undefined) => Promise<Result<T, Failure>>,
): Promise<Result<T, Failure>> {
  const {commandMs = COMMAND_MS, host, post, pre} = service
  const {freeze, placeOfCommands, thaw} = filesOf(service)
  const place = placeOfCommands?.(service)
  const run = async (key: string, line: string | undefined, using: Programs): Promise<Result<void, Failure>> => {
    if (line === undefined) return ok(undefined)
    return (await using.run({command: 'sh', args: strictly(line, place), host}))
      .map(() => undefined)
      .mapErr((failed) => ({...failed, message: `${key}: ${failed.message}`}))
  }

  const finish = async (): Promise<Result<void, Failure>> => {
    const lasting = programs.lasting()
    const thawed = await lasting.within(THAW_MS, async (limited) => thaw?.(service, limited) ?? ok())
    const posted = await lasting.within(commandMs, (limited) => run('post', post, limited))
    return thawed.isErr() ? thawed : posted
  }
  const clock = pre === undefined ? ok('') : await programs.run({command: 'date', args: ['+%s'], host})
  const begun = await programs.within(commandMs, (limited) => run('pre', pre, limited))
  const prepared = begun.isErr() ? begun : ((await freeze?.(service, programs)) ?? ok())
  let finished: Result<void, Failure>
  let done: Result<T, Failure>
  try {
    done = prepared.isErr() ? err(prepared.error) : await read(Number(clock.unwrapOr('')) || undefined)
  } finally {
    finished = await programs.finish(finish())
  }

  if (finished.isOk()) return done
  const {message} = finished.error
  return done
    .map((value) => ({...value, warnings: [...value.warnings, message]}))
    .mapErr((failed) => ({...failed, message: `${failed.message}; ${message}`}))
}

/** What the warning begins with if `post` has failed. */
export const POST_FAILED = 'post: '

/**
 * Copies SQLite databases with SQLite itself, and prints their paths. Other copies of a database in use may be damaged. Empty
 * journals are added to the copies: a restore then overwrites the present journals, which would otherwise be applied to the
 * restored database. Copies left behind by killed backups are deleted after a day. $0: folder for the copies, $1: file name
 * pattern of the databases. Further arguments: folders to search.
 */
const COPY = `find "\${0%/*}" -maxdepth 1 -user "$(id -u)" -name "homelab-*-\${0#*homelab-*-*-*-}" -mmin +1440 -exec rm -rf {} +
rm -rf "$0" && mkdir -m 700 "$0" || exit
name=$1; shift; count=0
find "$@" -type f -name "$name" | while IFS= read -r file; do
  count=$((count + 1))
  sqlite3 -cmd '.timeout 30000' "$file" ".backup '$0/$count'" || exit
  : >"$0/$count-wal" && : >"$0/$count-journal" || exit
  chmod --reference="$file" "$0/$count" "$0/$count"-* && chown --reference="$file" "$0/$count" "$0/$count"-* || exit
  printf '%s\\n' "$file"
done`

/** Returns a program that packs the files of a service. Databases are copied, and files of plugins written, before it returns. */
export async function hostFiles(
  service: ServiceSettings,
  run: string,
  programs: Programs,
  backupFolders: readonly string[] = [],
  circumstances: Circumstances = {},
): Promise<Result<HostFiles, Failure>> {
  if (filesOf(service).write !== undefined) return writtenFiles(service, run, programs)
  const found = await pathsOf(service, programs)
  if (found.isErr()) return err(found.error)
  const paths = found.value
  const excluded = backupsAmong(paths, backupFolders, service)
  if (excluded.isErr()) return err(excluded.error)
  const parts = await withInnerParts(service, paths, programs, {...circumstances, backupFolders})
  if (parts.isErr()) return err(parts.error)
  const isNode = paths.includes(DATABASE)
  const database = isNode ? path.basename(DATABASE) : service.sqlite
  return database === undefined
    ? ok({
        ...{program: packingProgram({...service, paths}, excluded.value), parts: parts.value},
        ...{warnings: [], cleanUp: async () => {}},
      })
    : filesWithDatabases({...service, paths}, [database, ...(isNode ? [DATABASE] : paths)], {
        ...{run, programs, excludedPaths: excluded.value, parts: parts.value},
      })
}

/** Packs copies of SQLite databases under the names of the originals. */
async function filesWithDatabases(
  service: ServiceSettings,
  [name, ...places]: readonly string[],
  {
    excludedPaths,
    parts,
    programs,
    run,
  }: {
    readonly excludedPaths: readonly string[]
    readonly parts: PartNames
    readonly programs: Programs
    readonly run: string
  },
): Promise<Result<HostFiles, Failure>> {
  const {host, paths} = service
  const folder = `${TEMPORARY}/homelab-${run}-${service.name}`
  const cleanUp = async (): Promise<void> => void (await programs.run({command: 'rm', args: ['-rf', folder], host}))
  const copied = await programs.run({command: 'sh', args: ['-c', COPY, folder, name ?? '', ...places], host})
  const databases = copied.map(trimmedLines)
  if (databases.isErr() || databases.value.length === 0) {
    await cleanUp()
    if (databases.isErr()) return err(databases.error)
    return fail('not-found', `cannot back up ${service.name}: no ${name} found in ${places.join(', ')}`, {
      hint: 'Check whether its disk is mounted',
    })
  }

  const copies = databases.value.map((_, index) => `${folder}/${index + 1}`)
  const withLogs = (files: readonly string[]): string[] => files.flatMap((one) => [one, `${one}-journal`, `${one}-wal`])
  const originals = [...withLogs(databases.value), ...databases.value.map((one) => `${one}-shm`)]
  const others = paths.filter((one) => !originals.includes(one))
  const packing = packingProgram({...service, paths: others, always: withLogs(copies)}, [
    ...excludedPaths,
    ...originals,
  ])
  const renames = databases.value.map((one, index) => {
    const escaped = one.replaceAll(/[\\&,]/g, String.raw`\$&`)
    return `--transform=s,^\\.${copies[index]}\\(-[a-z]*\\)*$,.${escaped}\\1,`
  })
  return ok({
    ...{warnings: [], cleanUp, program: {...packing, args: [...renames, ...packing.args]}},
    parts: {...parts, roots: [...parts.roots, ...databases.value]},
  })
}

/** Deletes temporary files of backups that were killed on this computer. */
export async function removeLeftovers(state: Pick<AutopilotState, 'activeRuns' | 'runs'>): Promise<void> {
  for (const name of fs.readdirSync(TEMPORARY)) {
    const run = /^homelab-(\d{8}-\d{6}-[0-9a-z]{4})-/.exec(name)?.[1]
    if (run === undefined || state.runs(1, run).length === 0 || state.activeRuns().has(run)) continue
    const folder = path.join(TEMPORARY, name)
    const isOurs = fs.lstatSync(folder, {throwIfNoEntry: false})?.uid === os.userInfo().uid
    // Files that a plugin has written as another user cannot be deleted, which is no reason to fail.
    if (isOurs) await fs.promises.rm(folder, {force: true, recursive: true}).catch(() => {})
  }
}

/** Makes restored files readable and deletable for this user, as their modes may forbid both. */
export async function unlockFiles(folder: string, programs: Programs): Promise<void> {
  if (!fs.existsSync(folder)) return
  const unlock = {command: 'chmod', args: ['-R', 'u+rwX', '--', folder]}
  await programs.lasting().within(UNLOCK_MS, (limited) => limited.run(unlock))
}

/** Deletes a folder, even if folders in it are read-only. */
export async function removeFolder(folder: string, programs: Programs): Promise<void> {
  await unlockFiles(folder, programs)
  fs.rmSync(folder, {force: true, recursive: true})
}

/** Creates an empty folder for files that have no place on the host, such as those of plugins. */
async function emptyFolder(run: string, service: string, programs: Programs): Promise<string> {
  const folder = `${TEMPORARY}/homelab-${run}-${service}`
  await removeFolder(folder, programs)
  fs.mkdirSync(folder, {mode: 0o700})
  return folder
}

/** Lets a service write its files into a folder, to pack them there. */
async function writtenFiles(
  service: ServiceSettings,
  run: string,
  programs: Programs,
): Promise<Result<HostFiles, Failure>> {
  const folder = await emptyFolder(run, service.name, programs)
  const cleanUp = (): Promise<void> => removeFolder(folder, programs)
  const written = await filesOf(service).write!(service, folder, programs)
  if (written.isErr()) {
    await cleanUp()
    return err(written.error)
  }

  const program = packingProgram({exclude: service.exclude, paths: ['/']}, [], folder)
  // What is directly in the folder is a part, as far as it has files.
  const parts = {roots: [], inner: fs.readdirSync(folder).map((name) => `/${name}`)}
  return ok({program, cleanUp, parts, warnings: written.value})
}

/** Restores a backup to a temporary folder, from which the service puts the files back. */
export async function restoreWritten(
  service: ServiceSettings,
  backup: ServiceBackup,
  {store, programs}: {readonly store: FileStore; readonly programs: Programs},
): Promise<Result<void, Failure>> {
  const folder = await emptyFolder(`restore-${backup.run}`, service.name, programs)
  try {
    const restored = await store.restore(service, backup, folder)
    return restored.isErr() ? restored : await filesOf(service).putBack!(service, folder, programs)
  } finally {
    await removeFolder(folder, programs)
  }
}
