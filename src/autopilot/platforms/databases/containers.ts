import {createHash} from 'node:crypto'
import {posix} from 'node:path'
import {err, ok, safeTry, type ResultAsync} from 'neverthrow'
import * as z from 'zod/mini'
import {failure, type Failure} from '../../../domain/failure.js'
import {ignoreFailure} from '../../../domain/minor-failure.js'
import {withCleanup} from '../../core/drivers/payload.js'
import {isWithin, linkFreePaths} from '../../core/programs/paths.js'
import {failureOfProgram} from '../../core/programs/program.js'
import {WORK_SUBFOLDER} from '../../core/work-folder.js'
import {inspectContainers, parseDockerJson} from '../docker/containers.js'
import {Shell, watchOutput} from './shell.js'

/**
 * Shell script that describes the running containers. It skips a container that exits meanwhile, and prints nothing if
 * Docker is unavailable. Its arguments are options of `docker ps`.
 */
const RUNNING = `ids=$(docker ps --quiet "$@" 2>/dev/null) && [ -n "$ids" ] || exit 0
docker inspect --format '{"id":{{json .Id}},"name":{{json .Name}},"image":{{json .Image}},"user":{{json .Config.User}},"isPaused":{{.State.Paused}},"isDisposable":{{.HostConfig.AutoRemove}},"mounts":{{json .Mounts}}}' $ids || true`

/**
 * Shell script that prints the device and inode of each path. These identify a file even through bind mounts, and
 * outside a view through links.
 */
const IDENTIFY = 'for path; do stat -L -c %d:%i -- "$path" 2>/dev/null || echo; done'

/** The label of the temporary containers that the autopilot starts. */
export const SCRATCH_LABEL = 'homelab.scratch'
/**
 * The command that keeps a temporary container alive. It exits when stdin closes, so the container also ends if the
 * autopilot is killed. Until then, the shell reaps orphaned processes.
 */
const WAIT = 'echo ready; cat >/dev/null; exit'

/** Keeps a hostile dump from exhausting the test machine. A scratch server with default settings needs far less. */
const TEST_LIMITS = ['--memory=4g', '--pids-limit=1024', '--oom-score-adj=1000']
/** Shell script that fails if the container `$1` has ended, or if the kernel has killed one of its processes. */
const IS_UNHARMED = `docker exec "$1" sh -c : && [ "$(docker container inspect --format '{{.State.OOMKilled}}' "$1")" = false ]`

const runningSchema = z.array(
  z.object({
    id: z.string().check(z.regex(/^\w+$/)),
    name: z.string(),
    image: z.string(),
    user: z.string(),
    isPaused: z.boolean(),
    isDisposable: z.boolean(),
    mounts: z.nullable(
      z.array(z.object({Name: z.optional(z.string()), Source: z.string(), Destination: z.string(), RW: z.boolean()})),
    ),
  }),
)

/** A running container that can write to a path of its host. */
export interface Writer {
  readonly id: string
  readonly name: string
  /** The ID of the image that the container was created from. To run that image, use `readImage`. */
  readonly image: string
  /** The user that the container or its image is configured with, such as `app` or `1000:1000`. Empty for root. */
  readonly user: string
  readonly isPaused: boolean
  /** True if Docker removes the container when it stops. */
  readonly isDisposable: boolean
  /** Where the requested host folder appears inside the container. Absent if only part of that folder is mounted. */
  readonly path?: string
  /** The mounted directory or file on the host. */
  readonly source: string
}

interface Mount {
  readonly container: Omit<Writer, 'path' | 'source'>
  readonly Source: string
  readonly Destination: string
}

/** Returns the current ID of a container's image, which a rebuild can change, and a reference for pulling it. */
export async function readImage(
  writer: Writer,
  {host, programs}: Shell,
): Promise<{id: string; digest: string | undefined}> {
  const inspected = await inspectContainers([`id=${writer.id}`], host, programs)
  const [container] = inspected.unwrapOr([])
  return {id: container?.image ?? writer.image, digest: container?.imageSource?.digests[0]}
}

/** Returns the containers of a host, or none if Docker is unavailable. Fails like `Shell.run`. */
export function describeContainers(
  host: Shell,
  includesStopped: boolean,
): ResultAsync<z.infer<typeof runningSchema>, Failure> {
  return host
    .run(RUNNING, {args: includesStopped ? ['--all'] : []})
    .andThen((text) => parseDockerJson(`[${text.trim().split('\n').join(',')}]`, runningSchema))
}

/** Returns the mounts through which running containers can write to their host. Fails like `Shell.run`. */
export function writableMounts(host: Shell, includesStopped = false): ResultAsync<Mount[], Failure> {
  return describeContainers(host, includesStopped).map((containers) =>
    containers.flatMap(({mounts, ...container}) =>
      (mounts ?? [])
        .filter(({RW, Source}) => RW && Source.startsWith('/'))
        // A backup must not stop the containers of a restore test.
        .filter(({Source}) => !Source.includes(`/${WORK_SUBFOLDER}/`))
        .map((mount) => ({container, ...mount})),
    ),
  )
}

/**
 * Returns the running containers that can write to a host path, sorted so that the most specific mount comes first.
 * Returns the failures of `Shell.run`.
 */
export function writersOf(path: string, host: Shell, includesStopped = false): ResultAsync<Writer[], Failure> {
  return safeTry(async function* () {
    const mounts = yield* writableMounts(host, includesStopped)
    if (mounts.length === 0) return ok([])

    // Ignore containers that mount the root directory. They monitor the host, and do not own its databases.
    const ancestors: string[] = []
    for (let ancestor = path; ancestor !== '/'; ancestor = posix.dirname(ancestor)) ancestors.push(ancestor)

    // A mount may lead through the owner's link. The path may not: a link there could lead to another project's data.
    const sources = yield* linkFreePaths(
      mounts.map(({Source}) => Source),
      host,
    )
    const args = [...ancestors, ...sources]
    const identities = (yield* host.run(IDENTIFY, {args})).split('\n')
    const writers = mounts.flatMap(({container, Destination, Source}, index): Writer[] => {
      const identity = identities[ancestors.length + index]
      const source = ancestors.find((_, depth) => identity !== '' && identities[depth] === identity)
      const writer = {...container, name: container.name.replace(/^\//, '')}
      if (source !== undefined) {
        return [{...writer, source, path: posix.join(Destination, posix.relative(source, path))}]
      }

      return isWithin(Source, path) ? [{...writer, source: Source}] : []
    })
    const closestFirst = writers.toSorted((a, b) => closeness(b) - closeness(a))
    return ok(closestFirst.filter(({id}, index) => closestFirst.findIndex((other) => other.id === id) === index))
  })
}

/**
 * Returns the writable mounts of the containers that would gain from redirecting our writes. One that has Docker's
 * socket controls the host anyway, and may be the autopilot itself. Fails like `Shell.run`.
 */
function confinedMounts(host: Shell, includesStopped: boolean): ResultAsync<Mount[], Failure> {
  return writableMounts(host, includesStopped).map((mounts) => {
    const sockets = mounts.filter(({Source}) => posix.basename(Source) === 'docker.sock')
    return mounts.filter(({container}) => !sockets.some((socket) => socket.container.id === container.id))
  })
}

/** Returns the containers whose `confinedMounts` include a folder. Fails like `Shell.run`. */
export function confinedWritersOf(
  folder: string,
  host: Shell,
  includesStopped = false,
): ResultAsync<Writer[], Failure> {
  return safeTry(async function* () {
    const confined = new Set((yield* confinedMounts(host, includesStopped)).map(({container}) => container.id))
    if (confined.size === 0) return ok([])

    // A container can redirect a write to the folder as it is named, and to where that leads.
    const writers: Writer[] = []
    for (const name of new Set([folder, ...(yield* linkFreePaths([folder], host))])) {
      writers.push(...(yield* writersOf(name, host, includesStopped)))
    }

    return ok(writers.filter(({id, path}) => confined.has(id) && path !== undefined))
  })
}

function closeness({path, source}: Writer): number {
  return path === undefined ? 0 : source.length
}

/**
 * Returns a shell that runs scripts inside a container.
 * @param user `UID:GID` inside the container
 */
export function containerShell(host: Shell, id: string, user: string, dataPath: string | undefined): Shell {
  return new Shell(host.programs, host.host, dataPath, ['docker', 'exec', '--interactive', `--user=${user}`, id])
}

interface TemporaryContainer {
  /**
   * Identifies the temporary container across runs. If a killed run left a container with this key behind, it is
   * removed before the new one starts.
   */
  readonly key: string
  readonly image: string
  /** The bind mounts, as a map from host path to container path. */
  readonly mounts?: ReadonlyMap<string, string>
  /** The host paths among `mounts` that the container cannot write to. */
  readonly readOnly?: readonly string[]
  /** Connects the container to the host's network. By default, it has no network. */
  readonly usesHostNetwork?: boolean
  /** Applies `TEST_LIMITS`. A real restore has none, because it must not fail for a large database. */
  readonly isTest?: boolean | undefined
}

/**
 * Starts a temporary container without the image's entrypoint, passes its ID to `use`, and removes it afterwards. All
 * Linux capabilities are dropped, except those that root needs to manage the mounted files. Fails with `task-failed` if
 * the container does not start, or with the failure of `use`.
 */
export function withScratchContainer<T>(
  scratch: TemporaryContainer,
  host: Shell,
  use: (id: string) => ResultAsync<T, Failure>,
): ResultAsync<T, Failure> {
  const {image, isTest, key, mounts = new Map<string, string>(), readOnly = [], usesHostNetwork = false} = scratch
  const name = scratchName(key)
  const options = [
    `--name=${name}`,
    `--label=${SCRATCH_LABEL}=true`,
    `--network=${usesHostNetwork ? 'host' : 'none'}`,
    // Start the container as root. If it started as the image's own user, even `docker exec` as root would get no Linux
    // capabilities.
    '--user=0:0',
    '--cap-drop=ALL',
    ...['CHOWN', 'DAC_OVERRIDE', 'FOWNER'].map((capability) => `--cap-add=${capability}`),
    '--security-opt=no-new-privileges',
    '--no-healthcheck',
    '--shm-size=1g',
    ...(isTest ? TEST_LIMITS : []),
    '--entrypoint=sh',
    ...[...mounts].map(
      ([source, target]) =>
        `--mount=type=bind,${csvField(`src=${source}`)},${csvField(`dst=${target}`)},readonly=${readOnly.includes(source)}`,
    ),
  ]
  const args = ['run', '--interactive', '--rm', ...options, '--', image, '-c', WAIT]
  const program = {command: 'docker', args, host: host.host}
  return safeTry(async function* () {
    await removeScratchContainer(key, host)
    const running = await host.programs.start(program)
    if (!(await watchOutput(running, 'ready').hasPrinted)) {
      return err(
        failureOfProgram(program, await running.ended) ?? failure('task-failed', `the image ${image} has no shell`),
      )
    }

    async function remove(): Promise<void> {
      running.process.stdin.end()
      await removeScratchContainer(key, host.uninterruptible())
      await running.ended
    }

    const used = use(name).orElse((failed) => (isTest ? blameContainer(failed, name, host) : err(failed)))
    return ok(yield* withCleanup(used, () => host.programs.finish(remove())))
  })
}

/** A container ends with its SSH connection, or for lack of memory. The load then fails as if the dump were faulty. */
function blameContainer(failed: Failure, name: string, host: Shell): ResultAsync<never, Failure> {
  const lost = failure('unreachable', 'the test container lost its connection or ran out of memory')
  return host
    .run(IS_UNHARMED, {args: [name]})
    .mapErr(() => (failed.kind === 'check-failed' || failed.kind === 'task-failed' ? lost : failed))
    .andThen(() => err(failed))
}

/** Removes a temporary container. Never fails. */
export async function removeScratchContainer(key: string, host: Shell): Promise<void> {
  const removed = await host.run('docker rm --force --volumes "$1"', {args: [scratchName(key)]})
  ignoreFailure(removed, 'the container is usually gone, because it removes itself when its input closes')
}

function scratchName(key: string): string {
  return `homelab-database-${createHash('sha256').update(key).digest('hex').slice(0, 16)}`
}

function csvField(text: string): string {
  return `"${text.replaceAll('"', '""')}"`
}
