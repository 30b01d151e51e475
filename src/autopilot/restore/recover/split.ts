import {posix} from 'node:path'
/** Decides for each folder and volume of a service whether a recovery restores or keeps it. */
import {ok, okAsync, safeTry, type ResultAsync} from 'neverthrow'
import {compact} from '../../../domain/compact.js'
import {fail, type Failure} from '../../../domain/failure.js'
import {isWithinAny} from '../../backup/changes/paths.js'
import {readFileList} from '../../backup/lookup.js'
import type {Autopilot} from '../../core/autopilot.js'
import {isKept, type PathSelection} from '../../core/drivers/path-selection.js'
import {isWithin, outermost} from '../../core/programs/paths.js'
import {isAnonymousVolumePath, isVolumePath} from '../../core/settings/volumes.js'
import {readApplication} from '../../platforms/docker/application.js'
import {docker} from '../../platforms/docker/backup/definitions.js'
import {databasePath} from '../../platforms/files/in-place/ages.js'
import {innermost} from '../../platforms/files/in-place/tree.js'
import {locateMounts} from '../../platforms/files/usual-disk.js'
import {pathsWithData} from './hosts.js'
import {movedPath, type Moves} from './moves.js'
import {mountedVolumes, storedPaths, unsavedPaths, type ServiceBackup} from './paths.js'
import {isOnSameHost} from './shared.js'
import type {PlannedService, SharedPath, Split} from './types.js'

export interface SplitSubject extends ServiceBackup {
  readonly autopilot: Autopilot
}

interface SplitOptions {
  /** The splits of the services on the same host that this recovery restores first, by service name. */
  readonly earlier: ReadonlyMap<string, Split>
  /** True if those restores have not happened yet. */
  readonly isPlan?: boolean
  /** Paths whose data has not survived, because this recovery has put it there. */
  readonly outdated?: readonly string[]
}

/**
 * Looks at the host, and sorts the paths of a service. Changes nothing. Fails with `refused` if a volume has survived
 * where Docker no longer looks for it. Also passes on the failures of `Programs.run`.
 */
export function splitPaths(subject: SplitSubject, options: SplitOptions): ResultAsync<Split, Failure> {
  const {autopilot, backup, service} = subject
  const {earlier, isPlan = false, outdated = []} = options
  const unsaved = unsavedPaths(subject)
  const paths = separatePaths(subject, earlier).filter((path) => !unsaved.includes(path))
  const leftOut = (backup.components ?? []).filter((component) => component.leftOut).map(({name}) => name)
  return safeTry(async function* () {
    const moves = {...service.movedPaths, ...(yield* movedVolumes(subject))}
    const all = [...paths, ...unsaved]
    const located = all.map((path) => movedPath(path, moves))
    const found = yield* pathsWithData(autopilot, service, located, leftOut)
    const occupied = all.filter((path) => found.includes(movedPath(path, moves)))

    // The other backup may turn out to hold nothing of a shared path.
    const shared = sharedPaths(all, earlier).filter(({path}) => isPlan || occupied.some((full) => isWithin(full, path)))
    const isOwn = (path: string): boolean => !shared.some((entry) => entry.path === path)
    const isOutdated = (path: string): boolean =>
      outdated.includes(innermost(path, new Set(storedPaths(subject))) ?? '')
    const hasSurvived = (path: string): boolean => isOwn(path) && occupied.includes(path) && !isOutdated(path)
    const survivors = paths.filter(hasSurvived)
    const detached = mountedVolumes(subject).filter((path) => !hasSurvived(path))
    const others = paths.filter((path) => isOwn(path) && !hasSurvived(path) && !detached.includes(path))
    const candidates = reachable(others, [...survivors, ...shared.map(({path}) => path)])

    const {containers, restored} = await chooseRestored(subject, {paths, survivors, candidates})
    return ok({
      restored,
      overwritten: restored.filter((path) => occupied.includes(path)),
      survivors,
      unsaved: unsaved.filter(hasSurvived),
      excluded: unsaved,
      ...(detached.length > 0 && {detached}),
      shared: shared.filter(({path}) => paths.includes(path)),
      containers,
      moves,
      mountPoints: yield* mountPointsOf(subject, {restored, moves}),
    })
  })
}

/** False if everything has survived that only a restore could bring back. */
export function needsRestore({containers, ageConflict, restored, survivors}: Split): boolean {
  return restored.length > 0 || survivors.length === 0 || containers === 'restore' || ageConflict !== undefined
}

/** True if a file of the backup belongs to a folder or volume that has survived. */
export function isSurviving(file: string, {restored, shared, survivors}: Split): boolean {
  return isKept(file, {kept: survivors, lost: [...restored, ...shared.map(({path}) => path)]})
}

/** Returns the instructions for the restore. Damaged survivors and data of two ages leave the service stopped. */
export function selectionOf(split: Split, {startsLater}: PlannedService): PathSelection {
  const {containers, detached = [], loss, ageConflict, overwritten, restored, shared, survivors} = split
  return {
    kept: [...survivors, ...detached, ...shared.map(({path}) => path)],
    lost: restored.filter((path) => !overwritten.includes(path)),
    keepsContainers: containers === 'keep' && overwritten.length === 0,
    staysStopped: startsLater === true || loss !== undefined || ageConflict !== undefined,
  }
}

/** Returns where the filesystem of each restored path is mounted now. Passes on the failures of `Programs.run`. */
export function mountPointsOf(
  {autopilot, service}: SplitSubject,
  {moves, restored}: Pick<Split, 'moves' | 'restored'>,
): ResultAsync<string[], Failure> {
  const paths = restored.map((path) => movedPath(path, moves))
  const located = locateMounts(paths, service.host, autopilot.programs)
  return located.map((locations) => paths.map((path) => locations.get(path)?.mountPoint ?? '/'))
}

/** Returns the paths of a service, and those of other services inside them. Each gets its own decision. */
function separatePaths(subject: SplitSubject, earlier: SplitOptions['earlier']): string[] {
  const {autopilot, service} = subject
  const own = storedPaths(subject)
  const neighbors = autopilot.settings.services.filter(
    (other) => other.name !== service.name && isOnSameHost(other, service),
  )
  const foreign = [
    ...neighbors.flatMap(({compose, paths}) => compact([compose, ...paths])),
    ...[...earlier.values()].flatMap(({excluded, restored, survivors}) => [...restored, ...survivors, ...excluded]),
  ]
  return [...new Set([...own, ...foreign.filter((path) => isWithinAny(path, own))])]
}

function sharedPaths(paths: readonly string[], earlier: SplitOptions['earlier']): SharedPath[] {
  const shared: SharedPath[] = []
  for (const path of paths) {
    const provider = [...earlier].find(([, split]) => isRestored(path, split))
    if (provider !== undefined) shared.push({path, service: provider[0]})
  }

  return shared
}

/** True if the restore of a service writes to a path. */
function isRestored(file: string, {excluded, restored, shared, survivors}: Split): boolean {
  const kept = [...survivors, ...excluded, ...shared.map(({path}) => path)]
  return isWithinAny(file, restored) && !isKept(file, {kept, lost: restored})
}

/** A restore never enters a kept folder inside a restored one. What that folder lacks is then reported as a loss. */
function reachable(lost: readonly string[], kept: readonly string[]): string[] {
  const sealed = kept.filter((path) => isWithinAny(path, lost))
  return lost.filter((path) => !isWithinAny(path, sealed))
}

/** A path that is empty in the backup too is no reason for a restore, but gets its owner back if there is one. */
async function chooseRestored(
  subject: SplitSubject,
  {candidates, paths, survivors}: Record<'candidates' | 'paths' | 'survivors', readonly string[]>,
): Promise<Pick<Split, 'containers' | 'restored'>> {
  const {autopilot, backup, service} = subject
  const containers = await findContainers(subject)
  if (survivors.length === 0) return {containers, restored: candidates}

  const listed = candidates.length === 0 ? ok([]) : await readFileList(autopilot, service, backup)
  if (listed.isErr()) return {containers, restored: candidates}

  const separate = new Set(paths)
  const databases = compact((backup.components ?? []).map((component) => databasePath(component)))
  const filled = new Set(databases.map((path) => innermost(path, separate)))
  const stored = new Set(filled)
  for (const {path, type} of listed.value) {
    const owner = innermost(path, separate)
    stored.add(owner)
    if (type !== 'directory') filled.add(owner)
  }

  const restored = candidates.filter((path) => stored.has(path))
  if (restored.some((path) => filled.has(path))) return {containers, restored}
  if (containers !== 'restore') return {containers, restored: []}

  const hasSharedPaths = survivors.length + candidates.length < paths.length
  return !hasSharedPaths && (await canCompose(subject, survivors))
    ? {containers: 'compose', restored: []}
    : {containers, restored}
}

async function findContainers({autopilot, service}: SplitSubject): Promise<Split['containers']> {
  if (service.type !== 'docker') return 'none'

  const application = await readApplication(service, autopilot.programs)
  return application.isOk() && application.value.containers.length > 0 ? 'keep' : 'restore'
}

/** True if Compose would find all surviving data. It would replace an anonymous volume or a lost link with an empty one. */
async function canCompose({autopilot, service}: SplitSubject, survivors: readonly string[]): Promise<boolean> {
  if (service.compose === undefined || survivors.some((path) => isAnonymousVolumePath(path))) return false
  return (await autopilot.drivers.source(service).check()).isOk()
}

/** Returns the new paths of the volumes, if Docker's root folder has moved since the backup. */
function movedVolumes(subject: SplitSubject): ResultAsync<Moves, Failure> {
  const {autopilot, service} = subject
  const volumes = outermost(storedPaths(subject)).filter((path) => isVolumePath(path))
  if (service.type !== 'docker' || volumes.length === 0) return okAsync({})

  const daemon = {host: service.host, programs: autopilot.programs}
  return safeTry(async function* () {
    // If Docker is missing, the restore says so.
    const [root] = await docker(['info', '--format', '{{.DockerRootDir}}'], daemon).unwrapOr([])
    if (!root?.startsWith('/')) return ok({})

    const pairs = volumes.map((path) => [path, posix.join(root, ...path.split('/').slice(-3))] as const)
    const moved = pairs.filter(([old, current]) => old !== current)
    const occupied = yield* pathsWithData(autopilot, service, moved.flat())
    const [stranded] = moved.find(([old, current]) => occupied.includes(old) && !occupied.includes(current)) ?? []
    if (stranded === undefined) return ok(Object.fromEntries(moved))

    return fail('refused', `${stranded} has survived, but Docker now keeps its volumes in ${root}`, {
      hint: `Set "data-root" in /etc/docker/daemon.json to ${posix.join(stranded, '../../..')}, and restart Docker`,
    })
  })
}
