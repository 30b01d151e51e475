import {randomUUID} from 'node:crypto'
import {err, ok, okAsync, safeTry, type ResultAsync} from 'neverthrow'
import {fail, failure, type Failure} from '../../../domain/failure.js'
import {ignoreFailure, warnOnFailure} from '../../../domain/minor-failure.js'
import {shellWord} from '../../../domain/text/shell-words.js'
import {shortBackupId, UNSIGNED} from '../../backup/catalog/selection.js'
import type {
  RestoreContext,
  RestoreResult,
  RestoreFailure,
  RestorePlan,
  RestoreRequest,
} from '../../core/drivers/restorer.js'
import {TEMPORARY_GUEST} from '../../core/programs/plugin.js'
import {tarOf} from '../files/unpack.js'
import {FEATURES, type PluginHost} from './host.js'
import {shortHash} from './sandbox.js'
import {importGuest} from './transfer.js'

// To avoid overwriting an existing guest, a restore imports the backup under a temporary name, verifies it, and then
// renames it. Each attempt uses a new name, so a half-finished import is never reused.

/**
 * Matches valid names for a restored guest. The plugin may use the name in paths and command arguments, so it must be
 * safe in both.
 */
const NEW_NAME = /^[A-Za-z0-9][\w.-]{0,62}$/

/** Identifies a service's guest on a hypervisor that is controlled through a plugin. */
interface PluginGuest {
  readonly host: PluginHost
  readonly guest: string
  readonly service: string
}

/**
 * Validates the restore of a plugin's guest, and returns the plan. Fails with `already-exists`, `not-supported`,
 * `refused` or `usage`.
 */
export function planPluginRestore(subject: PluginGuest, request: RestoreRequest): ResultAsync<RestorePlan, Failure> {
  const {guest, host, service} = subject
  const {as, backup, inPlace, isNamed, isResumed} = request
  return safeTry(async function* () {
    if (as !== undefined && !NEW_NAME.test(as)) {
      return fail('usage', `invalid name for --as: ${JSON.stringify(as)}`, {
        hint: 'Use up to 63 letters, digits, dots, dashes and underscores, and begin with a letter or digit',
      })
    }

    // If a backup is unsigned or was made elsewhere, restore it only if the user selected it with --backup. It could be
    // forged, and a forged guest configuration could give the guest access to its host.
    if (!isNamed && (backup.from !== undefined || backup.isUnauthenticated)) {
      const reason =
        backup.from === undefined
          ? `${backup.id} ${UNSIGNED}`
          : `the only backups found for ${service} may be of a different guest. Their origin is ${backup.from}`
      return fail('refused', reason, {
        hint: `To restore it anyway, add --backup ${shellWord(shortBackupId(backup.id))}`,
      })
    }

    yield* host.require(FEATURES.restore, 'restore guests')
    const guests = yield* host.guests()
    const name = nameFor(guest, request, guests)
    const replaces = inPlace && guests.includes(guest)
    if (!inPlace && !isResumed && guests.includes(name)) return err(nameTaken(name))

    const preview = {service, backup: backup.id, guest: name, inPlace: replaces}
    const id = shortBackupId(backup.id)
    if (!replaces) return ok({preview, text: `would restore ${id} as the new guest ${name}`, warnings: []})

    const isStopped = (yield* host.state(guest)) === 'stopped'
    yield* host.require(isStopped ? ['components'] : ['components', ...FEATURES.power], `replace ${guest}`)
    const text = `would restore ${id} as a new guest that then replaces ${guest}; the current disks and snapshots would be lost`
    return ok({preview, text, warnings: [], confirmation: {question: `Overwrite ${guest}?`, name: guest}})
  })
}

/** Restores a guest, or completes an interrupted restore. Fails with a `RestoreFailure`. */
export function restoreGuest(
  subject: PluginGuest,
  request: RestoreRequest,
  context: RestoreContext,
): ResultAsync<RestoreResult, Failure> {
  const {guest, host} = subject
  const {before, restored, staged} = context.progress
  const {inPlace} = request
  return safeTry(async function* () {
    if (restored !== undefined && staged !== undefined) {
      return finish(subject, request, {staged, restored, wasRunning: before?.wasRunning === true})
    }

    const guests = yield* host.guests()
    const name = nameFor(guest, request, guests)
    if (!inPlace && guests.includes(name)) return err(nameTaken(name))

    const isMovedAside = guests.includes(replacedName(guest, staged ?? '')) || !guests.includes(guest)
    const isPartial = before !== undefined && (before.isPartial === true || isMovedAside)
    let wasRunning = before?.wasRunning === true
    if (inPlace && !isPartial && request.isResumed && context.isScheduled) {
      return err(await abandon(subject, wasRunning))
    }

    // The backup is first imported as a temporary guest. A resumed restore reuses that guest if it still exists, and
    // otherwise imports the backup again.
    const isStaged = staged !== undefined && guests.includes(staged) && staged.startsWith(stagedPrefix(name))
    const imported = isStaged
      ? staged
      : yield* stage(subject, request, name, guests).mapErr((failed) => ({...failed, isPartial}))
    context.onProgress({staged: imported})

    if (inPlace && guests.includes(guest)) {
      const stopped = await host.state(guest).andThen((state) => {
        wasRunning ||= state !== 'stopped'
        context.onProgress({before: {tasks: [], wasRunning, isPartial}})
        // The hypervisor would finish the stop anyway, and leave the guest off.
        return host.uninterrupted((lasting) => lasting.power(guest, 'stop'))
      })
      if (stopped.isErr()) {
        const deleted = await host.uninterrupted((lasting) => lasting.delete(imported))
        warnOnFailure(deleted, `delete the imported guest ${imported}`, host.programs)
        return err<never, RestoreFailure>({...stopped.error, isPartial})
      }
    }

    yield* swap(subject, imported, name, inPlace && guests.includes(guest))
    const result = resultOf(subject, request, name, wasRunning)
    context.onProgress({restored: result})
    return finish(subject, request, {staged: imported, restored: result, wasRunning})
  })
}

/** Starts the restored guest if the original was running. The original is deleted only after this start succeeds. */
function finish(
  subject: PluginGuest,
  request: RestoreRequest,
  {
    restored,
    staged,
    wasRunning,
  }: {readonly staged: string; readonly restored: RestoreResult; readonly wasRunning: boolean},
): ResultAsync<RestoreResult, Failure> {
  const {guest, host} = subject
  const started = wasRunning ? host.power(guest, 'start') : okAsync()
  return started
    .mapErr((failed) => unfinished(failed, guest, staged))
    .andThen(() => dropReplaced(subject, request, staged, restored))
}

/**
 * Returns the name to give the restored guest. By default, it gets the original name if that name is free or the
 * restore is in place.
 */
function nameFor(guest: string, {as, inPlace}: RestoreRequest, guests: readonly string[]): string {
  return as ?? (inPlace || !guests.includes(guest) ? guest : `${guest}-restored`)
}

function stagedPrefix(name: string): string {
  return `${TEMPORARY_GUEST.restore}${shortHash(name)}-`
}

function replacedName(guest: string, staged: string): string {
  return `${guest}-old-${staged.slice(-8)}`
}

function nameTaken(name: string): RestoreFailure {
  return failure('already-exists', `a guest named ${name} already exists`, {hint: 'Choose another name with --as NAME'})
}

/** Imports the backup, and returns the temporary name of the verified guest. */
function stage(
  {guest, host}: PluginGuest,
  {backup, open}: RestoreRequest,
  name: string,
  guests: readonly string[],
): ResultAsync<string, Failure> {
  const prefix = stagedPrefix(name)
  return safeTry(async function* () {
    const stream = yield* tarOf(yield* open(), backup.id)
    for (const leftover of guests.filter((other) => other.startsWith(prefix))) yield* host.delete(leftover)

    const staged = prefix + shortHash(randomUUID())
    yield* importGuest(host, staged, name !== guest, stream)
    return ok(staged)
  })
}

/**
 * Swaps an imported guest into place: renames the stopped original guest, and then gives its name to the imported one.
 */
function swap({guest, host}: PluginGuest, staged: string, name: string, replaces: boolean): ResultAsync<void, Failure> {
  const swapped = host.uninterrupted((lasting) =>
    safeTry(async function* () {
      if (replaces) yield* lasting.rename(guest, replacedName(guest, staged))
      else if ((yield* lasting.guests()).includes(name)) return err(nameTaken(name))
      return lasting.rename(staged, name)
    }),
  )
  return swapped.mapErr((failed) => (replaces ? unfinished(failed, guest, staged) : failed))
}

function unfinished(failed: RestoreFailure, guest: string, staged: string): RestoreFailure {
  const hint = `The previous guest still exists, named either ${guest} or ${replacedName(guest, staged)}. To continue, run the same command again`
  return {...failed, hint, isPartial: true}
}

/**
 * Cleans up after a restore that was interrupted before it replaced the original guest, and returns the failure to
 * report.
 */
async function abandon({guest, host}: PluginGuest, start: boolean): Promise<RestoreFailure> {
  const leftovers = (await host.guests().unwrapOr([])).filter((name) => name.startsWith(stagedPrefix(guest)))
  for (const leftover of leftovers) {
    warnOnFailure(await host.delete(leftover), `delete the imported guest ${leftover}`, host.programs)
  }

  // A guest that is still shutting down counts as running, and would not be started.
  if (start) ignoreFailure(await host.power(guest, 'stop'), 'the guest then keeps running')

  const started = start ? await host.power(guest, 'start') : ok()
  const message = started.isOk()
    ? `the restore was interrupted before it replaced ${guest}, which is unchanged`
    : `the restore was interrupted before it replaced ${guest}, which could not be started again: ${started.error.message}`
  return {
    ...failure('refused', message),
    isPartial: false,
  }
}

function resultOf(
  {guest, service}: PluginGuest,
  {backup}: RestoreRequest,
  name: string,
  isRunning: boolean,
): RestoreResult {
  const state = [isRunning ? 'running' : 'stopped', ...(name === guest ? [] : ['without a network'])].join(', ')
  const details = {service, backup: backup.id, time: new Date(backup.time).toISOString(), guest: name}
  return {...details, summary: `${name} restored from ${shortBackupId(backup.id)}, ${state}`}
}

/**
 * Deletes the old guest after an in-place restore. It is kept if it has a disk or other component that the backup
 * lacks. Never fails.
 */
function dropReplaced(
  {guest, host}: PluginGuest,
  {backup, inPlace}: RestoreRequest,
  staged: string,
  restored: RestoreResult,
): ResultAsync<RestoreResult, Failure> {
  const replaced = replacedName(guest, staged)
  const saved = new Set(backup.components?.filter(({leftOut}) => leftOut === undefined).map(({name}) => name))
  const kept = (reason: string): RestoreResult => ({
    ...restored,
    warnings: [`the previous guest is kept as ${replaced}, because ${reason}`],
  })
  return safeTry(async function* () {
    if (!inPlace || !(yield* host.guests()).includes(replaced)) return ok(restored)

    const unsaved = (yield* host.components(replaced)).filter(({name}) => !saved.has(name)).map(({name}) => name)
    if (unsaved.length > 0) return ok(kept(`the backup does not contain ${unsaved.join(', ')}`))
    return host.delete(replaced).map(() => restored)
  }).orElse(({message}) => ok(kept(`the plugin could not delete it: ${message}`)))
}
