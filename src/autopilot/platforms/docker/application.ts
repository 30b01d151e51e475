import {posix} from 'node:path'
import {err, ok, safeTry, type Result, type ResultAsync} from 'neverthrow'
import * as z from 'zod/mini'
import {compact} from '../../../domain/compact.js'
import {defined} from '../../../domain/defined.js'
import {fail, type Failure} from '../../../domain/failure.js'
import {prose} from '../../../domain/text/advice.js'
import {trimmedLines} from '../../../domain/text/lines.js'
import {isWithin} from '../../core/programs/paths.js'
import type {Programs} from '../../core/programs/program.js'
import type {RemoteHost} from '../../core/programs/remote-host.js'
import {runOnHost} from '../../core/programs/sudo.js'
import type {Docker} from './backup/definitions.js'
import type {RecordedContainer} from './backup/record.js'
import {renderedServices} from './backup/rendered.js'
import {UNREADABLE} from './compose/command.js'
import {hidingWrapper, needsHiddenFile} from './compose/hiding.js'
import {distrustOf, exposedFileRefusal, traceProject} from './compose/project-files.js'
import {locateProject, membersOf, rememberStart, renderProject, type ComposeProject} from './compose/project.js'
import {traceRoutes, writableMounts, type MountingContainer, type Route, type WritableMount} from './compose/routes.js'
import type {ComposeInvocation, ComposeLocation, Container} from './compose/types.js'
import {inspectContainers, LABEL, parseDockerJson} from './containers.js'

/** The settings of a Docker service. It has either `compose` or `container`. */
export interface DockerService {
  readonly compose?: string | undefined
  readonly project?: string | undefined
  readonly container?: string | undefined
  readonly host?: RemoteHost | undefined
}

/** A Compose project, or a container that was started with `docker run`. */
export interface Application {
  readonly host?: RemoteHost | undefined
  /** The options that Compose was run with. Absent for a `docker run` container. */
  readonly invocation?: ComposeInvocation
  /** The contents of the Compose files. Absent for a `docker run` container, and with `unreadable` or `distrust`. */
  readonly project?: ComposeProject
  /** Why Docker Compose cannot read the project's files. */
  readonly unreadable?: Failure
  /** Set if a container can change the project's files. It is the refusal for a step that needs their contents. */
  readonly distrust?: Failure
  /** The routes to the project's folder and files. */
  readonly routes: readonly Route[]
  /**
   * The application's containers, including stopped ones and those that have the project's label but were not created
   * by Compose. Containers from `docker compose run` are excluded.
   */
  readonly containers: readonly Container[]
}

interface ReadOptions {
  /** True to allow cached Compose output. That is safe only if no container will be recreated from the result. */
  readonly mayReuse: boolean
  /** The containers of a backup, which count like those that exist. */
  readonly recorded: readonly MountingContainer[]
}

export interface Volume {
  readonly name: string
  readonly driver: string
  /** Where Docker mounts the volume on the host. */
  readonly mountpoint: string
  /**
   * The host path from which the volume's files are read: the `device` of a bind-mounted volume, otherwise
   * `mountpoint`.
   */
  readonly path: string
  /** The volume's driver options. Those of network shares may contain a password. */
  readonly options: Readonly<Record<string, string>>
  readonly labels: Readonly<Record<string, string>>
}

/**
 * Reads the current state of a Docker service. If Compose cannot read a project's files, or a container can change them,
 * its containers are used instead. Fails with `not-found` if there are neither files nor containers, and with
 * `config-invalid` if several projects share the folder.
 */
export async function readApplication(
  {compose, container, host, project}: DockerService,
  programs: Programs,
): Promise<Result<Application, Failure>> {
  return safeTry(async function* () {
    if (compose === undefined) {
      const all = yield* await inspectContainers([], host, programs)
      const containers = all.filter(({name}) => name === container)
      if (containers.length > 0) return ok({host, containers, routes: []})
      return fail('not-found', `container ${container} not found`, {
        hint: prose`In the config file, set container to a name from ${runOnHost(host)`docker ps --all`}, or restore the service with autopilot restore --in-place`,
      })
    }

    const location = {path: compose, host, project}
    const application = yield* readCompose(location, {mayReuse: true, recorded: []}, programs)
    const {containers, unreadable} = application
    if (unreadable === undefined) return ok(application)

    const isDescribed = containers.some(({service}) => service !== undefined)
    return isDescribed && UNREADABLE.has(unreadable.kind) ? ok(application) : err(unreadable)
  })
}

/**
 * Reads a Compose project in order to run Compose on it. The options come from its containers' labels, or from a saved
 * copy if the containers are gone. Fails with `refused` if a container can change its files, `not-found` if they are
 * gone, `not-supported` without Docker or Compose, and `config-invalid` if several projects were started from `path`.
 * @param recorded the containers of a backup that is being restored
 */
export function readProject(
  location: ComposeLocation,
  programs: Programs,
  recorded: readonly MountingContainer[] = [],
): ResultAsync<ComposeProject, Failure> {
  return readCompose(location, {mayReuse: false, recorded}, programs).andThen(({distrust, project, unreadable}) =>
    project === undefined ? err((unreadable ?? distrust)!) : ok(project),
  )
}

/**
 * The only place that decides whether a Compose project is trusted. Compose obeys its files as root, and puts the
 * variables of a linked env file into its output and its errors. So it never sees the files that a known container can
 * change. Checking their contents would not help, because they can change again before Compose reads them.
 */
function readCompose(
  location: ComposeLocation,
  {mayReuse, recorded}: ReadOptions,
  runner: Programs,
): ResultAsync<Application, Failure> {
  const programs = runner.outsideView()
  const {host} = location
  const daemon = {host, programs}
  return safeTry<Application, Failure>(async function* () {
    const located = yield* await locateProject(location, programs)
    const {invocation, unreadable} = located
    const containers = yield* await membersOf(invocation.name, located, host, programs)
    const writers = [...(yield* withHostPaths(containers, daemon)), ...recorded]
    const mounts = writableMounts(writers)
    const routes = yield* traceProject(invocation, mounts, daemon)
    const known = {host, invocation, containers, routes}
    const distrust = distrustOf(routes, host)
    if (unreadable !== undefined) return ok({...known, unreadable, ...defined({distrust})})
    if (distrust !== undefined) {
      rememberStart(location, invocation, containers, programs)
      return ok({...known, distrust})
    }

    const rendered = await renderProject(location, located, mayReuse, {...daemon, mounts})
    if (rendered.isErr()) {
      if (!needsHiddenFile(rendered.error, mounts)) return ok({...known, unreadable: rendered.error})

      const message = `a container can change its own Compose project, because Compose needs a file in a writable mount, which is hidden from it: ${rendered.error.message}`
      return ok({...known, distrust: exposedFileRefusal(message, host)})
    }

    const application = {...known, ...rendered.value, invocation: rendered.value.project.invocation}
    return writers.length > 0
      ? judgeRendered(application, mounts, false, programs)
      : withLateWriters(application, programs)
  })
}

type RenderedApplication = Application & {readonly project: ComposeProject}

/** Judges a project whose containers were unknown until Compose had read its files. */
function withLateWriters(application: RenderedApplication, programs: Programs): ResultAsync<Application, Failure> {
  const {containers, host, project} = application
  const daemon = {host, programs}
  return safeTry<Application, Failure>(async function* () {
    const isDown = containers.length === 0
    const writers = isDown
      ? await renderedServices(project, [], yield* await readVolumes(application, programs))
      : yield* withHostPaths(containers, daemon)
    const mounts = writableMounts(writers ?? [])
    const routes = yield* traceProject(project.invocation, mounts, daemon)
    return judgeRendered({...application, routes}, mounts, isDown, programs)
  })
}

/**
 * Judges a project again with its secrets, configs and build paths, which `config` prints but does not open.
 * @param isDown true if the project has no containers. Then none can change it any more, and the files are all that
 * describes it. But the links of removed containers are still there.
 */
function judgeRendered(
  {project, ...known}: RenderedApplication,
  mounts: readonly WritableMount[],
  isDown: boolean,
  programs: Programs,
): ResultAsync<Application, Failure> {
  const {host} = known
  const buildPaths = project.services.flatMap((service) => service.buildPaths ?? [])
  const paths = [...project.files.filter((file) => file.startsWith('/')), ...buildPaths]
  return traceRoutes(mounts.length === 0 ? [] : paths, mounts, {host, programs}).map((traced) => {
    // Routes are backed up, which a build context outside of the project should not be.
    const routes = [...known.routes, ...traced.filter(({writer}) => writer !== undefined)]
    const relevant = isDown
      ? routes.map((route) => (route.isRedirected ? route : {...route, writer: undefined}))
      : routes
    const distrust = distrustOf(relevant, host)
    if (distrust !== undefined) return {...known, routes, distrust}

    // A build reads all of its context, as with `build: .` and `./data`, but follows no link in it.
    const contexts = traced.flatMap(({path, realPath}) => [path, realPath])
    const hidden = isDown ? [] : mounts.filter(({source}) => !contexts.some((context) => isWithin(source, context)))
    return {...known, routes, project: {...project, program: {...project.program, wrapper: hidingWrapper(hidden)}}}
  })
}

/** Looks up the volumes of containers, because a volume can be a bind mount of any folder. */
function withHostPaths(
  containers: readonly Container[],
  {host, programs}: Docker,
): ResultAsync<MountingContainer[], Failure> {
  return safeTry(async function* () {
    const volumes = yield* await readVolumes({containers, host}, programs)
    return ok(containers.map((container) => ({name: container.name, mounts: mountsOf(container, volumes)})))
  })
}

/** Returns a container's bind mounts and volumes, each with the host path of its files as `source`. */
export function mountsOf(
  {mounts}: Container,
  volumes: readonly Pick<Volume, 'name' | 'path'>[],
): RecordedContainer['mounts'] {
  return mounts
    .filter(({type}) => type === 'bind' || type === 'volume')
    .map(({destination, isReadOnly, source, volume}) => {
      const path = volumes.find(({name}) => name === volume)?.path ?? posix.resolve('/', source)
      return {source: path, destination, isReadOnly, ...defined({volume})}
    })
    .sort((a, b) => (a.destination < b.destination ? -1 : 1))
}

const stringsSchema = z.nullish(z.record(z.string(), z.string()))
const volumesSchema = z.array(
  z.object({
    Name: z.string(),
    Driver: z.optional(z.string()),
    Mountpoint: z.string(),
    Options: stringsSchema,
    Labels: stringsSchema,
  }),
)

/**
 * Returns the existing volumes that the Compose files name or the containers mount, including anonymous ones. For a
 * distrusted project, Docker's labels take the place of the files. Fails with `unexpected` if Docker's output cannot be
 * parsed. Also returns the failures of `Programs.run`.
 */
export async function readVolumes(
  {containers, distrust, host, invocation, project}: Omit<Application, 'routes'>,
  programs: Programs,
  named = project?.services.flatMap(({volumes}) => volumes) ?? [],
): Promise<Result<Volume[], Failure>> {
  let declared = named
  if (distrust !== undefined) {
    const args = ['volume', 'ls', '--quiet', '--filter', `label=${LABEL}.project=${invocation?.name}`]
    const labeled = await programs.run({command: 'docker', args, host})
    if (labeled.isErr()) return err(labeled.error)

    declared = trimmedLines(labeled.value)
  }

  // Include anonymous volumes, because they can hold data. For example, postgres:18 writes to one if the Compose file
  // still uses the mount point of postgres:17.
  const mounted = containers.flatMap(({mounts}) => compact(mounts.map(({volume}) => volume)))
  const used = [...new Set([...declared, ...mounted])]
  if (used.length === 0) return ok([])

  const listed = await programs.run({command: 'docker', args: ['volume', 'ls', '--quiet'], host})
  if (listed.isErr()) return err(listed.error)

  const existing = new Set(listed.value.split('\n'))
  const names = used.filter((name) => existing.has(name))
  return inspectVolumes(names, host, programs)
}

/** Returns volumes by name. Fails with `task-failed` if one of them does not exist. */
export async function inspectVolumes(
  names: readonly string[],
  host: RemoteHost | undefined,
  programs: Programs,
): Promise<Result<Volume[], Failure>> {
  if (names.length === 0) return ok([])

  const printed = await programs.run({command: 'docker', args: ['volume', 'inspect', ...names], host})
  return printed
    .andThen((text) => parseDockerJson(text, volumesSchema))
    .map((volumes) =>
      volumes.map(({Driver, Labels, Mountpoint, Name, Options}) => {
        const isBind = Options?.['o']?.split(',').some((option) => option === 'bind' || option === 'rbind') === true
        return {
          name: Name,
          driver: Driver ?? 'local',
          mountpoint: Mountpoint,
          path: (isBind ? Options['device'] : undefined) ?? Mountpoint,
          options: Options ?? {},
          labels: Labels ?? {},
        }
      }),
    )
}
