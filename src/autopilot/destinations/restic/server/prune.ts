import fs from 'node:fs'
import path from 'node:path'
import {err, ok, safeTry, type Result} from 'neverthrow'
import {fail, type Failure} from '../../../../domain/failure.js'
import {shellWord} from '../../../../domain/text/shell-words.js'
import type {Clock} from '../../../../domain/time/clock.js'
import type {Async} from '../../../core/drivers/payload.js'
import type {Programs} from '../../../core/programs/program.js'
import {processIdentity, isAlive} from '../../../../config/process/identity.js'
import {LOCKED} from '../messages.js'
import {readSnapshots, repackLimit} from '../repository.js'
import {Restic} from '../restic.js'
import {inFolder, listArrivals, snapshotArrivals, type Arrival} from './arrivals.js'
import {expiredSnapshots, type ArrivalRules, type ArrivedSnapshot} from './retention.js'
import {forgerySigns} from './signs.js'
import {createUndoFolder, keepLinks, removeUndoFolder, restoreLinks, undoFolders} from './undo.js'

/**
 * The restic arguments for checking all data in a repository. The check can take hours, so it runs without a lock to
 * let backups continue.
 */
const CHECK = ['check', '--read-data', '--no-lock']

export interface PruneContext {
  readonly folder: string
  readonly password: string
  readonly programs: Programs
  readonly clock: Clock
  readonly pid: number
}

export interface PrunePlan {
  /** The snapshots, in the order in which they were uploaded. */
  readonly snapshots: readonly ArrivedSnapshot[]
  readonly expired: ReadonlySet<ArrivedSnapshot>
  /** The evidence that an intruder has forged snapshots, if any. */
  readonly signs: readonly string[]
  /**
   * Prunes the repository. Fails with `check-failed` if the repository is damaged or has forged data, and with `locked`
   * if it is in use. A failed prune deletes nothing.
   */
  apply(onPhase: (text: string) => void): Async<{readonly freedBytes: number}>
}

/**
 * Plans to prune an append-only repository directly on its server, without changing anything. Retention uses the upload
 * times of the snapshots, which clients cannot forge. Fails with `authentication` for a wrong password, and with
 * `refused` if the folder cannot be read. Also returns the failures of `Restic.run`.
 */
export function planPrune(context: PruneContext, rules: ArrivalRules): Async<PrunePlan> {
  const {clock, folder, password, programs} = context
  return safeTry(async function* () {
    // Tell restic to try the repository's oldest key first. restic tries at most 20 keys, so an intruder could
    // otherwise hide the real key by adding many others.
    const [oldestKey] = yield* listArrivals(folder, ['keys'])
    const restic = new Restic({
      login: {RESTIC_REPOSITORY: folder, RESTIC_PASSWORD: password, RESTIC_KEY_HINT: oldestKey?.name ?? ''},
      programs,
      clock,
      isImmutable: false,
      canLock: async () => true,
      explain: (failed) => explain(failed, folder),
    })
    const records = yield* readSnapshots(restic, ['--no-cache'])
    const arrivals = yield* snapshotArrivals(folder)
    const snapshots = records
      .map((record) => ({...record, arrivedAt: arrivals.get(record.id) ?? clock.now()}))
      .sort((a, b) => a.arrivedAt - b.arrivedAt)
    const expired = expiredSnapshots(snapshots, rules, clock.now())
    return ok<PrunePlan>({
      snapshots,
      expired: new Set(expired),
      signs: forgerySigns(snapshots),
      apply: (onPhase) => prune(context, restic, expired, onPhase),
    })
  })
}

/** Returns the advice to show when a repository has signs of a break-in. */
export function quarantineHint(folder: string): string {
  return `If there was a break-in, first quarantine the files uploaded after it: homelab autopilot repository quarantine ${shellWord(folder)} --after WHEN`
}

function explain(failed: Failure, folder: string): Failure {
  if (failed.message.includes('wrong password'))
    return {
      ...failed,
      kind: 'authentication',
      hint: 'Set RESTIC_PASSWORD_FILE to a file that contains the repository password from the recovery kit',
    }
  if (!LOCKED.test(failed.message)) return failed
  return {...failed, kind: 'locked', hint: `Try again when no backup is running. ${quarantineHint(folder)}`}
}

function prune(
  {folder, pid}: PruneContext,
  restic: Restic,
  expired: readonly ArrivedSnapshot[],
  onPhase: (text: string) => void,
): Async<{readonly freedBytes: number}> {
  const change = <T>(work: () => T): Result<T, Failure> => inFolder('prune', folder, work)
  const verify = (): Async<unknown> => restic.run(CHECK).mapErr((failed) => checkFailure(failed, folder))
  const replace = (undo: string): Async<{readonly freedBytes: number}> =>
    safeTry(async function* () {
      yield* requireOwner(folder, undo)
      yield* undoInterrupted(folder, undo)
      onPhase('check all data')
      yield* verify()
      const before = yield* listArrivals(folder, ['data', 'index', 'snapshots'])
      yield* change(() => {
        keepLinks(folder, undo, before)
        // Delete the snapshot files directly, which is all that `restic forget` would do. That command is avoided
        // because an intruder could add so many snapshots that their IDs would not fit on its command line.
        for (const {id} of expired) fs.rmSync(path.join(folder, 'snapshots', id), {force: true})
      })
      onPhase('delete unused data')
      yield* restic.run(['prune', '--no-cache', ...repackLimit(folder)], {isUrgent: true})
      const after = yield* listArrivals(folder, ['data', 'index', 'snapshots'])
      onPhase('check the repository after pruning')
      yield* verify()
      yield* change(() => markVerified(folder, after))
      return ok({freedBytes: Math.max(0, totalBytes(before) - totalBytes(after))})
    })
  return safeTry(async function* () {
    // Each prune creates an undo folder, which also acts as a lock. Create ours before looking for others, so that two
    // prunes that start together see each other.
    const undo = yield* change(() => createUndoFolder(folder, processIdentity(pid)))
    const result = await replace(undo)
    if (result.isErr()) yield* change(() => restoreLinks(folder, undo))
    yield* change(() => removeUndoFolder(undo))
    return result.isOk() ? ok(result.value) : err(result.error)
  })
}

function undoInterrupted(folder: string, own: string): Result<void, Failure> {
  const others = inFolder('read', folder, () => undoFolders(folder).filter((undo) => undo.path !== own))
  return others.andThen((found) => {
    if (found.some(({owner}) => isAlive(owner))) return fail('locked', `another prune is running in ${folder}`)
    return inFolder('prune', folder, () => {
      for (const undo of found) {
        restoreLinks(folder, undo.path)
        removeUndoFolder(undo.path)
      }
    })
  })
}

/**
 * Fails unless the current user owns the restic repository. If another user pruned it, restic would create files that
 * the backup server cannot read.
 */
function requireOwner(folder: string, created: string): Result<void, Failure> {
  const owners = inFolder('read', folder, () =>
    [path.join(folder, 'config'), created].map((file) => fs.statSync(file).uid),
  )
  return owners.andThen(([owner, user]) =>
    owner === user
      ? ok()
      : fail('refused', `cannot prune ${folder}: the repository belongs to another user (UID ${owner})`, {
          hint: `Run the command as that user: sudo -u '#${owner}' homelab …`,
        }),
  )
}

function checkFailure(failed: Failure, folder: string): Failure {
  // restic's error for a missing repository file looks like its error for an unreachable server. This repository is
  // local, so treat `unreachable` as damage.
  if (failed.kind !== 'task-failed' && failed.kind !== 'unreachable') return failed
  const message = `nothing was deleted, because ${folder} has damaged or forged data: ${failed.message}`
  return {kind: 'check-failed', message, hint: `For details, run: restic check --read-data. ${quarantineHint(folder)}`}
}

/**
 * Backdates a restic repository's verified data and index files. A prune rewrites old data into new files. With their
 * real dates, `repository quarantine` could mistake these files for an intruder's recent uploads. Only verified files
 * are safe to backdate.
 */
function markVerified(folder: string, files: readonly Arrival[]): void {
  const {mtime} = fs.statSync(path.join(folder, 'config'))
  for (const file of files) {
    const isLater = file.kind !== 'snapshots' && file.arrivedAt > mtime.getTime() + 1
    if (isLater && /^[\da-f]{64}$/.test(file.name)) fs.utimesSync(path.join(folder, file.path), mtime, mtime)
  }
}

function totalBytes(files: readonly Arrival[]): number {
  return files.reduce((sum, {sizeBytes}) => sum + sizeBytes, 0)
}
