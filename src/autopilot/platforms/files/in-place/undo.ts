import {ok, okAsync, safeTry, type ResultAsync} from 'neverthrow'
import {fail, type Failure} from '../../../../domain/failure.js'
import {ignoreFailure} from '../../../../domain/minor-failure.js'
import type {Prose} from '../../../../domain/text/advice.js'
import {withCleanup} from '../../../core/drivers/payload.js'
import type {UndoableRestore} from '../../../core/drivers/restorer.js'
import {NO_FOLLOW} from '../../../core/programs/no-follow.js'
import {isWithin} from '../../../core/programs/paths.js'
import type {Chunks} from '../../../core/programs/streams.js'
import {ARCHIVE_END, encodeHeader, padding} from '../../../core/programs/tar-entries.js'
import {toBytes, toText, type ByteString} from '../../../core/programs/tar-format.js'
import {newRunId} from '../../../core/settings/run.js'
import {removeScratchContainer} from '../../databases/containers.js'
import {Shell} from '../../databases/shell.js'
import {setAttributes} from './attributes.js'
import {metadataProgram, privateFile, unpack, withHostFolder} from './contents.js'
import {markedPaths} from './exclusions.js'
import {queryScript, quote, quoteName, runScript} from './host.js'
import {Journal, treeBefore, type JournalEntry} from './journal.js'
import {countDisplaced, type RestoreEffects} from './report.js'
import {discardStaged} from './staging.js'
import {checkDatabasesClosed, stepsOf, whileStopped, type Context, type Steps} from './steps.js'
import {checkMovable, survey, type RestoreSite} from './survey.js'
import {swap} from './swap.js'
import {parentOf} from './tree.js'

const EXISTS = String.raw`exists() { if [ -e "$1" ] || [ -L "$1" ]; then printf 'yes\0'; else printf 'no\0'; fi; }`
/** Shell function that deletes the empty folders in `$2`, and then its parent `$1` if nothing is left there. */
const REMOVE_IF_EMPTY = `remove_if_empty() {
  try_enter "$1" && find "$2" -type d -empty -delete && cd -P .. && rmdir "./\${1##*/}"
}`
const NOTHING: RestoreEffects = {displaced: [], canUndo: false, databases: [], warnings: []}

/**
 * Returns the restore that `--undo` would revert. Fails with `not-found` if there is none, or if the files that it
 * replaced have been deleted.
 */
export function lastRestore(context: Context): ResultAsync<UndoableRestore, Failure> {
  const {autopilot, service} = context
  return safeTry(async function* () {
    const attempts = yield* new Journal(autopilot, service).latest()
    const [first, last] = [attempts[0], attempts.at(-1)]
    if (first === undefined || last === undefined) {
      return fail('not-found', `${service.name} has no in-place restore to undo`)
    }

    const stores = attempts.flatMap((attempt) => attempt.stores)
    const found = yield* existing(siteOf(context, last), stores)
    const deleted = stores.find((store) => !found.has(store))
    if (deleted !== undefined) {
      return fail('not-found', `cannot undo the last restore of ${service.name}: ${toText(deleted)} no longer exists`)
    }

    // An interrupted restore can take several attempts, and all of them are undone together. Limit the undo to one path
    // only if they all restored just that path.
    const part = attempts.every((attempt) => attempt.part?.path === last.part?.path) ? last.part : undefined
    return ok({id: first.id, backup: last.backup, ...(part !== undefined && {part})})
  })
}

/**
 * Undoes a restore by putting back the files that it replaced. The restored files, and any added since, are moved aside
 * rather than deleted. Safe to repeat after an interruption. Fails with a `RestoreFailure`.
 */
export function undoRestore(context: Context, id: string): ResultAsync<RestoreEffects, Failure> {
  const {autopilot, service} = context
  const journal = new Journal(autopilot, service)
  return journal.latest().andThen((attempts) => {
    const [first] = attempts
    // Only the latest restore can be undone. Without this check, retrying a finished undo would revert an older restore
    // too.
    if (first?.id !== id) {
      return okAsync({...NOTHING, warnings: [`${id} is no longer the last restore, so nothing was undone`]})
    }

    const site = siteOf(context, first)
    const stores: ByteString[] = []
    const warnings: Prose[] = []
    let hasChanged = false
    const revertAll = (): ResultAsync<void, Failure> =>
      safeTry(async function* () {
        const directories = attempts.flatMap(({scope}) => scope.dataDirectories)
        // A restore loads dumps with a temporary database container. If the restore was killed, that container may
        // still be running, so remove it.
        const host = new Shell(site.programs, site.host, undefined)
        for (const directory of directories) await removeScratchContainer(toText(directory), host)

        yield* checkDatabasesClosed(site, directories)
        hasChanged = true
        for (const attempt of attempts.toReversed()) {
          const undoId = newRunId(autopilot.timing.now(), Math.random)
          warnings.push(...(yield* revert(siteOf(context, attempt), attempt, undoId, stores)))
          if (attempt !== first) yield* journal.removeLast()
        }

        return ok()
      })

    return withHostFolder(site, service.name, (folder) =>
      safeTry(async function* () {
        const steps = yield* stepsToUndo(
          context,
          attempts.find(({part}) => part === undefined),
          folder,
        )
        const isUnfinished = (yield* journal.interrupted()).length > 0
        const started = yield* whileStopped(context, steps, revertAll, {
          hasChanged: () => hasChanged,
          isUnfinished,
        })
        warnings.push(...started.warnings)
        yield* journal.removeLast()
        const removed = await removeEmptyStores(
          site,
          attempts.flatMap((attempt) => attempt.stores),
        )
        ignoreFailure(removed, 'only empty folders remain')
        return ok({...NOTHING, displaced: yield* countDisplaced(site, stores), warnings})
      }),
    )
  })
}

function siteOf({autopilot: {programs}, service: {host, name}}: Context, {scope}: JournalEntry): RestoreSite {
  return {...scope, host, programs, service: name}
}

/**
 * Returns the steps that stop a service before a restore is undone, and start it afterwards. If the service did not
 * exist before the restore, it stays stopped.
 * @param attempt the restore to undo. Undefined if only single files or folders were restored: the service then keeps
 * running.
 */
function stepsToUndo(context: Context, attempt: JournalEntry | undefined, folder: string): ResultAsync<Steps, Failure> {
  if (attempt === undefined) {
    return okAsync({roots: new Map(), stopsService: false, stop: () => okAsync(), start: () => okAsync([])})
  }

  const {description, kept, paths} = attempt
  const selection = kept && {kept, lost: []}
  const site = siteOf(context, attempt)
  async function* archive(): Chunks {
    for (const [name, text] of description ?? []) {
      const data = Buffer.from(text)
      yield* [encodeHeader(privateFile(toBytes(`/${name}`), data.length)), data, padding(data.length)]
    }

    yield ARCHIVE_END
  }

  return unpack(archive(), metadataProgram(folder, site), site)
    .andThen(() => stepsOf(context, {metadata: {folder, host: site.host}, storedPaths: paths, selection}))
    .map((steps) => (description === undefined ? {...steps, start: () => okAsync([])} : steps))
}

/**
 * Undoes one attempt of an in-place restore, and moves the restored files aside. Returns warnings.
 * @param stores collects the folders to which the restored files were moved
 */
function revert(
  recorded: RestoreSite,
  attempt: JournalEntry,
  id: string,
  stores: ByteString[],
): ResultAsync<string[], Failure> {
  return safeTry(async function* () {
    // A destination may have been set up among the restored files since the restore.
    const marked = yield* markedPaths(recorded.roots, recorded)
    const site = {...recorded, protectedPaths: [...recorded.protectedPaths, ...marked]}
    const tree = treeBefore(attempt)
    // The restore moved the original files to a separate folder. Some may not be there, because the restore was killed
    // early or an earlier undo already moved them back. Find the ones that are.
    const stored = yield* existing(
      site,
      attempt.displaced.map(([, to]) => to),
    )
    const incoming = new Map(attempt.displaced.filter(([, to]) => stored.has(to)))
    for (const path of incoming.keys()) tree.get(path)!.isForced = true

    const found = yield* survey(site, tree, () => true)
    const replaced = [...tree].filter(([, {state}]) => state === 'different').map(([path]) => path)
    const occupied = marked.filter((folder) => [...incoming.keys()].some((path) => isWithin(path, folder)))
    yield* checkMovable([...replaced, ...occupied], found)

    const displaced = [...found.extras, ...replaced]
    const swapped = swap(site, found, {id, displaced, incoming}, (displacement) => stores.push(...displacement.stores))
    yield* withCleanup(swapped, async () => discardStaged(site, found))
    return setAttributes(site, tree, found.isSuperuser)
  })
}

function existing(site: RestoreSite, paths: readonly ByteString[]): ResultAsync<ReadonlySet<ByteString>, Failure> {
  const commands = paths.map((path) => `exists ${quote(path)}`)
  return queryScript(site, 'find the files that the restore moved aside', [EXISTS, ...commands]).map(
    (answers) => new Set(paths.filter((_, index) => answers[index] === 'yes')),
  )
}

function removeEmptyStores(site: RestoreSite, stores: readonly ByteString[]): ResultAsync<void, Failure> {
  const commands = stores.map((store) => `remove_if_empty ${quote(parentOf(store))} ${quoteName(store)} || :`)
  return runScript(site, 'clean up', [NO_FOLLOW, REMOVE_IF_EMPTY, ...commands])
}
