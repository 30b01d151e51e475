import {err, ok, safeTry, type ResultAsync} from 'neverthrow'
import {compact} from '../../../../domain/compact.js'
import {fail, type Failure} from '../../../../domain/failure.js'
import type {Prose} from '../../../../domain/text/advice.js'
import {DISPLACED_FOLDER} from '../../../core/drivers/metadata.js'
import {isLossy, toBytes, toText, type ByteString} from '../../../core/programs/file-names.js'
import {collecting} from '../../../core/programs/garbage.js'
import {isWithin, linkFreePaths} from '../../../core/programs/paths.js'
import type {Component} from '../../../core/settings/component.js'
import type {RestoreSteps} from '../kind.js'
import {listPacked} from '../restore-part.js'
import {foreignFile} from '../unpack.js'
import type {BackupSource} from './contents.js'
import {markedPaths, ownPaths} from './exclusions.js'
import {linkedNames} from './hard-links.js'
import {planPlacement, type FilePlacement} from './roots.js'
import {findSkipped, isIncluded, recordedPaths, type Request} from './skipped.js'
import {rootsOf, type Context} from './steps.js'
import type {RestoreSite} from './survey.js'
import {innermost, isPlainPath, rebase, upwardsFrom, type Tree} from './tree.js'

/**
 * Removes the paths that the restore should skip, such as a read-only media library, from the list of files to restore.
 */
export function removeKept(
  contents: Tree,
  {kept = [], lost = [], roots}: Pick<RestoreSteps, 'kept' | 'lost' | 'roots'>,
): void {
  const folders = new Set([...kept, ...lost, ...roots.keys()].map((path) => toBytes(path)))
  const skipped = new Set(kept.map((path) => toBytes(path)))
  if (skipped.size === 0) return

  for (const path of collecting(contents.keys())) {
    if (skipped.has(innermost(path, folders) ?? '')) contents.delete(path)
  }
}

/**
 * Adds an empty data directory for a database to the files to restore, so that its dump can be loaded there. Returns
 * the directory's path, or undefined if it is outside the service's folders.
 */
export function claimDataDirectory(
  stored: ByteString,
  contents: Tree,
  allowed: ReadonlyMap<ByteString, ByteString>,
  claimed: ByteString[],
): string | undefined {
  const root = isPlainPath(stored) && !isDisplaced(stored) ? innermost(stored, allowed) : undefined
  if (root === undefined) return undefined

  const route = [...upwardsFrom(stored)].filter((path) => isWithin(path, root))
  if (route.some((path) => (contents.get(path)?.type ?? 'directory') !== 'directory')) return undefined

  for (const path of [stored, ...[...allowed.keys()].filter((other) => isWithin(other, stored))]) {
    if (!contents.has(path)) contents.set(path, {type: 'directory', state: 'missing'})
  }

  claimed.push(stored)
  return toText(rebase(stored, root, allowed.get(root)!))
}

interface Read {
  readonly contents: Tree
  /** Absent if `contents` came from the file list. */
  readonly source?: BackupSource | undefined
  readonly allowed: ReadonlyMap<ByteString, ByteString>
  /** The data directories of database servers, by their paths in the backup. */
  readonly dataDirectories: readonly ByteString[]
  readonly metadataFolder: string | undefined
  /** Paths in the backup that the restore skips on purpose. */
  readonly kept: readonly string[]
}

interface Scoped {
  readonly placement: FilePlacement
  readonly site: RestoreSite
  /** The paths of `findSkipped`. */
  readonly outside: readonly string[]
  /** A warning for each skipped path. */
  readonly skipped: readonly Prose[]
  /** Repeats the warnings of `findSkipped`, which make the restore a partial one. */
  readonly problems: readonly Prose[]
}

/**
 * Decides which paths a restore replaces and which it skips. Fails with `not-found` if the backup lacks the requested
 * path, and with `refused` if it cannot be restored to the service's folders.
 */
export function siteOf(
  context: Context,
  request: Request,
  {allowed, contents, dataDirectories, kept, metadataFolder, source}: Read,
): ResultAsync<Scoped, Failure> {
  const {autopilot, files, service} = context
  const {exclude, host, name} = service
  const {programs} = autopilot
  const {backup, part} = request
  return safeTry(async function* () {
    // A part of a plain tar archive does not show its links to the rest of the backup.
    const isPlainTar = source !== undefined && source.snapshot === undefined && source.stream.index === undefined
    const mayHaveLinks = (part !== undefined && isPlainTar) || hasLinks(contents)
    const chosen = toBytes(part?.path ?? '/')
    for (const [path, {type}] of contents) if (!isWithin(path, chosen) && type !== 'directory') contents.delete(path)
    if (part !== undefined && !contents.has(chosen) && ![...contents.keys()].some((path) => isWithin(path, chosen))) {
      return fail('not-found', `the backup does not contain ${part.path}`)
    }

    const included = (backup.components ?? []).filter((component) => isIncluded(component))
    const inner = [...allowed.keys()].map((path) => toText(path))
    const {paths: outside, problems, refusal} = yield* findSkipped(context, request, {allowed: inner, kept})
    removeKept(contents, {kept: outside, lost: inner, roots: new Map()})

    const recorded = pathsOf(included)
    const complete = recorded.length > 0 ? recorded : [...allowed.keys()].filter((path) => contents.has(path))
    const backedUp: ByteString[] = []
    for (const path of [...complete, ...dataDirectories]) {
      if (isWithin(chosen, path)) backedUp.push(chosen)
      else if (isWithin(path, chosen)) backedUp.push(path)
    }

    const foreign = (path: string) => foreignFile(path, name, files.foreignHint?.(service))
    const placement = yield* planPlacement(contents, {allowed, backedUp, foreign, links: service}, {host, programs})
    const {pathOf, roots, tree} = placement
    if (roots.length === 0) {
      if (refusal !== undefined) return err(refusal)

      return fail('not-found', `the backup contains none of the current folders of ${name}`, {
        hint: 'Use --to DIR to inspect the backup, or --in-place to load its databases',
      })
    }

    const loaded = compact(dataDirectories.map((path) => pathOf(path)))
    const unloaded = serverDirectories(request, placement, 'dump').filter((path) => !loaded.includes(path))
    const leftOut = pathsOf((backup.components ?? []).filter((component) => !isIncluded(component)))
    const spared = [...leftOut, ...[...kept, ...outside].map((path) => toBytes(path))]
    const absent = [...unloaded, ...compact(spared.map((path) => pathOf(path)))].filter((path) => !tree.has(path))
    const own = await ownPaths(service, placement, autopilot)
    const marked = yield* markedPaths(roots, {host, programs})
    const occupied = marked.filter((path) => tree.has(path))
    const protectedPaths = new Set([
      ...own,
      ...marked,
      ...absent,
      ...(metadataFolder === undefined ? [] : [metadataFolder]),
    ])
    for (const path of collecting(tree.keys())) {
      if (isDisplaced(path) || innermost(path, protectedPaths) !== undefined) tree.delete(path)
    }

    let links: ReturnType<typeof linksOnHost> | undefined
    const site = {
      host,
      programs,
      service: name,
      plainBackupId: () =>
        rootsOf(context, backup)
          .map(() => backup.id)
          .unwrapOr(undefined),
      hardLinks: mayHaveLinks ? () => (links ??= linksOnHost(context, request, placement, source)) : undefined,
      needsOwners: files.needsOwners,
      roots,
      exclude,
      protectedPaths: [...protectedPaths],
      dataDirectories: loaded,
    }
    const skipped =
      part === undefined || request.missing !== undefined
        ? []
        : unloaded.map(
            (path) => `the database in ${toText(path)} was not restored; to load its dump, restore without --path`,
          )
    skipped.push(...occupied.map((path) => `${toText(path)} was not restored, because it holds backups now`))
    return ok({placement, site, outside, skipped: [...problems, ...skipped], problems})
  })
}

function hasLinks(contents: Tree): boolean {
  for (const {linkGroup} of contents.values()) if (linkGroup !== undefined) return true
  return false
}

/** See `RestoreSite.hardLinks`. Without a file list, hard links come back as copies. Fails like `linkFreePaths`. */
function linksOnHost(
  context: Context,
  {backup}: Request,
  {pathOf, roots}: FilePlacement,
  source: BackupSource | undefined,
): ResultAsync<ByteString[][], Failure> {
  const {autopilot, service} = context
  return safeTry(async function* () {
    const listed = source?.snapshot?.hardLinks() ?? listPacked(autopilot, service, backup).map(linkedNames)
    const groups = await listed.unwrapOr([])
    if (groups.length === 0) return ok([])

    const folders = await rootsOf(context, backup).unwrapOr(new Map<string, string>())
    const current = yield* linkFreePaths([...folders.values()], {host: service.host, programs: autopilot.programs})
    const tops = new Map([...folders.keys()].map((stored, index) => [toBytes(stored), toBytes(current[index]!)]))
    for (const {path, stored, top} of roots) tops.set(stored.slice(0, stored.length - (path.length - top.length)), top)

    const isUsable = (stored: ByteString): boolean => isPlainPath(stored) && !isLossy(toText(stored))
    function locate(stored: ByteString): ByteString | undefined {
      const top = innermost(stored, tops)
      return pathOf(stored) ?? (top && rebase(stored, top, tops.get(top)!))
    }

    return ok(groups.map((names) => compact(names.filter(isUsable).map((name) => locate(name)))))
  })
}

/** Like `recordedPaths`, as the bytes that a `Tree` has for keys. */
export function pathsOf(components: readonly Component[]): ByteString[] {
  return recordedPaths(components).map((path) => toBytes(path))
}

/**
 * Returns the host's data directories for all database servers in the backup, whether they were dumped or copied as
 * files.
 */
export function serverDirectories({backup}: Request, {pathOf}: FilePlacement, form: 'dump' | 'files'): ByteString[] {
  const servers = (backup.components ?? []).filter(
    ({database}) =>
      database !== undefined && database.engine !== 'sqlite' && (database.method === 'dump') === (form === 'dump'),
  )
  return compact(pathsOf(servers).map((path) => pathOf(path)))
}

function isDisplaced(path: ByteString): boolean {
  return `${path}/`.includes(`/${DISPLACED_FOLDER}/`)
}
