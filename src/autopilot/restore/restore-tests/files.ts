import {createHash} from 'node:crypto'
import fs from 'node:fs'
import path from 'node:path'
import {setImmediate} from 'node:timers/promises'
import {ok, safeTry, type Result, type ResultAsync} from 'neverthrow'
import {fail, type Failure} from '../../../domain/failure.js'
import {warnOnFailure} from '../../../domain/minor-failure.js'
import {counted} from '../../../domain/text/lines.js'
import {formatSize} from '../../../domain/text/size.js'
import {readFileList} from '../../backup/lookup.js'
import {freeBytes, isPrivate} from '../../core/backup-folder.js'
import type {RestoreContext} from '../../core/drivers/restorer.js'
import {isWithin} from '../../core/programs/paths.js'
import {Transfers} from '../../core/runs/transfers.js'
import type {FileEntry} from '../../core/state/catalog-records.js'
import {TEMPORARY} from '../../core/work-folder.js'
import {removeFolder, unlockFiles} from '../../platforms/files/temporary.js'
import {tryFiles} from '../../platforms/files/unpack.js'
import {testContents} from './contents.js'
import {inPhase, type TestProof, type RunningTest} from './trial.js'

/**
 * The context for restoring files in a restore test. It records no progress, because an interrupted test starts over.
 */
const UNRECORDED: RestoreContext = {isScheduled: false, progress: {}, onProgress() {}, onTask() {}}

/**
 * The file types that a restore test compares. Other types, such as sockets, may be listed in a backup but are not
 * restored.
 */
const COMPARED_TYPES: ReadonlySet<string> = new Set(['directory', 'file', 'link', 'symlink'])

/** A file up to this size is read in a single call, because setting up a stream would take longer than reading it. */
const SMALL_FILE_BYTES = 2 ** 16
/** Yield to the event loop after this many files, because small files are compared synchronously. */
const FILES_PER_TURN = 200

/**
 * Restores a backup to a temporary folder, compares the files, checks the databases, and starts the containers of a
 * Docker service. Fails with `check-failed` if the backup is faulty, with `no-capacity`, or with the failure of the
 * restore.
 */
export function testInFolder(trial: RunningTest): ResultAsync<TestProof, Failure> {
  const {autopilot, run, service} = trial
  return safeTry(async function* () {
    const parent = yield* parentFolder(trial).mapErr((failed) => inPhase('restore', failed))
    const folder = path.join(parent, `homelab-${run}-test-${service.name}`)
    const tested = await restoreAndCheck(trial, folder)
    const removed = await tryFiles(`delete ${folder}`, () => removeFolder(folder, autopilot.programs))
    warnOnFailure(removed, 'clean up after the restore test', autopilot.installation)
    return tested
  })
}

/**
 * Chooses a folder with enough free space for a restore test. Other users must not be able to write to it, because tar
 * would follow links that they create there.
 */
function parentFolder({autopilot, backup: {sizeBytes}}: RunningTest): Result<string, Failure> {
  const {root} = autopilot.settings.backup
  const free = freeBytes(TEMPORARY) ?? 0
  if (sizeBytes * 2 <= free) return ok(TEMPORARY)
  if (root !== undefined && isPrivate(root) && sizeBytes <= (freeBytes(root) ?? 0)) return ok(root)

  const needed = `restoring ${formatSize(sizeBytes)} for a test needs twice that much space`
  return fail('no-capacity', `${TEMPORARY} has ${formatSize(free)} free, but ${needed}`, {
    hint: `Free some space in ${TEMPORARY}. Restore tests fall back to the backup folder only if it is local, has enough space, and is not writable by other users`,
  })
}

function restoreAndCheck(trial: RunningTest, folder: string): ResultAsync<TestProof, Failure> {
  const {autopilot, service, stopwatch} = trial
  return safeTry(async function* () {
    // Other users must not be able to run restored setuid programs. A restore can change the mode of its target folder,
    // so put that folder inside a private one.
    const folders = yield* tryFiles(`create ${folder}`, async () => {
      await removeFolder(folder, autopilot.programs)
      fs.mkdirSync(folder, {mode: 0o700})
      const real = fs.realpathSync(folder)
      return {root: path.join(real, 'files'), scratch: path.join(real, 'scratch')}
    }).mapErr((failed) => inPhase('restore', failed))
    const label = {name: service.name, action: 'restoring', expectedBytes: trial.backup.sizeBytes}
    const restore = () => autopilot.part(Transfers).track(label, () => restoreAndCompare(trial, folders.root))
    const files = counted(yield* stopwatch.measure('restore', restore), 'file')
    const tested = yield* stopwatch.measure('check', () => testContents(trial, folders))
    return ok({...tested, checks: [files, ...tested.checks]})
  })
}

function restoreAndCompare(
  {autopilot, backup, open, service}: RunningTest,
  folder: string,
): ResultAsync<number, Failure> {
  const {drivers, programs} = autopilot
  return safeTry(async function* () {
    yield* tryFiles(`create ${folder}`, () => fs.mkdirSync(folder, {mode: 0o700}))
    const request = {backup, open, inPlace: false, target: folder, isNamed: true, isResumed: false}
    yield* (
      drivers
        .source(service)
        .restore(request, UNRECORDED)
        // Drop an error hint that mentions the test folder, because that folder is about to be deleted.
        .mapErr(({hint, ...failed}) =>
          hint === undefined || String(hint).includes(folder) ? failed : {...failed, hint},
        )
    )
    // Make the restored files readable for a non-root user. Root needs no change, and the original modes are safer:
    // some containers refuse to start without them.
    const isRoot = fs.statSync(path.dirname(folder)).uid === 0
    if (!isRoot) await unlockFiles(folder, programs)

    const entries = yield* readFileList(autopilot, service, backup)
    // The backup of an empty folder still lists that folder, and the link through which it was configured.
    const isEmpty = entries.every(
      (entry) => entry.type === 'directory' || (entry.type === 'symlink' && service.paths.includes(entry.path)),
    )
    return isEmpty ? fail('check-failed', 'the restore test restored no files') : compareFiles(entries, folder)
  })
}

/**
 * Compares restored files with the file list of their backup: by checksum if the list has one, otherwise by size. Returns the
 * number of regular files. Fails with `check-failed` at the first difference.
 */
function compareFiles(entries: readonly FileEntry[], folder: string): ResultAsync<number, Failure> {
  // If the backed-up paths overlap, the archive contains some files twice. Compare only the later entry, because it
  // overwrites the earlier one.
  const latest = new Map([...COMPARED_TYPES].map((type) => [type, new Map<string, FileEntry>()]))
  for (const entry of entries) {
    // Skip files whose names are not valid UTF-8. They are listed with replacement characters, so they cannot be found
    // on disk.
    if (!entry.path.includes('\uFFFD')) latest.get(entry.type)?.set(entry.path, entry)
  }

  return safeTry(async function* () {
    let count = 0
    for (const entry of entries) {
      if (latest.get(entry.type)?.get(entry.path) !== entry) continue
      if (++count % FILES_PER_TURN === 0) await setImmediate()

      const missingOrDifferent = yield* tryFiles(`read ${entry.path}`, () => differenceOf(entry, folder))
      if (missingOrDifferent !== undefined) {
        return fail('check-failed', `${entry.path} is ${missingOrDifferent} in the restored files`)
      }
    }

    return ok(latest.get('file')?.size ?? 0)
  })
}

async function differenceOf(entry: FileEntry, folder: string): Promise<'different' | 'missing' | undefined> {
  // Normalize the path first, so that `..` in a file name cannot point outside the test folder.
  const file = path.resolve(folder, `.${path.resolve('/', entry.path)}`)
  const stats = fs.lstatSync(file, {throwIfNoEntry: false})
  if (stats === undefined) return 'missing'
  // A restored symbolic link may point outside the test folder. A file that is found that way does not count as
  // restored.
  if (file !== folder && !isWithin(fs.realpathSync.native(path.dirname(file)), folder)) return 'missing'
  if (entry.type !== 'file') return undefined
  if (!stats.isFile() || stats.size !== (entry.sizeBytes ?? stats.size)) return 'different'
  if (entry.sha256 === undefined) return undefined

  const hash = createHash('sha256')
  if (stats.size <= SMALL_FILE_BYTES) hash.update(fs.readFileSync(file))
  else for await (const piece of fs.createReadStream(file)) hash.update(piece as Buffer)
  return hash.digest('hex') === entry.sha256 ? undefined : 'different'
}
