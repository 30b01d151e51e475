import fs from 'node:fs'
import path from 'node:path'
import {ok, safeTry, type Result, type ResultAsync} from 'neverthrow'
import {compact} from '../../../domain/compact.js'
import {fail, type Failure} from '../../../domain/failure.js'
import {warnOnFailure} from '../../../domain/minor-failure.js'
import {homelab, prose} from '../../../domain/text/advice.js'
import {counted} from '../../../domain/text/lines.js'
import {formatSize} from '../../../domain/text/size.js'
import {monthlyReadBack} from '../../backup/catalog/read-back.js'
import {isNotTestable} from '../../backup/catalog/test-outcome.js'
import {readFileList, targetOf} from '../../backup/lookup.js'
import {PackedEntries} from '../../core/drivers/packed-entries.js'
import type {RestoreContext} from '../../core/drivers/restorer.js'
import type {RemoteHost} from '../../core/programs/remote-host.js'
import {Transfers} from '../../core/runs/transfers.js'
import type {FileEntry} from '../../core/state/catalog-records.js'
import {chooseWorkFolder, WORK_FOLDER_HINT, type WorkFolder} from '../../core/work-folder.js'
import {removeFolder, removeLeftovers, unlockFiles} from '../../platforms/files/temporary.js'
import {tryFiles} from '../../platforms/files/unpack.js'
import {compareFiles} from './compare.js'
import {testContents} from './contents.js'
import {DISK_BLOCK_BYTES} from './file-choice.js'
import {restoreStreamed} from './streamed.js'
import {chooseTestHost, hostSpace, withHostFolders} from './test-host.js'
import {inPhase, type RestoredData, type TestProof, type RunningTest} from './trial.js'
import {endUnconfirmed} from './unconfirmed.js'

/**
 * The context for restoring files in a restore test. It records no progress, because an interrupted test starts over.
 */
const UNRECORDED: RestoreContext = {isScheduled: false, progress: {}, onProgress() {}, onTask() {}}

interface TestPlan {
  readonly entries: Iterable<FileEntry>
  /** With a `shortage`, the backup is streamed. */
  readonly work: WorkFolder
}

/**
 * Restores a backup to a temporary folder, compares the files, checks the databases, and starts the containers of a
 * Docker service. A backup that does not fit is read completely, but written only in part. So is one that is tested
 * on the service's host. Fails with `check-failed` if the backup is faulty,
 * with `no-capacity`, or with the failure of the restore.
 */
export function testInFolder(trial: RunningTest): ResultAsync<TestProof, Failure> {
  const {autopilot, service} = trial
  return safeTry(async function* () {
    // A killed test may have left half of the disk in use.
    await removeLeftovers(autopilot)
    const host = yield* chooseTestHost(autopilot, service, trial.backup).mapErr((failed) => inPhase('restore', failed))
    const plan = yield* planTest(trial).mapErr((failed) => inPhase('restore', failed))
    const tested = await (host === undefined ? testLocally(trial, plan) : testOnHost(trial, plan, host))
    if (tested.isOk() || !isNotTestable(tested.error)) endUnconfirmed(autopilot, service.name)
    if (tested.isOk()) await warnOfObstacles(trial)
    return tested
  })
}

/** A test restores into a folder of its own, which proves nothing about the folders that a real restore writes to. */
async function warnOfObstacles({autopilot, service, warn}: RunningTest): Promise<void> {
  // The host may be lost, and its backup is still worth testing.
  const obstacles = (await autopilot.drivers.source(service).obstacles?.('all').unwrapOr([])) ?? []
  for (const {advice, isRootless, path: folder, reason} of obstacles) {
    const obstacle = `an in-place restore to ${folder} would ${isRootless ? 'lose owners' : 'fail'}, because ${reason}`
    warn(isRootless ? obstacle : prose`${obstacle}. ${advice}`)
  }
}

function planTest(trial: RunningTest): ResultAsync<TestPlan, Failure> {
  const {autopilot, backup, service} = trial
  return safeTry(async function* () {
    // Check the size first, because listing the files may already download the whole backup.
    const {shortage} = yield* await workFolderFor(trial, 0)
    const query = shortage === undefined ? undefined : {select: withoutChecksum}
    const entries = yield* readFileList(autopilot, service, backup, query)
    // The backup of an empty folder still lists that folder, and the link through which it was configured.
    const isEmpty = entries.every(
      (entry) => entry.type === 'directory' || (entry.type === 'symlink' && service.paths.includes(entry.path)),
    )
    if (isEmpty) return fail('check-failed', 'the restore test restored no files')

    // restic needs the memory during the restore.
    const packed = new PackedEntries()
    for (const entry of entries) packed.push(entry)
    return ok({entries: packed, work: yield* await workFolderFor(trial, entries.length)})
  })
}

/** Saves memory. A streamed test compares only names and sizes, because reading the stream verifies its contents. */
function withoutChecksum(entry: FileEntry): FileEntry {
  return entry.type === 'file' ? {path: entry.path, type: entry.type, sizeBytes: entry.sizeBytes} : entry
}

/** Fails with `no-capacity` if a scheduled test would stream more than the destination's `read_back` allows per month. */
async function workFolderFor(
  {autopilot, backup, isScheduled, service}: RunningTest,
  inodes: number,
): Promise<Result<WorkFolder, Failure>> {
  // On average, the last block of a file is half empty.
  const bytes = backup.sizeBytes + (inodes * DISK_BLOCK_BYTES) / 2
  const work = await chooseWorkFolder(autopilot, {bytes, inodes})
  if (work.shortage === undefined || !isScheduled) return ok(work)

  const {readBack} = targetOf(autopilot, service, backup).destination.backup
  if (monthlyReadBack(backup.sizeBytes, 0, readBack) >= backup.sizeBytes) return ok(work)

  const reason = `read_back is too low to stream ${formatSize(backup.sizeBytes)} on a schedule`
  return fail('no-capacity', `${reason}, and the backup does not fit: ${work.shortage}`, {
    hint: prose`To test it anyway: ${homelab`autopilot backup test ${service.name}`}`,
  })
}

function testOnHost(trial: RunningTest, {entries}: TestPlan, host: RemoteHost): ResultAsync<TestProof, Failure> {
  const {autopilot, service} = trial
  return withHostFolders(autopilot, host, ({budget, isRoot, ...folders}) => {
    const isForDatabasesOnly = !isRoot || service.type !== 'docker'
    return restoreAndCheck(trial, {
      restore: () => restoreStreamed(trial, [...entries], folders, {...budget, isForDatabasesOnly}),
      check: (lacksFiles) => testContents(trial, folders, {lacksFiles, lacksRoot: !isRoot}),
      space: `${formatSize(budget.bytes * 2)} that are free in ${hostSpace(host)}`,
    })
  })
}

async function testLocally(trial: RunningTest, plan: TestPlan): Promise<Result<TestProof, Failure>> {
  const {autopilot, run, service} = trial
  const folder = path.join(plan.work.folder, `homelab-${run}-test-${service.name}`)
  const tested = await safeTry(async function* () {
    // Other users must not be able to run restored setuid programs. A restore can change the mode of its target folder,
    // so put that folder inside a private one.
    const folders = yield* tryFiles(`create ${folder}`, async () => {
      await removeFolder(folder, autopilot.programs)
      fs.mkdirSync(folder, {mode: 0o700})
      const real = fs.realpathSync(folder)
      return {root: path.join(real, 'files'), scratch: path.join(real, 'scratch')}
    }).mapErr((failed) => inPhase('restore', failed))
    return restoreAndCheck(trial, {
      restore: () => restoreAndCompare(trial, plan, folders.root),
      check: (lacksFiles) => testContents(trial, folders, {lacksFiles}),
      space: `${formatSize(plan.work.freeBytes)} that are free in ${plan.work.folder}. ${WORK_FOLDER_HINT}`,
    })
  })
  const removed = await tryFiles(`delete ${folder}`, () => removeFolder(folder, autopilot.programs))
  warnOnFailure(removed, 'clean up after the restore test', autopilot.installation)
  return tested
}

interface TestSteps {
  readonly restore: () => ResultAsync<RestoredData, Failure>
  readonly check: (lacksFiles: boolean) => ResultAsync<TestProof, Failure>
  /** Ends the warning about too little space: the free space, its folder, and any advice. */
  readonly space: string
}

function restoreAndCheck(trial: RunningTest, steps: TestSteps): ResultAsync<TestProof, Failure> {
  const {autopilot, service, stopwatch, warn} = trial
  return safeTry(async function* () {
    const label = {name: service.name, action: 'restoring', expectedBytes: trial.backup.sizeBytes}
    const restore = () => autopilot.part(Transfers).track(label, steps.restore)
    const {files, omitted, streamed} = yield* stopwatch.measure('restore', restore)
    const checks = compact([
      counted(files, 'file'),
      streamed && `read ${formatSize(streamed.readBytes)} and wrote ${formatSize(streamed.writtenBytes)}`,
    ])
    if (omitted === 'all') {
      warn(`only the files were checked, because the databases need more than half of the ${steps.space}`)
      return ok({...streamed, checks, partial: true as const})
    }

    const tested = yield* stopwatch.measure('check', () => steps.check(omitted === 'some'))
    return ok({...tested, ...streamed, checks: [...checks, ...tested.checks]})
  })
}

function restoreAndCompare(
  trial: RunningTest,
  {entries, work}: TestPlan,
  folder: string,
): ResultAsync<RestoredData, Failure> {
  return safeTry(async function* () {
    yield* tryFiles(`create ${folder}`, () => fs.mkdirSync(folder, {mode: 0o700}))
    if (work.shortage === undefined) {
      yield* restoreAll(trial, folder)
      await unlockFiles(folder, trial.autopilot.programs)
      return ok({files: yield* compareFiles([...entries], folder)})
    }

    const budget = {bytes: work.freeBytes / 2, inodes: work.freeInodes / 2}
    const restored = yield* restoreStreamed(trial, [...entries], {root: folder}, budget)
    await unlockFiles(folder, trial.autopilot.programs)
    return ok(restored)
  })
}

function restoreAll({autopilot, backup, open, service}: RunningTest, folder: string): ResultAsync<unknown, Failure> {
  const request = {backup, open, inPlace: false, target: folder, isNamed: true, isResumed: false}
  const restored = autopilot.drivers.source(service).restore(request, UNRECORDED)
  // Drop an error hint that mentions the test folder, because that folder is about to be deleted.
  return restored.mapErr(({hint, ...failed}) =>
    hint === undefined || String(hint).includes(folder) ? failed : {...failed, hint},
  )
}
