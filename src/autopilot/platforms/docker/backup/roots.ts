import {posix} from 'node:path'
import {err, ok, type Result} from 'neverthrow'
import {fail, type Failure} from '../../../../domain/failure.js'
import {homelab, prose, type Advice, type Prose} from '../../../../domain/text/advice.js'
import {PERMIT} from '../../../core/drivers/metadata.js'
import {isKept, type PathSelection} from '../../../core/drivers/path-selection.js'
import type {SharedPath} from '../../../core/drivers/restorer.js'
import {absolutePatternTest} from '../../../core/programs/exclude-patterns.js'
import {isWithin, outermost} from '../../../core/programs/paths.js'
import type {RemoteHost} from '../../../core/programs/remote-host.js'
import {runOnHost} from '../../../core/programs/sudo.js'
import type {StorageLayout} from '../../../core/settings/platform.js'
import type {StoredPaths} from '../../files/kind.js'
import {isSystemPath} from '../compose/types.js'
import {isPlainPath, storedPathOf, type ApplicationRecord} from './record.js'

/** Matches system folders and hidden files in home folders. Writing to them gives control over a host. */
const SENSITIVE_PATH =
  /^\/(?:etc|usr|boot|s?bin|lib\w*|var\/(?:spool|lib\/(?:docker|containerd|dpkg|systemd)))(?:\/|$)|^\/(?:root|home\/[^/]+)\/\.|\/\.ssh(?:\/|$)/
/** Matches broad folders, such as /home, that hold much more than one application. */
const BROAD_FOLDER = /^\/(?:root|home(?:\/[^/]+)?|var(?:\/lib)?)$/
/** Matches a path in a Docker volume. The groups are the volume's data folder and its name. */
export const IN_VOLUME = /^(\/.*\/volumes\/(\w[\w.-]*)\/_data)(?:\/|$)/

/**
 * True for a sensitive system path, such as /etc. A restore does not write there just because the backup says so, since
 * a backup could be forged.
 */
export function isSensitive(path: string): boolean {
  // Restores may write to Docker volumes, even though these are inside protected folders: /var/lib/docker, or ~/.local
  // for rootless Docker.
  const isVolume = /^\/(?:var\/lib|home\/[^/]+\/\.local\/share)\/docker\/(?:[\d.]+\/)?volumes\/[^/]+\/_data/.test(path)
  return !isVolume && (SENSITIVE_PATH.test(path) || BROAD_FOLDER.test(path) || isSystemPath(path))
}

/** The location on the host to which a path in the backup would be restored. */
export interface RestoreLocation {
  /** The path on the host, with all symbolic links resolved. */
  readonly path: string
  /** The path that led there. Default: `path`. */
  readonly unresolved?: string
  readonly content: 'file' | 'files' | 'nothing'
  readonly hasPermit: boolean
  /**
   * Set if this path belongs to a volume that Docker mounts only while it is in use, such as an NFS volume. Holds the
   * volume's name.
   */
  readonly detachedVolume?: string | undefined
}

/** A Docker container on the same host that does not belong to the application being restored. */
export interface Neighbor {
  readonly name: string
  readonly isRunning: boolean
  /** The mounts and Compose files of the container, with symbolic links resolved. */
  readonly paths: readonly {readonly path: string; readonly isReadOnly: boolean}[]
}

/** The state of the host before a restore. */
export interface HostState {
  readonly host?: RemoteHost | undefined
  /** Maps each backed-up path that the restore might replace to its location on the host. */
  readonly targets: ReadonlyMap<string, RestoreLocation>
  readonly neighbors: readonly Neighbor[]
  /**
   * The paths that belong to the application according to the config file and the host. The backup's own list of paths
   * is not trusted, because a backup could be forged.
   */
  readonly trusted: readonly string[]
  /** The `exclude` setting of the service. */
  readonly exclude: readonly string[]
  readonly storage?: StorageLayout | undefined
  readonly selection?: PathSelection | undefined
}

export interface Roots {
  /** The paths to replace, as a map from the path in the backup to the path on the host. */
  readonly roots: ReadonlyMap<string, string>
  /** The backed-up paths that the restore skips, apart from any subfolders that hold the application's own data. */
  readonly kept: readonly string[]
  /**
   * The host paths that get a `.homelab-restore` marker file during the restore. After an interruption, the marker
   * tells the next attempt that it may overwrite these paths.
   */
  readonly permits: readonly string[]
  readonly warnings: readonly Prose[]
}

/** Returns the paths in a backup that hold the application's own data: its folder, and the mounts that it can write to. */
function ownPaths(record: ApplicationRecord): string[] {
  const {compose, containers, services = [], volumes} = record
  const idle = services.filter(({name}) => !containers.some(({service}) => service === name))
  const mounts = [...containers, ...idle].flatMap((user) => user.mounts)
  const ownVolumes = volumes.filter(({labels}) => compose && labels['com.docker.compose.project'] === compose.name)
  const paths = [
    ...(compose === undefined ? [] : [compose.folder, compose.mountFolder ?? compose.folder]),
    ...mounts.filter(({isReadOnly}) => !isReadOnly).map(({source}) => source),
    ...ownVolumes.filter(({options}) => options['device'] === undefined).map(({path}) => path),
  ]
  return paths.map((path) => storedPathOf(record, path)).filter((path) => !isSystemPath(path))
}

/**
 * Returns the paths that a restore might replace: each backed-up path, such as `/srv/app`, and the application's data
 * folders below it, such as `/srv/app/db`.
 */
export function candidatePaths(record: ApplicationRecord, {selection, storedPaths}: StoredPaths): string[] {
  const inner = [...ownPaths(record), ...(selection?.lost ?? [])].filter((path) =>
    storedPaths.some((stored) => isWithin(path, stored)),
  )
  return [...new Set([...storedPaths, ...inner])]
}

/**
 * Decides which paths an in-place restore replaces. The application's own data is replaced, unless the selection keeps
 * it. A read-only mount, such as a media library, is restored only if it is missing or empty. Fails with `refused`.
 * @param storedPaths the outermost paths of the backup
 */
export function chooseRoots(
  service: string,
  record: ApplicationRecord,
  storedPaths: readonly string[],
  state: HostState,
): Result<Roots, Failure> {
  const {selection = {kept: [], lost: []}} = state
  const own = ownPaths(record)
  const targetOf = (stored: string): RestoreLocation => state.targets.get(stored)!
  const isOwn = (stored: string): boolean => own.some((path) => isWithin(stored, path))
  const matchesPattern = absolutePatternTest(state.exclude)
  const isExcluded = (stored: string): boolean => matchesPattern(stored) || matchesPattern(targetOf(stored).path)
  const folder = record.compose && storedPathOf(record, record.compose.folder)
  const projectFolder = folder && (state.targets.get(folder)?.path ?? folder)

  function isReplaced(stored: string): boolean {
    const {content, detachedVolume, hasPermit, path} = targetOf(stored)
    if (isExcluded(stored) || isKept(stored, selection)) return false
    if (isOwn(stored) || hasPermit) return true
    if (detachedVolume !== undefined) return false
    if (selection.lost.includes(stored)) return true
    if (content === 'files') return false

    // A single bind-mounted file is probably the application's config file, so restore it. But never overwrite a system
    // file, or a file that another application also uses.
    const isShared = state.neighbors.some(({paths}) => paths.some((used) => used.path === path))
    return content === 'nothing' || !(isShared || isSensitive(path))
  }

  const kept = storedPaths.filter((stored) => !isReplaced(stored))
  const wanted = [...new Set([...own, ...selection.lost])]
  const inner = outermost(wanted.filter((path) => kept.some((stored) => isWithin(path, stored)) && isReplaced(path)))
  const chosen = [...storedPaths.filter((stored) => !kept.includes(stored)), ...inner]
  // When looking for conflicts with other containers, ignore the folders that this service excludes or keeps. The restore
  // does not write to them.
  const canonical = (path: string): string => state.storage?.canonicalPath(path) ?? path
  const neighbors = relevantNeighbors(state, selection.kept)
  const skipped = kept.filter((stored) => !isKept(stored, selection))
  const warnings = skipped.map((stored) =>
    isExcluded(stored)
      ? `${stored} is left as it is, because it is excluded from the backup`
      : prose`${stored} is left as it is, because ${service} mounts it read-only. To restore it too: ${restoreCommand(service, stored)}`,
  )
  for (const stored of chosen) {
    const target = targetOf(stored)
    const users = usersOf(canonical(target.path), neighbors, projectFolder && canonical(projectFolder))
    // Nobody can lose data in an empty folder.
    const atRisk = selection.lost.includes(stored) ? [] : users
    const checked = checkTarget(service, target, state).andThen(() => checkWriters(service, target.path, atRisk, state))
    if (checked.isErr()) return err(checked.error)
    if (users.length > 0) warnings.push(`the restore replaces ${target.path}, which is also used by ${namesOf(users)}`)
  }

  const paths = chosen.map((stored) => targetOf(stored).path)
  if (outermost(paths).length < paths.length) {
    return fail(
      'refused',
      `symbolic links make several paths of ${service} point to the same folder, so restoring them would conflict`,
      {
        hint: `Check these paths, or restore with --to DIR: ${chosen.join(', ')}`,
      },
    )
  }

  return ok({
    roots: new Map(chosen.map((stored) => [stored, targetOf(stored).path])),
    kept: [...new Set([...kept, ...selection.kept])],
    permits: paths.filter((path, index) => !isOwn(chosen[index]!) || isSensitive(path)),
    warnings,
  })
}

/**
 * Returns the parts of `roots` that other containers can write to. A stopped container counts too, because it may have
 * written since the backup.
 */
export function writtenByOthers(
  roots: readonly string[],
  projectFolder: string | undefined,
  state: Pick<HostState, 'exclude' | 'neighbors' | 'storage'>,
): SharedPath[] {
  const canonical = (path: string): string => state.storage?.canonicalPath(path) ?? path
  const neighbors = relevantNeighbors(state, [])
  const writes: {readonly path: string; readonly name: string}[] = []
  for (const root of roots) {
    const folder = canonical(root)
    for (const {name, paths} of usersOf(folder, neighbors, projectFolder && canonical(projectFolder))) {
      for (const {path} of paths.filter(({isReadOnly}) => !isReadOnly)) {
        writes.push({name, path: isWithin(path, folder) ? root + path.slice(folder.length) : root})
      }
    }
  }

  const shared = outermost(writes.map(({path}) => path)).sort()
  return shared.map((path) => {
    const names = writes.filter((write) => isWithin(write.path, path)).map(({name}) => name)
    return {path, writers: [...new Set(names)].sort()}
  })
}

/** Returns the neighbors with canonical paths, without the platform's overview mounts and excluded or `kept` paths. */
function relevantNeighbors(
  {exclude, neighbors, storage}: Pick<HostState, 'exclude' | 'neighbors' | 'storage'>,
  kept: readonly string[],
): Neighbor[] {
  const canonical = (path: string): string => storage?.canonicalPath(path) ?? path
  const isExcluded = absolutePatternTest(exclude.map((pattern) => canonical(pattern)))
  return neighbors.map((neighbor) => ({
    ...neighbor,
    paths: neighbor.paths
      .filter(({path}) => storage?.isOverview(path) !== true)
      .map((used) => ({...used, path: canonical(used.path)}))
      .filter(({path}) => !isExcluded(path) && !kept.some((folder) => isWithin(path, canonical(folder)))),
  }))
}

/** Fails with `refused` if restoring to a path is unsafe or impossible. */
export function checkTarget(
  service: string,
  {detachedVolume, hasPermit, path}: RestoreLocation,
  {host, trusted}: Pick<HostState, 'host' | 'trusted'>,
): Result<void, Failure> {
  if (!isPlainPath(path) || path === '/' || path.includes(PERMIT)) {
    return fail('refused', `restoring ${service} would replace ${path}, which is not a safe path`, {
      hint: 'Restore the backup to a folder with --to DIR',
    })
  }

  if (detachedVolume !== undefined) {
    return fail('refused', `cannot restore the volume ${detachedVolume}: Docker mounts it only while it is in use`, {
      hint: `To restore everything else, add ${path} to the exclude setting of ${service} for this restore. To get the files of the volume, use --to DIR`,
    })
  }

  if (!isSensitive(path) || hasPermit || trusted.some((folder) => isWithin(path, folder))) return ok()

  const allow = runOnHost(host)`mkdir -p ${posix.dirname(path)} && touch ${path + PERMIT}`
  return fail('refused', `the restore would write to ${path}, a system path that ${service} does not currently use`, {
    hint: prose`If the path belongs to ${service}, allow it on the Docker host: ${allow}. To skip it, add it to the exclude setting`,
  })
}

function checkWriters(
  service: string,
  path: string,
  users: readonly Neighbor[],
  {host}: HostState,
): Result<void, Failure> {
  const writers = users.filter(({isRunning, paths}) => isRunning && paths.some(({isReadOnly}) => !isReadOnly))
  if (writers.length === 0) return ok()

  const stop = runOnHost(host)`docker stop ${writers.map(({name}) => name)}`
  return fail('refused', `cannot replace ${path}: other running containers write to it (${namesOf(writers)})`, {
    hint: prose`To restore the path for those containers too, first run: ${stop}. To leave it unchanged, add the shared path to the exclude setting of ${service}`,
  })
}

/**
 * Finds the containers of other applications that use files under `root`, the path being restored. Returns each with
 * only its affected paths.
 */
function usersOf(root: string, neighbors: readonly Neighbor[], projectFolder: string | undefined): Neighbor[] {
  // Ignore containers that mount a parent folder of the Compose project. Tools such as Portainer and Dockge do that,
  // but store no data of their own in the project.
  const isOverview = (path: string): boolean =>
    isSystemPath(path) || (projectFolder !== undefined && path !== projectFolder && isWithin(projectFolder, path))
  const overlaps = (path: string): boolean => isWithin(path, root) || (isWithin(root, path) && !isOverview(path))
  return neighbors
    .map((neighbor) => ({...neighbor, paths: neighbor.paths.filter(({path}) => overlaps(path))}))
    .filter(({paths}) => paths.length > 0)
}

function namesOf(containers: readonly Neighbor[]): string {
  return containers.map(({name}) => name).join(', ')
}

function restoreCommand(service: string, path: string): Advice {
  return homelab`autopilot restore ${service} --in-place --path ${path}`
}
