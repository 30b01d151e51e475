import {ok, okAsync, safeTry, type ResultAsync} from 'neverthrow'
import type {Failure} from '../../../../domain/failure.js'
import {joinProse} from '../../../../domain/text/advice.js'
import {counted} from '../../../../domain/text/lines.js'
import {isKept} from '../../../core/drivers/path-selection.js'
import type {RestorePlan, RestoreRequest} from '../../../core/drivers/restorer.js'
import {collecting} from '../../../core/programs/garbage.js'
import {toBytes, toText, type ByteString} from '../../../core/programs/tar-format.js'
import {listPacked} from '../restore-part.js'
import {hasSizeAndTime, nameLines, treeOfList} from './listed.js'
import {LossyFiles} from './lossy-files.js'
import {removeKept, siteOf} from './scope.js'
import {findSkipped} from './skipped.js'
import {checkSpace} from './staging.js'
import {rootsOf, type Context} from './steps.js'
import {survey} from './survey.js'
import {copyString, innermost} from './tree.js'

/**
 * Extends the plan of an in-place restore with the containers to stop and the files to replace. Returns the failures of
 * `ServiceFiles.previewRestore` and `findSkipped`.
 */
export function withPreview(
  plan: RestorePlan,
  context: Context,
  request: RestoreRequest,
): ResultAsync<RestorePlan, Failure> {
  const {autopilot, files, service} = context
  const {programs} = autopilot
  const {backup, inPlace, part, selection, undo} = request
  if (!inPlace || undo !== undefined) return okAsync(plan)
  // A plugin puts its files back itself, so the service has no folders to compare with the backup.
  if (files.putBack !== undefined) return okAsync(plan)

  if (files.previewRestore === undefined || part !== undefined) {
    return withSkipped(plan, context, request).andThen((extended) =>
      withChangedFiles(extended, context, request, () => rootsOf(context, backup)),
    )
  }

  const {components = []} = backup
  const storedPaths = components.filter(({leftOut}) => leftOut === undefined).map(({name}) => name)
  // Skip dumps of remote database servers. They have no data directory, and a restore does not load them.
  const dumps = components.filter(
    ({database, paths = []}) =>
      database?.method === 'dump' && paths.length > 1 && !paths.some((path) => isKept(path, selection)),
  )
  const stored = {components, storedPaths, selection}
  return files.previewRestore(service, stored, programs).andThen(({isPartial = false, replaced, stopped, warnings}) => {
    const steps = [
      ...(stopped.length === 0 ? [] : [`stop ${stopped.join(', ')}`]),
      ...replaced.map((path) => `replace ${path}`),
      ...dumps.map(({name}) => `load the dump of ${name}`),
      `start ${service.name} with the image versions of the backup, and run its health checks`,
    ]
    const extended = {
      ...plan,
      preview: {...plan.preview, stopped, replaced},
      text: joinProse([plan.text, ...steps.map((step) => `  ${step}`)], '\n'),
      warnings: [...plan.warnings, ...warnings],
      isPartial,
    }
    return withChangedFiles(extended, context, request, () => okAsync(new Map(replaced.map((path) => [path, path]))))
  })
}

/** Adds the paths that the restore would skip, and refuses what it would refuse. */
function withSkipped(plan: RestorePlan, context: Context, request: RestoreRequest): ResultAsync<RestorePlan, Failure> {
  const {backup, selection} = request
  return safeTry(async function* () {
    // The restore itself reports folders that it cannot find, and a recovery may not have created them yet.
    const roots = await rootsOf(context, backup).unwrapOr(undefined)
    if (roots === undefined) return ok(plan)

    const {problems} = yield* findSkipped(context, request, {allowed: [...roots.keys()], kept: selection?.kept ?? []})
    return ok({...plan, warnings: [...plan.warnings, ...problems], isPartial: problems.length > 0})
  })
}

/** Adds the files that a restore would replace or move aside, judging by their sizes and modification times. */
function withChangedFiles(
  plan: RestorePlan,
  context: Context,
  request: RestoreRequest,
  findRoots: () => ResultAsync<ReadonlyMap<string, string>, Failure>,
): ResultAsync<RestorePlan, Failure> {
  const {autopilot, service} = context
  const {backup, listsChanges, part, selection} = request
  if (!listsChanges) return okAsync(plan)
  return safeTry(async function* () {
    const roots = yield* findRoots()
    const allowed = new Map([...roots].map(([stored, current]) => [toBytes(stored), toBytes(current)]))
    const listed = yield* listPacked(autopilot, service, backup, part ? {paths: [part.path]} : {})
    const [contents, lossy] = [treeOfList(listed), new LossyFiles(listed)]
    for (const path of collecting(contents.keys())) {
      if (innermost(path, allowed) === undefined) contents.delete(path)
    }

    removeKept(contents, {...selection, roots})
    const read = {allowed, contents, dataDirectories: [], kept: selection?.kept ?? [], metadataFolder: undefined}
    const {placement, site} = yield* siteOf(context, request, read)
    const {tree} = placement
    const unknown: ByteString[] = []
    const found = yield* survey(site, tree, hasSizeAndTime, (file) => {
      const {path, type} = file
      lossy.addLive(file, site)
      if (type !== 'directory' && type !== 'protected' && !tree.has(path)) unknown.push(copyString(path))
    })

    const replaced = [...tree].filter(([, {state}]) => state === 'different').map(([path]) => path)
    const leaving = new Set([...found.extras, ...replaced])
    const {paired, unknown: doubtful} = lossy.compare()
    const changed = [...replaced.map((path) => toText(path)), ...doubtful.map(({path}) => path)].sort()
    const added = unknown
      .filter((path) => innermost(path, leaving) !== undefined && !paired.has(path))
      .map((path) => toText(path))
      .sort()
    const lines = [plan.text]
    if (changed.length > 0) {
      lines.push(`${counted(changed.length, 'changed file')} would be replaced:`, ...nameLines(changed))
    }

    if (added.length > 0) {
      lines.push(`${counted(added.length, 'file')} that the backup lacks would be moved aside:`, ...nameLines(added))
    }

    if (lines.length === 1) lines.push('no file has been added, or has changed its size or time, since the backup')

    // Only a warning, because the file list shows neither sparse files nor those that differ only in their time.
    const space = await checkSpace(site, tree, found)
    const warnings = [...plan.warnings]
    if (space.isErr() && space.error.kind === 'no-capacity') {
      warnings.push(`the files do not fit: ${space.error.message}. Restore one folder at a time with --path`)
    }

    return ok({
      ...plan,
      warnings,
      preview: {...plan.preview, changedFiles: changed, addedFiles: added},
      text: joinProse(lines, '\n'),
    })
  }).orElse(({message}) =>
    ok({...plan, warnings: [...plan.warnings, `cannot list the files that would change: ${message}`]}),
  )
}
