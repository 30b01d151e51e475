import {posix} from 'node:path'
import {err, errAsync, ok, okAsync, safeTry, type ResultAsync} from 'neverthrow'
import {compact} from '../../../../domain/compact.js'
import {fail, type Failure} from '../../../../domain/failure.js'
import {shellScript} from '../../../../domain/shell/script.js'
import {prose, sentences, type Prose} from '../../../../domain/text/advice.js'
import {METADATA_FOLDER, type Metadata, PERMIT} from '../../../core/drivers/metadata.js'
import {isKept, type PathSelection} from '../../../core/drivers/path-selection.js'
import {absolutePatternTest} from '../../../core/programs/exclude-patterns.js'
import {NO_FOLLOW} from '../../../core/programs/no-follow.js'
import {isWithin, outermost, query} from '../../../core/programs/paths.js'
import type {Programs} from '../../../core/programs/program.js'
import {inPhase} from '../../../core/programs/progress.js'
import {runOnHost} from '../../../core/programs/sudo.js'
import type {Component} from '../../../core/settings/component.js'
import type {ServiceSettings} from '../../../core/settings/settings.js'
import type {ImageOf} from '../../databases/restore.js'
import type {RestorePreview, RestoreSteps, ServiceFiles} from '../../files/kind.js'
import {checkDisks} from '../../files/mounts.js'
import {skippedRootText} from '../../files/redirected-roots.js'
import {checkNotRedirected} from '../../files/redirection.js'
import {isRunning, type Container} from '../compose/types.js'
import {LABEL, listContainers} from '../containers.js'
import {checkReplaceable} from '../power/providers.js'
import {affectedByStop, hostContainers} from '../power/stop-start.js'
import {locationOf} from '../restart-policy.js'
import {misnamedImages} from '../updates/misnamed.js'
import {layerWarnings} from '../updates/replaced-data.js'
import {canKeepContainers, checkIdentity, checkNames} from './conflicts.js'
import createLinks from './create-links.sh'
import {createResources, isMember, membersOf, recreateContainers, type Recreate} from './create.js'
import {docker, type Docker} from './definitions.js'
import {currentRecord, describeApplication, realPaths} from './describe.js'
import {trustedPart, wasChangeable} from './distrust.js'
import {Downtime} from './downtime.js'
import {
  inspectPaths,
  isBindVolume,
  locateTargets,
  locateVolumes,
  neighborsOf,
  type HostVolume,
  type RestoreHost,
} from './host.js'
import {findImage, obtainImage} from './images.js'
import {detachedMounts, ignoredExclusions} from './mount-warnings.js'
import {isPlainPath, readRecord, storedPathOf, type ApplicationRecord} from './record.js'
import {checkOwnLinks, withoutRedirected} from './redirected.js'
import {candidatePaths, checkTarget, chooseRoots, IN_VOLUME, isSensitive, type Roots} from './roots.js'
import {readSharing} from './sharing.js'
import {rebuildImage, replacedContainers, startApplication, type Reconnect} from './start.js'

/**
 * Shell script that marks each path as being restored, by creating the file `PATH.homelab-restore` next to it. After an
 * interruption, this file allows the next attempt to overwrite the half-restored path. Errors are ignored, because the
 * restore itself does not need these files.
 */
const CREATE_PERMITS = `${NO_FOLLOW}
for path; do
  (make_and_enter "$(dirname -- "$path")" && create_file "./\${path##*/}${PERMIT}") 2>/dev/null || :
done`
const REMOVE_PERMITS = `${NO_FOLLOW}
for path; do
  (enter "$(dirname -- "$path")" && rm -f "./\${path##*/}${PERMIT}") 2>/dev/null || :
done`

const LINK = shellScript([NO_FOLLOW, createLinks])

/** A symbolic link on the host, through which containers reach a restored path. */
interface Link {
  readonly path: string
  /** The resolved `path` from before the restore, which may bring back links that an application has planted. */
  readonly location: string
  readonly target: string
}

interface Context extends RestoreHost {
  readonly service: ServiceSettings
  readonly files: Pick<ServiceFiles, 'paths' | 'restorable'>
  readonly selection: PathSelection | undefined
}

/** The plan for restoring a Docker application on its host. */
interface Survey extends Roots, Required<Pick<RestoreSteps, 'problems'>> {
  readonly members: readonly Container[]
  readonly volumes: readonly HostVolume[]
  readonly links: readonly Link[]
  /** The paths that led through a container's link when the backup was made. */
  readonly redirected: readonly string[]
}

/**
 * Prepares to recreate the Docker containers described in a backup's metadata. Changes nothing until the returned
 * function is called.
 */
type PrepareCreation = (
  service: ServiceSettings,
  metadata: Metadata,
  programs: Programs,
) => ResultAsync<Recreate, Failure>

/**
 * Returns the functions that restore a Docker service in place.
 * @param prepareCreation overrides how containers are created, for hosts such as Unraid that have their own tools
 * @param reconnectorOf returns the function with which such a host recreates the users of a service's network
 */
export function dockerRestore(
  prepareCreation: PrepareCreation = () => okAsync(recreateContainers),
  reconnectorOf?: (service: ServiceSettings, programs: Programs) => Reconnect | undefined,
): Pick<ServiceFiles, 'describe' | 'misnamedImages' | 'needsOwners' | 'prepareRestore' | 'previewRestore' | 'sharing'> {
  return {
    describe: describeApplication,
    sharing: readSharing,
    misnamedImages,
    needsOwners: true,
    previewRestore(this: ServiceFiles, service, {components, selection, storedPaths}, programs) {
      return preview({service, programs, host: service.host, files: this, selection}, storedPaths, components)
    },
    prepareRestore(this: ServiceFiles, service, {metadata, selection, storedPaths, unfinished}, programs) {
      const context = {service, programs, host: service.host, files: this, selection, unfinished}
      return prepareCreation(service, metadata, programs).andThen((recreate) =>
        prepare(context, {metadata, recreate, reconnect: reconnectorOf?.(service, programs)}, storedPaths),
      )
    },
  }
}

/**
 * Previews a restore based on the application's current containers. The backup's own Docker metadata is not used,
 * because that would require reading the whole backup.
 */
function preview(
  context: Context,
  names: readonly string[],
  components: readonly Component[],
): ResultAsync<RestorePreview, Failure> {
  const {programs, selection, service} = context
  return safeTry(async function* () {
    yield* docker(['version'], context)
    const storedPaths = yield* outermostPaths(names, context)
    const wanted = outermost([...storedPaths, ...(selection?.lost ?? [])].filter((path) => !isKept(path, selection)))
    const excludedMounts = (service.excludedMounts ?? []).filter((mount) => !isKept(mount, selection))
    const ignored = yield* ignoredExclusions({...service, excludedMounts}, wanted, programs)
    const current = await currentRecord(service, programs)
    if (current.isErr()) return ok({stopped: [], replaced: wanted, warnings: ignored})

    // The backup may contain paths that the application no longer uses. Assume that the restore will replace them,
    // because checking would require reading the backup.
    const used = (await context.files.paths(service, programs)).unwrapOr([])
    const known = storedPaths.filter((stored) => used.some((path) => isWithin(stored, path)))
    const {record, skipped} = yield* withoutRedirected(current.value, wanted, context)
    const {members, problems, roots, warnings} = yield* survey(context, record, known)
    const stopped = affectedByStop(members, yield* hostContainers(context)).map(({name}) => name)
    const isExcluded = absolutePatternTest(service.exclude)
    const unused = wanted.filter((path) => !known.some((root) => isWithin(path, root)) && !isExcluded(path))
    const unsafe = compact(unused.map((path) => skipped.get(path)))
    const others = unused.filter((path) => !skipped.has(path))
    const detached = selection?.keepsContainers ? [] : detachedMounts(current.value, components, used)
    const replaceable = selection?.keepsContainers ? [] : members
    const inLayers = await layerWarnings(replaceable, {...context, waived: service.notBackedUp ?? []})
    return ok({
      stopped: stopped.sort(),
      replaced: [...roots.values(), ...others],
      warnings: [...warnings, ...unsafe, ...ignored, ...detached, ...inLayers],
      isPartial: problems.length + unsafe.length > 0,
    })
  })
}

function prepare(
  context: Context,
  {
    metadata,
    reconnect,
    recreate,
  }: {readonly metadata: Metadata; readonly recreate: Recreate; readonly reconnect: Reconnect | undefined},
  components: readonly string[],
): ResultAsync<RestoreSteps, Failure> {
  const {host, programs, selection, service} = context
  return safeTry(async function* () {
    const storedPaths = yield* outermostPaths(components, context)
    const stored = yield* readRecord(metadata, programs)
    if (stored !== undefined) yield* checkIdentity(service, stored)

    const record = stored ?? (yield* assumedRecord(context, storedPaths))
    const surveyed = yield* survey(context, record, storedPaths)
    const {kept, links, members, permits, problems, redirected, roots, volumes, warnings} = surveyed
    yield* checkOwnLinks(record, redirected, context)
    const keepsContainers = selection?.keepsContainers === true && (yield* canKeepContainers(record, members, host))
    const {images, missing, substitutes} = yield* inPhase('getting images', () => obtainImages(stored, context))
    // A working application is not stopped for a restore that cannot end. One that is lost gets its files back first.
    const [noImage] = missing.values()
    if (noImage !== undefined && members.some((container) => isRunning(container))) return err(noImage)

    const downtime = yield* Downtime.plan({location: locationOf(service), members, record}, selection, context)

    const restoring = {
      service,
      record,
      images,
      recreate: keepsContainers ? undefined : recreate,
      reconnect,
      downtime,
      staysStopped: selection?.staysStopped === true || downtime.leftStopped === 'all',
      isRecorded: stored !== undefined,
      lacksData: problems.length > 0,
      built: new Map<string, string>(),
    }
    const replaced = reconnect === undefined ? yield* replacedContainers(members, restoring, context) : []
    if (replaced.length > 0) yield* checkReplaceable(replaced, members, yield* hostContainers(context))

    yield* createResources(record, volumes, context)

    const imageOf: ImageOf = (id) => {
      const unavailable = missing.get(id)
      if (unavailable !== undefined) return () => errAsync(withoutImage(service, unavailable))

      const container = record.containers.find(({image}) => image.id === id)
      return images.get(id) ?? (stored && container ? () => rebuildImage(container, restoring, context) : id)
    }

    const resume = () => downtime.resume()
    const stop = (): ResultAsync<void, Failure> =>
      safeTry(async function* () {
        yield* downtime.stop()
        yield* query(CREATE_PERMITS, ['sh', ...permits], host, programs)
        return ok()
      })
    const start = (): ResultAsync<readonly Prose[], Failure> =>
      safeTry(async function* () {
        const args = links.flatMap((link) => [link.path, link.location, link.target])
        const [link, target] = yield* query(LINK, ['sh', ...args], host, programs)
        if (link !== undefined) {
          return fail(
            'conflict',
            `${service.name} expects its data at ${link}, which is no longer a link to ${target}`,
            {
              hint: `Make ${link} a symbolic link to ${target}, then run the same command again`,
            },
          )
        }

        // The restore may have brought back a link.
        const sources = record.containers.flatMap(({mounts}) => mounts.map(({source}) => source))
        yield* checkOwnLinks(record, sources, context)

        if (noImage !== undefined) return err(withoutImage(service, noImage))

        const started = yield* startApplication(restoring, context)
        yield* query(REMOVE_PERMITS, ['sh', ...permits], host, programs)
        return ok([...warnings, ...substitutes, ...started])
      })
    const hasRunningMember = (): ResultAsync<boolean, Failure> =>
      membersOf(record, context).map((current) => current.some((container) => isRunning(container)))
    const {leftStopped} = downtime
    return ok({roots, kept, problems, imageOf, leftStopped, isRunning: hasRunningMember, stop, resume, start})
  })
}

/**
 * Returns the top-level paths of a backup, from its list of contents. If that list is unreadable, the
 * service's current paths are used.
 */
function outermostPaths(
  components: readonly string[],
  {files, programs, service}: Context,
): ResultAsync<readonly string[], Failure> {
  const named = components.filter((name) => name.startsWith('/') && !isWithin(name, METADATA_FOLDER))
  return safeTry(async function* () {
    if (named.length === 0) return ok(yield* await files.paths(service, programs))

    const invalid = named.find((path) => path === '/' || !isPlainPath(path))
    if (invalid === undefined) return ok(outermost(named))
    return fail('refused', `the backup of ${service.name} would replace ${invalid}, which is not a safe path`, {
      hint: 'Restore the backup to a folder with --to DIR',
    })
  })
}

/**
 * Reconstructs the Docker metadata if it could not be read when the backup was made. Uses the current containers and
 * the paths in the backup.
 */
function assumedRecord(context: Context, storedPaths: readonly string[]): ResultAsync<ApplicationRecord, Failure> {
  const {programs, service} = context
  return safeTry(async function* () {
    const record = yield* currentRecord(service, programs).orElse((failed) =>
      service.compose === undefined || failed.kind !== 'not-found' ? err(failed) : ok(emptyRecord(service)),
    )
    const used = record.volumes.map(({path}) => storedPathOf(record, path))
    const labels = record.compose === undefined ? {} : {[`${LABEL}.project`]: record.compose.name}
    const volumes = []
    for (const stored of storedPaths) {
      const [, path, name] = IN_VOLUME.exec(stored) ?? []
      if (path !== stored || name === undefined || used.includes(path)) continue

      volumes.push({name, path, driver: 'local', options: {}, labels})
    }

    return ok({...record, volumes: [...record.volumes, ...volumes]})
  })
}

function emptyRecord({compose = '', project}: ServiceSettings): ApplicationRecord {
  const folder = configuredFolder(compose)
  const name = project ?? posix.basename(folder).toLowerCase()
  const invocation = {name, folder, files: [], envFiles: [], profiles: []}
  return {version: 1, compose: invocation, containers: [], volumes: [], networks: [], links: []}
}

function configuredFolder(compose: string): string {
  return /\.(?:ya?ml|json)$/.test(compose) ? posix.dirname(compose) : compose
}

/**
 * Plans the restore of a Docker application. Fails with `refused` or `conflict` if the restore would harm the host or
 * another application.
 */
function survey(
  context: Context,
  recorded: ApplicationRecord,
  recordedPaths: readonly string[],
): ResultAsync<Survey, Failure> {
  const {host, programs, selection, service} = context
  return safeTry(async function* () {
    const allowed = (await context.files.restorable?.(service, programs))?.unwrapOr([]) ?? []
    const own = yield* trustedPart(recorded, recordedPaths, allowed, context)
    const safe = yield* withoutRedirected(own.record, own.storedPaths, context)
    const {moved, record, redirected, skipped, storedPaths} = safe
    const containers = yield* await listContainers([], host, programs)
    const members = containers.filter((container) => isMember(record, container))
    const others = containers.filter((container) => !members.includes(container))
    yield* checkNames(service, record, {members, others}, context)
    const volumes = yield* locateVolumes(record, context)
    const candidates = candidatePaths(record, {storedPaths, selection})
    const targets = yield* locateTargets(record, candidates, volumes, context, moved)
    const neighbors = yield* neighborsOf(others, context)
    const written = [...[...targets.values()].map(({path}) => path), ...record.links.map(({path}) => path)]
    const trusted = written.some((path) => isSensitive(path)) ? yield* trustedPaths(context) : []
    const chosen = yield* chooseRoots(service.name, record, storedPaths, {
      host,
      targets,
      neighbors,
      trusted,
      exclude: service.exclude,
      storage: service.platform,
      selection,
    })
    yield* checkDisks(host, [...chosen.roots.values()], programs)

    // Do not recreate symbolic links for Docker-managed volumes, because Docker decides where those are stored.
    const managed = record.volumes.filter((volume) => !isBindVolume(volume)).map(({path}) => path)
    const links = new Map<string, string>()
    for (const {path, realPath} of record.links.filter((link) => !managed.includes(link.path))) {
      const root = [...chosen.roots.keys()].find((stored) => isWithin(realPath, stored))
      if (root !== undefined) links.set(path, chosen.roots.get(root)! + realPath.slice(root.length))
      else if (isKept(realPath, selection)) links.set(path, realPath)
    }

    const places = yield* inspectPaths([...links.keys()], context)
    const newLinks = places.filter(({content}) => content === 'nothing')
    for (const place of newLinks) yield* checkTarget(service.name, place, {host, trusted})

    const replaced = [...chosen.roots.keys()].map((stored) => targets.get(stored)!)
    for (const {path, unresolved = path} of [...replaced, ...newLinks]) {
      yield* checkNotRedirected({path: unresolved, realPath: path}, service, programs)
    }

    const isExcluded = absolutePatternTest(service.exclude)
    const wanted = own.storedPaths.filter((path) => !isKept(path, selection) && !isExcluded(path))
    const located = [...links].map(([path, target], index) => ({path, location: places[index]!.path, target}))
    return ok({
      ...chosen,
      kept: [...chosen.kept, ...own.foreign, ...skipped.keys()],
      warnings: [...chosen.warnings, ...own.foreign.map((path) => skippedRootText(path)), ...skipped.values()],
      problems: compact(wanted.map((path) => skipped.get(path))),
      redirected,
      members,
      volumes,
      links: located,
    })
  })
}

/**
 * Returns the paths that a restore may write to. They come from the config file and the host, never from the backup.
 */
function trustedPaths(context: Context): ResultAsync<readonly string[], Failure> {
  const {files, programs, service} = context
  return safeTry(async function* () {
    const current = (await (files.restorable ?? files.paths)(service, programs)).unwrapOr([])
    // Also let the restore write to the paths that the service's containers mount. The normal lookup of its paths is
    // not enough, because it fails if a volume or folder is missing.
    const containers = (await currentRecord(service, programs)).map((record) => record.containers).unwrapOr([])
    const mounts = containers.flatMap((container) => container.mounts).filter(({isReadOnly}) => !isReadOnly)
    const folders = service.compose === undefined ? [] : [configuredFolder(service.compose)]
    const resolved = yield* realPaths([...folders, ...mounts.map(({source}) => source)], context)
    return ok([...current, ...resolved.values()].filter((path) => path !== '/'))
  })
}

function withoutImage({name}: ServiceSettings, unavailable: Failure): Failure {
  return {
    ...unavailable,
    message: `the files of ${name} are restored, but it cannot start: ${unavailable.message}`,
    hint: sentences(unavailable.hint, 'Then run the same command again'),
  }
}

interface ObtainedImages {
  /** Maps each image ID in the backup to the ID on this host. */
  readonly images: ReadonlyMap<string, string>
  /** Why an image can be neither pulled nor built, by its ID in the backup. */
  readonly missing: ReadonlyMap<string, Failure>
  readonly substitutes: readonly string[]
}

/**
 * Makes the Docker images of the backed-up containers available on the host. Skips images that Compose builds from the
 * project's files, unless a container could change those. Fails like `Programs.run`.
 */
function obtainImages(
  record: ApplicationRecord | undefined,
  {host, programs}: Docker,
): ResultAsync<ObtainedImages, Failure> {
  const containers = record?.containers ?? []
  const mayBuild = record !== undefined && !wasChangeable(record)
  return safeTry(async function* () {
    const images = new Map<string, string>()
    const missing = new Map<string, Failure>()
    const substitutes: string[] = []
    for (const image of new Map(containers.map((container) => [container.image.id, container.image])).values()) {
      const obtained = await obtainImage(image, host, programs)
      if (obtained.isOk() || obtained.error.kind !== 'not-found') {
        images.set(image.id, yield* obtained)
        continue
      }

      // The backed-up version of the Docker image is no longer available. Look for a replacement that the user has
      // tagged `homelab-substitute:ID`.
      const substituteTag = `homelab-substitute:${image.id.replace('sha256:', '').slice(0, 12)}`
      const substitute = yield* findImage([substituteTag], host, programs)
      if (substitute !== undefined) {
        images.set(image.id, substitute)
        substitutes.push(`the image ${substituteTag} is used instead of the backed-up version of ${image.name}`)
      } else if (image.isBuilt !== true || !mayBuild) {
        const tagCommand = runOnHost(host)`docker tag IMAGE ${substituteTag}`
        const hint = prose`Load the image with docker load, or tag a compatible image to use instead: ${tagCommand}`
        missing.set(image.id, {...obtained.error, hint})
      }
    }

    return ok({images, missing, substitutes})
  })
}
