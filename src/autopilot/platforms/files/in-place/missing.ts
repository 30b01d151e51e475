import {ok, okAsync, safeTry, type ResultAsync} from 'neverthrow'
/** The default restore of files: it puts back what is missing, and changes nothing that exists. */
import {compact} from '../../../../domain/compact.js'
import {defined} from '../../../../domain/defined.js'
import {fail, type Failure} from '../../../../domain/failure.js'
import {homelab, joinProse, prose, type Prose} from '../../../../domain/text/advice.js'
import {counted} from '../../../../domain/text/lines.js'
import {shortBackupId} from '../../../backup/catalog/selection.js'
import {commonTree} from '../../../backup/changes/paths.js'
import {quotedPath} from '../../../backup/changes/wording.js'
import {PackedEntries} from '../../../core/drivers/packed-entries.js'
import {withCleanup} from '../../../core/drivers/payload.js'
import type {MissingFiles, MissingFolder, RestoreRequest} from '../../../core/drivers/restorer.js'
import {lossyForms, plainPart, toBytes, toText, type ByteString} from '../../../core/programs/file-names.js'
import {collecting} from '../../../core/programs/garbage.js'
import {isWithin} from '../../../core/programs/paths.js'
import type {Backup, FileEntry} from '../../../core/state/catalog-records.js'
import {HAS_DATA} from '../has-data.js'
import {listPacked, partOf} from '../restore-part.js'
import {setAttributes, setExtendedAttributes} from './attributes.js'
import {readContents, withSource, type BackupSource} from './contents.js'
import {findRelinks, foldersWithAttributes, wholePaths} from './hard-links.js'
import {queryScript, quote} from './host.js'
import {hasSizeAndTime, nameLines, treeOfList} from './listed.js'
import {LossyFiles, unknownText} from './lossy-files.js'
import {MovedFiles, withMovedFolders} from './moved.js'
import {chooseWriter} from './owner.js'
import type {FilePlacement} from './roots.js'
import {pathsOf, siteOf} from './scope.js'
import {isIncluded, type Request} from './skipped.js'
import {checkSpace, discardStaged, stage} from './staging.js'
import {rootsOf, type Context} from './steps.js'
import {OccupiedStores} from './stores.js'
import {survey, type RestoreSite, type Survey} from './survey.js'
import {moveIntoGaps} from './swap.js'
import {databaseOf, innermost, parentOf, storedPath, upwardsFrom, type Tree} from './tree.js'

/** Shell function that prints its argument if nothing exists at that path, or only an empty directory. */
const IF_GONE = String.raw`${HAS_DATA}
if_gone() { has_data "$1" || printf '%s\0' "$1"; }`

/** Syncthing marks each library with this folder. Its libraries often lie beside its database, in one mount. */
const SYNC_MARKER = '/.stfolder'

interface Gaps {
  readonly site: RestoreSite
  readonly placement: FilePlacement
  readonly found: Survey
  /** The missing paths that come back. The missing parents of each path are included. */
  readonly wanted: ReadonlySet<ByteString>
  readonly differing: number
  /** The missing paths that stay missing, because they were moved. */
  readonly moved: ReadonlySet<ByteString>
  /** The databases that have missing files. */
  readonly databases: readonly ByteString[]
  readonly problems: readonly Prose[]
  readonly tidied: readonly Prose[]
  /** The paths in the backup that `findSkipped` has excluded. */
  readonly outside: readonly string[]
  /** The folders and volumes that are gone or empty, and get files. These are paths in the backup. */
  readonly refilled: readonly string[]
}

/**
 * Finds the selected files of a backup that are missing on the host, from its file list. Also returns their `entries`,
 * the `part` of the backup that has them, if any, and the folders that are `refilled` as a whole. Returns the failures of `listFiles`, `siteOf` and `survey`.
 */
export function findMissing(
  context: Context,
  request: Request,
): ResultAsync<
  {readonly missing: MissingFiles; readonly entries: Iterable<FileEntry>} & Pick<Gaps, 'moved' | 'refilled'> &
    Pick<Request, 'part'>,
  Failure
> {
  const {autopilot, service} = context
  const {backup, missing: selection = []} = request
  const top = commonTree(selection.map(plainPart))
  return safeTry(async function* () {
    const listed = yield* listPacked(autopilot, service, backup, top === '/' ? {} : {paths: [top]})
    const unlisted = new Set(selection)
    for (const {path} of listed) {
      for (const chosen of unlisted) if (isWithin(path, chosen)) unlisted.delete(chosen)
    }

    const [absent] = unlisted
    if (absent !== undefined) return fail('not-found', `${shortBackupId(backup.id)} does not contain ${absent}`)

    const scoped = top === '/' ? request : {...request, part: partOf(top, listed)}
    const lossy = new LossyFiles(listed)
    const gaps = yield* findGaps(context, scoped, treeOfList(listed), {lossy})
    const servers = yield* missingServers(gaps, backup, selection)
    const databases = new Set([...gaps.databases, ...servers])
    const problems = [
      ...gaps.problems,
      ...[...databases].map((path) => databaseProblem(toText(path), service.name, backup)),
    ]

    const isSelected = (path: string): boolean => selection.some((chosen) => isWithin(path, chosen))
    const entries = new PackedEntries()
    const isRestored = ({path}: FileEntry): boolean =>
      isSelected(path) && gaps.placement.pathOf(toBytes(path)) !== undefined
    // Only the data of the backup proves whether a file with a lossy name is missing.
    const needed = lossy.listed.filter(isRestored).map(({path}) => plainPart(path))
    const compared = lossy.compare()
    const [gone, unknown] = [compared.missing.filter(isRestored), compared.unknown.filter(isRestored).length]
    for (const file of gone) entries.push(file)

    for (const path of gaps.wanted) {
      const {size: sizeBytes, type} = gaps.placement.tree.get(path)!
      const stored = toText(storedPath(path, gaps.site.roots))
      entries.push({path: stored, type, ...defined({sizeBytes})})
      if (isSelected(stored)) needed.push(stored)
    }

    const {differing, moved, refilled, tidied} = gaps
    const missing = {
      ...totalsOf(gaps, gaps.wanted, gone),
      differing,
      ...(unknown > 0 && {unknown}),
      ...(moved.size > 0 && {moved: totalsOf(gaps, moved).files}),
      problems,
      ...(tidied.length > 0 && {tidied}),
    }
    return ok({missing, entries, moved, refilled, ...(needed.length > 0 && {part: partOf(commonTree(needed), listed)})})
  })
}

/** Puts back the selected files that are missing, and returns those that came back. Fails with a `RestoreFailure`. */
export function restoreMissing(context: Context, request: RestoreRequest): ResultAsync<MissingFiles, Failure> {
  return safeTry(async function* () {
    const {missing, moved, part} = yield* findMissing(context, request)
    if (part === undefined) return ok(missing)

    const scoped = part.path === '/' ? request : {...request, part}
    const payload = yield* request.open()
    const {problems, ...totals} = yield* withSource(context, payload, scoped, (source) =>
      fillGaps(context, scoped, source, moved),
    )
    return ok(defined({...missing, ...totals, unknown: undefined, problems: [...missing.problems, ...problems]}))
  })
}

/** Describes a planned or completed restore of missing files. */
export function missingText(
  {differing, files, folders, moved = 0, problems, tidied = [], unknown = 0}: MissingFiles,
  {id}: Backup,
  verb: 'put back' | 'would put back',
): Prose {
  const backup = `the backup ${shortBackupId(id)}`
  const names = folders.map(({files: count, path}) => `${path} (${counted(count, 'file')})`)
  const nothing =
    problems.length + tidied.length > 0 ? `no file of ${backup} can be put back` : `no file of ${backup} is missing`
  const headline =
    folders.length > 0 ? `${verb} ${counted(files, 'missing file')} from ${backup}:` : !unknown && nothing
  const lines = compact([
    headline,
    ...nameLines(names),
    unknown > 0 && `${unknownText(unknown)}; the restore finds out`,
  ])
  if (differing > 0) {
    lines.push(`left alone: ${counted(differing, 'existing file')} with another size or time than in the backup`)
  }

  if (moved > 0) {
    lines.push(`skipped: ${counted(moved, 'file')} that moved to another path. To put such files back, use --path`)
  }

  return joinProse([...lines, ...tidied], '\n')
}

function fillGaps(
  context: Context,
  request: Request,
  source: BackupSource,
  skipped: Gaps['moved'],
): ResultAsync<Omit<MissingFiles, 'differing'>, Failure> {
  const {autopilot, service} = context
  return safeTry(async function* () {
    const contents = yield* readContents(source, service.name, {host: service.host, programs: autopilot.programs})
    const gaps = yield* findGaps(context, request, contents, {source, knownMoves: skipped})
    const {found, placement, site, wanted} = gaps
    const {tree} = placement
    const incoming = [...wanted].filter((path) => !wanted.has(parentOf(path)))
    const relinks = yield* findRelinks(site, tree, found, {lost: wanted, isVerified: false})
    markForExtraction(tree, new Set([...wanted].filter((path) => !relinks.has(path))))

    const extracted = wholePaths(tree)
    const additions = {...found, adjusted: [], displaced: [], incoming, extracted, relinks, warnings: []}
    yield* discardStaged(site, found)
    const {changes, site: writer} = yield* chooseWriter(site, tree, additions)
    const moved = safeTry(async function* () {
      // Root cannot delete what a killed restore has staged as the owner.
      if (writer !== site) yield* discardStaged(writer, changes)

      yield* checkSpace(writer, tree, changes)
      const staged = yield* stage(writer, source, placement, changes)
      return moveIntoGaps(writer, staged)
    })
    const taken = new Set(yield* withCleanup(moved, async () => discardStaged(writer, changes)))

    const restored = new Set([...wanted].filter((path) => innermost(path, taken) === undefined))
    // Read-only directories were made writable for the move. Without root, the files also lack their groups.
    const lacksGroups = writer !== site || (site.needsOwners === true && !found.isSuperuser)
    const unfinished: Tree = new Map()
    for (const [path, file] of tree) {
      if (restored.has(path) && !relinks.has(path) && (file.type === 'directory' || lacksGroups)) {
        unfinished.set(path, file)
      }
    }

    const undated = unfinished.size === 0 ? [] : yield* setAttributes(writer, unfinished, found.isSuperuser)
    const bare = foldersWithAttributes(tree, relinks).filter((path) => restored.has(path))
    const unset = yield* setExtendedAttributes(writer, tree, bare)
    for (const warning of [...undated, ...unset]) autopilot.installation.onWarning?.(warning)

    const problems = [...taken]
      .filter((path) => tree.get(path)!.type === 'directory')
      .map((path) => `${quotedPath(toText(path))} appeared during the restore. To add its files, run the command again`)
    return ok({...totalsOf(gaps, restored), problems})
  })
}

/** @param knownMoves the result of an earlier search, which may have covered more folders than `request` does */
function findGaps(
  context: Context,
  request: Request,
  contents: Tree,
  {knownMoves, lossy, source}: {knownMoves?: Gaps['moved']; lossy?: LossyFiles; source?: BackupSource},
): ResultAsync<Gaps, Failure> {
  return safeTry(async function* () {
    const roots = yield* rootsOf(context, request.backup)
    const allowed = new Map([...roots].map(([stored, current]) => [toBytes(stored), toBytes(current)]))
    const read = {allowed, contents, dataDirectories: [], kept: [], metadataFolder: undefined, source}
    const {outside, placement, site, skipped} = yield* siteOf(context, request, read)
    const {pathOf, tree} = placement
    for (const file of tree.values()) delete file.isForced

    const selection = new Set((request.missing ?? []).map((path) => toBytes(path)))
    const isChosen = (stored: ByteString): boolean =>
      [stored, ...lossyForms(toText(stored)).map(toBytes)].some((form) => innermost(form, selection) !== undefined)
    const stores = new OccupiedStores(tree)
    const separate = new Set(compact(separateFolders(request.backup).map((path) => pathOf(path))))
    for (const path of collecting(tree.keys())) if (path.endsWith(SYNC_MARKER)) separate.add(parentOf(path))

    const empty = new Set(separate)
    const seeksMoves = knownMoves === undefined && selection.has('/')
    const moves = new MovedFiles(site, tree, context.service.volatile ?? [])
    const found = yield* survey(site, tree, hasSizeAndTime, (file) => {
      stores.add(file)
      lossy?.addLive(file, site)
      if (seeksMoves) moves.add(file)

      const isData = !['directory', 'protected', 'socket'].includes(file.type) && !file.path.includes(SYNC_MARKER)
      if (isData) empty.delete(innermost(file.path, separate) ?? '')
    })

    const moved = knownMoves ?? withMovedFolders(moves.claim(), tree)
    const components = (request.backup.components ?? []).filter(({database}) => database !== undefined)
    const known = new Set(compact(pathsOf(components).map((path) => pathOf(path))))
    const journaled = compact(Array.from(collecting([...tree.keys(), ...found.extras]), (path) => databaseOf(path)))
    const allDatabases = new Set([...known, ...journaled.filter((path) => tree.get(path)?.type === 'file')])
    const wanted = new Set<ByteString>()
    const databases = new Set<ByteString>()
    const obstacles = new Set<ByteString>()
    const parents = new Set<ByteString>()
    for (const path of collecting(tree.keys())) parents.add(parentOf(path))

    let differing = 0
    for (const [path, {state}] of collecting(tree)) {
      if (state === 'same' || !isChosen(storedPath(path, site.roots))) continue
      // A directory with contents comes back only if some of them do.
      if (parents.has(path) || stores.contains(path)) continue

      const database = innermost(databaseOf(path) ?? path, allDatabases)
      if (state === 'different') {
        if (database === undefined) differing++
      } else if (database === undefined) {
        if (moved.has(path)) continue

        const route = [...upwardsFrom(path)].filter((step) => (tree.get(step)?.state ?? 'same') !== 'same')
        const obstacle = route.find((step) => tree.get(step)!.state === 'different')
        if (obstacle === undefined) for (const step of route) wanted.add(step)
        else obstacles.add(obstacle)
      } else if (!known.has(databaseOf(path) ?? '')) {
        // SQLite deletes its journals in normal operation, so only other files count.
        databases.add(database)
      }
    }

    const blocked = [...obstacles].map(
      (path) => `cannot put back the files in ${quotedPath(toText(path))}: it is no longer a readable folder`,
    )
    const {problems: damagedStores, tidied} = stores.report(site, request.backup)
    const refilled = foldersWithFiles(wanted, separate, tree)
      .filter((path) => empty.has(path) && site.roots.some((root) => isWithin(path, root.path)))
      .map((path) => storedPath(path, site.roots))
      .filter((path) => innermost(path, selection) !== undefined)
    return ok({
      site,
      placement,
      found,
      wanted,
      differing,
      moved,
      databases: [...databases],
      problems: [...skipped, ...blocked, ...damagedStores],
      tidied,
      outside,
      refilled: refilled.map((path) => toText(path)),
    })
  })
}

/** Returns the paths of a backup that can be lost on their own: its folders, disks, volumes and bind mounts. */
function separateFolders({components = []}: Backup): ByteString[] {
  const folders = components.filter((component) => isIncluded(component) && component.database === undefined)
  return [...pathsOf(folders), ...folders.flatMap(({mounts = []}) => mounts.map(({path}) => toBytes(path)))]
}

/** Returns the innermost of some folders around each file among `paths`. */
function foldersWithFiles(paths: Iterable<ByteString>, folders: ReadonlySet<ByteString>, tree: Tree): ByteString[] {
  const found = new Set<ByteString | undefined>()
  for (const path of paths) {
    if (tree.get(path)!.type !== 'directory' && !folders.has(path)) found.add(innermost(path, folders))
  }

  return compact([...found])
}

/**
 * Sets the `state` of each path to what `stage` has to extract. A hard link needs the other names of its file too,
 * although they are not moved into place.
 */
function markForExtraction(tree: Tree, wanted: ReadonlySet<ByteString>): void {
  const groups = new Set(compact([...wanted].map((path) => tree.get(path)!.linkGroup)))
  for (const [path, file] of collecting(tree)) {
    file.state = wanted.has(path) || groups.has(file.linkGroup ?? '') ? 'missing' : 'same'
  }
}

/** Returns the selected data directories that are gone or empty. The backup has a dump instead of their files. */
function missingServers(
  {outside, site}: Gaps,
  backup: Backup,
  selection: readonly string[],
): ResultAsync<ByteString[], Failure> {
  const dumps = (backup.components ?? []).filter((item) => isIncluded(item) && item.database?.method === 'dump')
  const isInside = (path: ByteString, folders: readonly string[]): boolean =>
    folders.some((folder) => isWithin(toText(path), folder))
  const directories = pathsOf(dumps).filter((path) => isInside(path, selection) && !isInside(path, outside))
  if (directories.length === 0) return okAsync([])
  return queryScript(site, 'check the databases', [IF_GONE, ...directories.map((path) => `if_gone ${quote(path)}`)])
}

function databaseProblem(path: string, service: string, {id}: Backup): Prose {
  const command = homelab`autopilot restore ${service} --in-place --backup ${shortBackupId(id)}`
  return prose`the database ${quotedPath(path)} has missing files, and comes back only as a whole. To return ${service} to this backup: ${command}`
}

/** Counts files for each missing folder, and for each existing folder that directly lacks some. The tree lacks `lossy`. */
function totalsOf(
  {placement: {tree}, site}: Gaps,
  paths: ReadonlySet<ByteString>,
  lossy: readonly FileEntry[] = [],
): Pick<MissingFiles, 'files' | 'folders'> {
  const isDirectory = (path: ByteString): boolean => tree.get(path)!.type === 'directory'
  function folderOf(path: ByteString): ByteString {
    const top = [...upwardsFrom(path)].findLast((step) => paths.has(step))!
    return isDirectory(top) || !tree.has(parentOf(top)) ? top : parentOf(top)
  }

  const counts = new Map<string, number>()
  for (const [folder, group] of Map.groupBy(paths, folderOf)) {
    counts.set(toText(storedPath(folder, site.roots)), group.filter((path) => !isDirectory(path)).length)
  }

  for (const {path} of lossy) {
    const folder = innermost(path, counts) ?? plainPart(path)
    counts.set(folder, (counts.get(folder) ?? 0) + 1)
  }

  const folders = [...counts].map(([path, files]): MissingFolder => ({path, files}))
  folders.sort((a, b) => b.files - a.files || a.path.localeCompare(b.path, 'en'))
  return {files: folders.reduce((sum, {files}) => sum + files, 0), folders}
}
