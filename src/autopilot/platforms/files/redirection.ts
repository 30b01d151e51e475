/** The rule for links through which a container could make us read or write where it cannot do so itself. */

import {posix} from 'node:path'
import {err, ok, okAsync, safeTry, type ResultAsync} from 'neverthrow'
import {compact} from '../../../domain/compact.js'
import {fail, failure, type Failure} from '../../../domain/failure.js'
import {aliasesOf, HOST_PROCESS, parseMountinfo} from '../../core/programs/mountinfo.js'
import {isWithin, query} from '../../core/programs/paths.js'
import type {Programs} from '../../core/programs/program.js'
import type {RemoteHost} from '../../core/programs/remote-host.js'
import {canonicalPath} from '../../core/settings/platform.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import {volumeFolderOf} from '../../core/settings/volumes.js'
import {describeContainers} from '../databases/containers.js'
import {Shell} from '../databases/shell.js'
import {readVolumes} from '../docker/application.js'
import type {Docker} from '../docker/backup/definitions.js'
import {tracePaths, writableMounts, type MountingContainer, type Trace} from '../docker/compose/routes.js'
import {isSystemPath} from '../docker/compose/types.js'

export interface LinkSettings extends Pick<ServiceSettings, 'allowedLinkTargets' | 'platform'> {
  readonly host?: RemoteHost | undefined
}

export interface ResolvedPath {
  readonly path: string
  readonly realPath: string
}

/** A path that leads through a link that a container can change, to a place where that container cannot write. */
export interface Redirection extends ResolvedPath {
  /** The real path that `path` would have if that link were a folder. */
  readonly location: string
  /** The names of such containers. Empty if the link is in an unused volume, or in a container's own file system. */
  readonly containers: readonly string[]
}

export interface RecordedRedirection extends Redirection {
  /**
   * Set if the owner's link to the mounts around `path` explains `realPath` too: the real paths that those mounts would
   * have had then.
   */
  readonly formerMounts?: readonly string[] | undefined
}

export type OnRedirected = (found: Redirection) => void

interface Resolution {
  readonly realPaths: string[]
  readonly redirected: Redirection[]
  /** True if all paths exist, and none leads through a link. */
  readonly arePlain: boolean
}

type ContainerStates = 'running' | 'also stopped'

interface TracedMount extends Trace {
  readonly container: string
}

/**
 * Matches the folders in which Docker and containerd keep a container's own files. These names also identify them after
 * the data folder has moved, and tell them from an owner's folders beside them.
 */
const CONTAINER_STORAGE = [
  /\/(?:overlay2?|fuse-overlayfs|containers|(?:vfs|btrfs|zfs|aufs|devicemapper|rootfs)\/[\w-]+)\/[\da-f]{64}(?:\/|$)/,
  /\/[\da-f]{64}\/(?:diff|merged)(?:\/|$)/,
  /\/io\.containerd\./,
]

const MOUNTINFO = String.raw`cat ${HOST_PROCESS}/mountinfo; printf '\0'`

/** True for a real path in a container's own file system. */
export function isInContainerStorage(path: string): boolean {
  return CONTAINER_STORAGE.some((pattern) => pattern.test(path))
}

/**
 * Resolves absolute paths, which need not exist, and finds those that are redirected. Use the returned real paths,
 * because a link may change before it is resolved again. Fails like `Shell.run`.
 * @param removed containers that count although they do not exist now
 */
export function resolvePaths(
  paths: readonly string[],
  service: LinkSettings,
  programs: Programs,
  removed: readonly MountingContainer[] = [],
): ResultAsync<Resolution, Failure> {
  return safeTry(async function* () {
    const traces = yield* tracePaths(paths, {host: service.host, programs})
    const hasLinks = traces.some(({links}) => links.length > 0)
    const mounts = hasLinks ? yield* traceMounts(service, programs, removed) : []
    return ok({
      realPaths: traces.map(({realPath}) => realPath),
      redirected: redirectionsIn(traces, mounts, service),
      arePlain: traces.every(({isPlain}) => isPlain),
    })
  })
}

/**
 * Finds the redirected paths among those that led through a link when a backup was made. That link may be gone, so each
 * name on the way counts as one. Fails like `Shell.run`.
 * @param recorded the containers in the backup
 */
export function recordedRedirections(
  links: readonly ResolvedPath[],
  service: LinkSettings,
  programs: Programs,
  recorded: readonly MountingContainer[] = [],
): ResultAsync<RecordedRedirection[], Failure> {
  if (links.length === 0) return okAsync([])

  function asRecorded<T extends Trace>(trace: T): T | undefined {
    const {path, steps} = trace
    const realPath = links.find((link) => link.path === path)?.realPath
    if (realPath === undefined) return undefined
    return {...trace, realPath, links: steps.map((step) => ({link: step, location: path}))}
  }

  return safeTry(async function* () {
    const paths = links.map(({path}) => path)
    const traces = yield* tracePaths(paths, {host: service.host, programs})
    const current = yield* traceMounts(service, programs, recorded)
    const mounts = [...current, ...compact(current.map((mount) => asRecorded(mount)))]
    const found = redirectionsIn(compact(traces.map((trace) => asRecorded(trace))), mounts, service)
    return ok(
      found.map((redirection) => {
        const present = traces[paths.indexOf(redirection.path)]!
        return {...redirection, formerMounts: formerMountsOf(present, redirection.realPath, current, service)}
      }),
    )
  })
}

/** Returns undefined unless a path differs from its recorded real path only above each mount that is around it now. */
function formerMountsOf(
  present: Trace,
  recordedPath: string,
  mounts: readonly TracedMount[],
  service: LinkSettings,
): string[] | undefined {
  const around = mountsAround(present.realPath, mounts, service)
  const isChangeable = present.links.some(
    ({link}) => isInDockerData(link) || mountsAround(link, mounts, service).length > 0,
  )
  if (isChangeable || around.length === 0) return undefined

  const former: string[] = []
  for (const {links, path} of around) {
    const below = present.path.slice(path.length)
    if (links.length === 0 || !isWithin(present.path, path) || !recordedPath.endsWith(below)) return undefined

    former.push(recordedPath.slice(0, recordedPath.length - below.length) || '/')
  }

  return former
}

/**
 * Checks a path that a restore has resolved. Fails with `refused` if it is redirected, or like `Shell.run`.
 * @param name a name in that folder, to which the restore writes without following a link
 */
export function checkNotRedirected(
  {path, realPath}: ResolvedPath,
  service: LinkSettings,
  programs: Programs,
  name?: string,
): ResultAsync<void, Failure> {
  return safeTry(async function* () {
    if (path === realPath) return ok()

    const [trace] = yield* tracePaths([path], {host: service.host, programs})
    if (trace?.realPath !== realPath) return fail('refused', `a link on the way to ${path} changed during the restore`)

    const written =
      name === undefined ? trace : {...trace, path: posix.join(path, name), realPath: posix.join(realPath, name)}
    const [found] = redirectionsIn([written], yield* traceMounts(service, programs), service)
    return found === undefined ? ok() : err(redirectionFailure(found))
  })
}

/** Returns those of some real paths that a container can create or replace. Fails like `Shell.run`. */
export function writableByContainers(
  realPaths: readonly string[],
  service: LinkSettings,
  programs: Programs,
): ResultAsync<string[], Failure> {
  if (realPaths.length === 0) return okAsync([])

  return traceMounts(service, programs).map((mounts) =>
    realPaths.filter((path) => isInDockerData(path) || mountsAround(path, mounts, service).length > 0),
  )
}

/**
 * Returns the real path of each mount through which a container of any project can write, except those of the host's
 * system, such as /dev. Fails like `Shell.run`.
 */
export function writableFolders(
  {host, programs}: Docker,
  states: ContainerStates,
): ResultAsync<Pick<TracedMount, 'container' | 'realPath'>[], Failure> {
  return traceMounts({host}, programs, [], states).map((mounts) =>
    mounts.filter(({realPath}) => !isSystemPath(realPath)),
  )
}

export function redirectionFailure(found: Redirection): Failure {
  return failure('refused', redirectionText(found), {hint: redirectionRemedy(found)})
}

export function redirectionText({containers: [container], path, realPath}: Redirection): string {
  const writer = container === undefined ? 'a container' : `the container ${container}`
  return `${path} leads to ${realPath}, through a link that ${writer} can change`
}

export function redirectionRemedy({realPath}: Redirection): string {
  if (isInContainerStorage(realPath)) return 'Delete that link, and check its container for a break-in'
  return `If you made that link, add ${realPath} to allowed_link_targets of the service. Otherwise, delete the link`
}

function redirectionsIn(
  traces: readonly Trace[],
  mounts: readonly TracedMount[],
  service: LinkSettings,
): Redirection[] {
  // A mount whose source is itself behind a container's link proves nothing about what its container may write.
  const direct = mounts.filter(({links}) =>
    links.every(({link}) => !isInDockerData(link) && mountsAround(link, mounts, service).length === 0),
  )

  function redirectionOf({links, path, realPath}: Trace): Redirection | undefined {
    if (service.allowedLinkTargets?.some((target) => contains(target, realPath, service))) return undefined

    const entitled = direct.filter((mount) => contains(mount.realPath, realPath, service))
    for (const {link, location} of links) {
      const writers = new Set(mountsAround(link, mounts, service).map(({container}) => container))
      const containers = [...writers].filter((name) => !entitled.some(({container}) => container === name))
      const volume = volumeFolderOf(link)
      const staysInVolume = volume !== undefined && isWithin(realPath, volume)
      const hasUnknownWriter = writers.size === 0 && isInDockerData(link) && !staysInVolume
      if (containers.length > 0 || hasUnknownWriter) return {path, realPath, location, containers}
    }

    return undefined
  }

  return compact(traces.map((trace) => redirectionOf(trace)))
}

/**
 * Returns the writable mounts of all projects, once for each path that they have on the host. A link outlives its
 * container's run, so stopped containers count.
 */
function traceMounts(
  {host}: LinkSettings,
  programs: Programs,
  removed: readonly MountingContainer[] = [],
  states: ContainerStates = 'also stopped',
): ResultAsync<TracedMount[], Failure> {
  return safeTry(async function* () {
    const existing = yield* mountingContainers(new Shell(programs, host, undefined), states)
    const all = writableMounts([...existing, ...removed])
    // A container that can write to `/` controls the host anyway.
    const mounts = all.filter(({name}) => !all.some((other) => other.name === name && other.source === '/'))
    const sources = mounts.map(({source}) => source)
    const traces = yield* tracePaths(sources, {host, programs})
    const [table = ''] = traces.length === 0 ? [] : yield* query(MOUNTINFO, [], host, programs)
    const hostMounts = parseMountinfo(table)
    return ok(
      traces.flatMap((trace, index) => {
        const realPaths = [trace.realPath, ...aliasesOf(trace.realPath, hostMounts)]
        return realPaths.map((realPath) => ({...trace, realPath, container: mounts[index]!.name}))
      }),
    )
  })
}

/** Returns the containers of a host. The `source` of a volume that binds a folder is that folder. */
function mountingContainers(host: Shell, states: ContainerStates): ResultAsync<MountingContainer[], Failure> {
  return safeTry(async function* () {
    const containers = yield* describeContainers(host, states === 'also stopped')
    const names = compact(containers.flatMap(({mounts}) => (mounts ?? []).map(({Name}) => Name || undefined)))
    const volumes = yield* await readVolumes({host: host.host, containers: []}, host.programs, names)
    return ok(
      containers.map(({mounts, name}) => ({
        name: name.replace(/^\//, ''),
        mounts: (mounts ?? []).map(({Name, RW, Source}) => ({
          source: volumes.find((volume) => volume.name === Name)?.path ?? Source,
          isReadOnly: !RW,
        })),
      })),
    )
  })
}

/** Returns the mounts through which a real path can be replaced. A container cannot replace its own mount. */
function mountsAround(path: string, mounts: readonly TracedMount[], service: LinkSettings): TracedMount[] {
  return mounts.filter(({realPath}) => contains(realPath, posix.dirname(path), service))
}

/** True for a real path inside a volume or a container's own file system, whose container may be gone. */
function isInDockerData(path: string): boolean {
  return isInContainerStorage(path) || volumeFolderOf(posix.dirname(path)) !== undefined
}

/** Compares canonical paths, because Unraid has several paths for each share, and links between them. */
function contains(folder: string, path: string, service: LinkSettings): boolean {
  return isWithin(canonicalPath(service, path), canonicalPath(service, folder))
}
