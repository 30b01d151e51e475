import {err, ok, okAsync, safeTry, type ResultAsync} from 'neverthrow'
import type {Failure} from '../../../domain/failure.js'
import {warnOnFailure} from '../../../domain/minor-failure.js'
import {shellScript} from '../../../domain/shell/script.js'
import {DISPLACED_FOLDER} from '../../core/drivers/metadata.js'
import {NO_FOLLOW} from '../../core/programs/no-follow.js'
import {isWithin, outermost} from '../../core/programs/paths.js'
import {inPhase} from '../../core/programs/progress.js'
import type {Component} from '../../core/settings/component.js'
import {TORN_DATABASE} from '../../core/settings/stored-messages.js'
import {filesOf, readActivity, type Activity} from './activity.js'
import {captureDump} from './capture-server.js'
import {captureSqlite, checkIdleSqlite, reportHiddenWals} from './capture-sqlite.js'
import {withSession} from './connect.js'
import {writersOf, type Writer} from './containers.js'
import type {Database} from './engine.js'
import {foreignFiles} from './engines/mysql/server-files.js'
import {interruptionOf, whileInterrupted, type InterruptionOptions} from './interruption.js'
import {engineOf} from './list.js'
import {remedyFor, type DatabaseCapture, type StagingArea} from './outcome.js'
import copyToStage from './scripts/copy-to-stage.sh'

/**
 * Shell script that preloads a database's files into the page cache. The copy is then faster, so the database is paused
 * for less time. Unlike cat, tar does not wait for a FIFO. It needs the pipe, because it reads nothing for /dev/null.
 */
const READ_AHEAD = 'tar --sparse -cf - -- "$@" 2>/dev/null | cat >/dev/null'
const COPY = shellScript([NO_FOLLOW, copyToStage], {DISPLACED_FOLDER})

interface CaptureOptions extends InterruptionOptions {
  /** The components (paths, volumes and databases) that the previous backup contained. Absent for the first backup. */
  readonly previous: readonly Component[] | undefined
}

/**
 * Prepares each database for a backup with the best method that works. The first choice is the database's own dump or
 * copy tool. The second is to pause or stop the database, if the service allows that. As a last resort, its files are
 * read while it runs, and `watchFiles` checks that they did not change meanwhile. A failure for one database does not
 * fail the backup.
 */
export function captureDatabases(
  databases: readonly Database[],
  stage: StagingArea,
  options: CaptureOptions,
): ResultAsync<DatabaseCapture[], Failure> {
  return safeTry(async function* () {
    const activityOf = yield* readActivity(databases, stage.host)
    const outcomes: DatabaseCapture[] = []
    for (const database of databases) {
      const captured = await captureWithEngineTools(database, activityOf(database), stage, options)
      if (captured.isErr() && captured.error.kind === 'unreachable') return err(captured.error)

      outcomes.push(captured.isOk() ? captured.value : captureUnreachableServer(database, captured.error))
    }

    const inUse = outcomes.filter((outcome) => needsInterruption(outcome, activityOf(outcome.database)))
    const others = outcomes.filter((outcome) => !inUse.includes(outcome))
    const copied =
      stage.service.consistency === undefined ? [] : yield* captureDuringInterruption(inUse, others, stage, options)
    const best = outcomes.map((outcome) => copied.find(({database}) => database === outcome.database) ?? outcome)
    return reportHiddenWals(best, stage.host)
  })
}

/**
 * Records the file times and sizes of databases that are backed up as plain files. Returns a function to call after the
 * backup, which reports each database that changed meanwhile. Both functions return the failures of `Shell.run`.
 */
export function watchFiles(
  outcomes: readonly DatabaseCapture[],
  {host, service}: StagingArea,
): ResultAsync<() => ResultAsync<DatabaseCapture[], Failure>, Failure> {
  const watched = outcomes.filter(({method, problem}) => method === 'files' && problem === undefined)
  const databases = watched.map(({database}) => database)
  return readActivity(databases, host).map(
    (before) => () =>
      safeTry(async function* () {
        const after = yield* readActivity(databases, host)
        const judged: DatabaseCapture[] = []
        for (const outcome of outcomes) {
          const {database, obstacle} = outcome
          const {fingerprint} = after(database)
          const isDeletedFile = database.engine === 'sqlite' && fingerprint === ''
          if (!watched.includes(outcome) || fingerprint === before(database).fingerprint || isDeletedFile) {
            judged.push(outcome)
            continue
          }

          const problem = obstacle === undefined ? TORN_DATABASE : `${TORN_DATABASE}, and ${obstacle.message}`
          const wasIdle = database.engine === 'sqlite' && obstacle === undefined
          const writers = yield* writersOf(database.path!, host)
          const remedy = wasIdle
            ? 'The next backup will make a consistent copy of the database'
            : remedyFor(service, writers, obstacle)
          judged.push({...outcome, problem: {problem, remedy}})
        }

        return ok(judged)
      }),
  )
}

function captureWithEngineTools(
  database: Database,
  activity: Activity,
  stage: StagingArea,
  {previous}: CaptureOptions,
): ResultAsync<DatabaseCapture, Failure> {
  const {engine, path} = database
  const plain: DatabaseCapture = {database, method: 'files'}
  if (engine === 'sqlite' && path !== undefined) {
    if (!activity.isIdle) return captureSqlite(database, path, stage)

    // Skip the integrity check of an SQLite database that has not changed for a week, if the previous backup found no
    // problem with it.
    const isChecked = previous !== undefined && !previous.some(({name, problem}) => name === path && problem)
    return isChecked || activity.hasJournal ? okAsync(plain) : checkIdleSqlite(database, path, stage)
  }

  const dumper = engineOf(engine)?.dumper
  if (dumper === undefined) return okAsync(plain)

  const {host} = stage
  return (path === undefined ? okAsync([]) : writersOf(path, host)).andThen((writers) =>
    withSession(database, dumper, {host, writers}, (session) =>
      // Always report a problem if the database server is reachable but its dump fails. A failed dump can mean that the
      // database is damaged, so even a consistent copy of its files might be unusable.
      inPhase('dumping a database', () => captureDump(database, session, stage))
        .map((dumped) => ({...dumped, foreignFiles: foreignFiles(dumped, activity.names, stage.service.exclude)}))
        .orElse((failed) => ok({...plain, obstacle: failed, problem: dumpProblem(failed)})),
    ),
  )
}

/**
 * Falls back to backing up a database's files when its server cannot be reached for a dump. If the location of the
 * files is unknown, reports the failed dump as a problem.
 */
function captureUnreachableServer(database: Database, obstacle: Failure): DatabaseCapture {
  return {database, method: 'files', obstacle, ...(database.path === undefined && {problem: dumpProblem(obstacle)})}
}

function dumpProblem({hint, message}: Failure): NonNullable<DatabaseCapture['problem']> {
  return {problem: `the dump failed: ${message}`, remedy: hint ?? 'Check the server, and the free space in /var/tmp'}
}

function needsInterruption({database: {engine, path}, method, obstacle}: DatabaseCapture, {isIdle}: Activity): boolean {
  if (method !== 'files' || path === undefined) return false
  return engine === 'sqlite' ? obstacle !== undefined : !isIdle
}

/**
 * Pauses or stops these databases together, and copies their files to the staging folder while they are inactive.
 * Returns the updated result for each database.
 * @param others the databases that need no interruption
 */
function captureDuringInterruption(
  outcomes: readonly DatabaseCapture[],
  others: readonly DatabaseCapture[],
  stage: StagingArea,
  options: CaptureOptions,
): ResultAsync<DatabaseCapture[], Failure> {
  const {folder, host, service} = stage
  return safeTry(async function* () {
    const reachable: DatabaseCapture[] = []
    const writers: Writer[] = []
    for (const outcome of outcomes) {
      const own = yield* writersOf(outcome.database.path!, host)
      if (interruptionOf(service, own) !== undefined) reachable.push(outcome)

      writers.push(...own)
    }

    const interruption = interruptionOf(service, writers)
    if (interruption === undefined || reachable.length === 0) return ok([])

    // The copy of an outer path has the inner ones, or links that the application has put in their place.
    const files = outermost(reachable.flatMap(({database}) => filesOf(database)))
    yield* host.run(READ_AHEAD, {args: files})
    const copied = await whileInterrupted(interruption, host, options, (method) =>
      host.run(COPY, {args: [folder, ...files]}).map((output) => ({method, output})),
    )
    if (copied.isErr()) {
      const removed = await host.run('rm -rf -- "$@"', {args: files.map((file) => folder + file)})
      warnOnFailure(removed, `delete the incomplete copies in ${folder}`, host.programs)
      const pauseOrStop = interruption.consistency === 'pause' ? 'pause' : 'stop'
      const problem = {
        problem: `cannot ${pauseOrStop} the database server and copy its files: ${copied.error.message}`,
        remedy: 'Check the free space in /var/tmp',
      }
      return ok(reachable.map((outcome) => ({...outcome, problem})))
    }

    const existing = copied.value.output.split('\0').slice(0, -1)
    // These copies have taken the place of the earlier ones inside them, so the row counts of those no longer hold.
    const isReplaced = ({staged = []}: DatabaseCapture): boolean =>
      staged.some((file) => existing.some((outer) => isWithin(file, outer)))
    return ok(
      [...reachable, ...others.filter(isReplaced)].map(({database, problem}) => ({
        database,
        method: copied.value.method,
        staged: filesOf(database).filter((file) => existing.includes(file)),
        ...(problem && {problem}),
      })),
    )
  })
}
