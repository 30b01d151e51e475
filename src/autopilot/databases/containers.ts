import {createHash} from 'node:crypto'
import {posix} from 'node:path'
import {err, ok, okAsync, safeTry} from 'neverthrow'
import * as z from 'zod/mini'
import {failure} from '../../domain/failure.js'
import {withCleanup, type Async} from '../catalog/payload.js'
import {parsed} from '../programs/docker/containers.js'
import {isWithin} from '../programs/paths.js'
import {failureOfProgram} from '../programs/program.js'
import {Shell, watchOutput} from './shell.js'

/** A container that ends between the two commands is skipped. Without Docker, or without access to it, there are no containers. */
const RUNNING = `ids=$(docker ps --quiet 2>/dev/null) && [ -n "$ids" ] || exit 0
docker inspect --format '{"id":{{json .Id}},"name":{{json .Name}},"image":{{json .Image}},"isPaused":{{.State.Paused}},"isDisposable":{{.HostConfig.AutoRemove}},"mounts":{{json .Mounts}}}' $ids || true`

/** Prints a line with the device and inode of each path. They are equal even if links or bind mounts give it another name. */
const IDENTIFY = 'for path; do stat -L -c %d:%i -- "$path" 2>/dev/null || echo; done'

/** The label of the containers that the autopilot starts for a moment. */
export const SCRATCH_LABEL = 'homelab.scratch'
/** The container ends with its input, and so also if the autopilot is killed. Until then, the shell reaps orphaned processes. */
const WAIT = 'echo ready; cat >/dev/null; exit'

const runningSchema = z.array(
  z.object({
    id: z.string().check(z.regex(/^\w+$/)),
    name: z.string(),
    image: z.string(),
    isPaused: z.boolean(),
    isDisposable: z.boolean(),
    mounts: z.nullable(z.array(z.object({Source: z.string(), Destination: z.string(), RW: z.boolean()}))),
  }),
)

/** A running container that can write to a path of its host. */
export interface Writer {
  readonly id: string
  readonly name: string
  /** Image ID. */
  readonly image: string
  readonly isPaused: boolean
  /** True if Docker removes the container when it stops. */
  readonly isDisposable: boolean
  /** The path inside the container. Absent if the container mounts only something below it. */
  readonly path?: string
  /** The mounted directory or file on the host. */
  readonly source: string
}

interface Mount {
  readonly container: Omit<Writer, 'path' | 'source'>
  readonly Source: string
  readonly Destination: string
}

/** Returns the mounts through which running containers can write to their host. */
export function writableMounts(host: Shell): Async<Mount[]> {
  return host
    .run(RUNNING)
    .andThen((text) => parsed(`[${text.trim().split('\n').join(',')}]`, runningSchema))
    .map((containers) =>
      containers.flatMap(({mounts, ...container}) =>
        (mounts ?? []).filter(({RW, Source}) => RW && Source.startsWith('/')).map((mount) => ({container, ...mount})),
      ),
    )
}

/** Returns the running containers that can write to a path, the one with the closest mount first. */
export function writersOf(path: string, host: Shell): Async<Writer[]> {
  return safeTry(async function* () {
    const mounts = yield* writableMounts(host)
    if (mounts.length === 0) return ok([])

    // Containers that mount the root directory watch the host. They do not own its databases.
    const ancestors: string[] = []
    for (let ancestor = path; ancestor !== '/'; ancestor = posix.dirname(ancestor)) ancestors.push(ancestor)
    const args = [...ancestors, ...mounts.map(({Source}) => Source)]
    const identities = (yield* host.run(IDENTIFY, {args})).split('\n')
    const writers = mounts.flatMap(({container, Destination, Source}, index): Writer[] => {
      const identity = identities[ancestors.length + index]
      const source = ancestors.find((_, depth) => identity !== '' && identities[depth] === identity)
      const writer = {...container, name: container.name.replace(/^\//, '')}
      if (source !== undefined)
        return [{...writer, source, path: posix.join(Destination, posix.relative(source, path))}]
      return isWithin(Source, path) ? [{...writer, source: Source}] : []
    })
    const closestFirst = writers.toSorted((a, b) => closeness(b) - closeness(a))
    return ok(closestFirst.filter(({id}, index) => closestFirst.findIndex((other) => other.id === id) === index))
  })
}

function closeness({path, source}: Writer): number {
  return path === undefined ? 0 : source.length
}

/** @param user `UID:GID` inside the container */
export function containerShell(host: Shell, id: string, user: string, dataPath: string | undefined): Shell {
  return new Shell(host.programs, host.host, dataPath, ['docker', 'exec', '--interactive', `--user=${user}`, id])
}

export interface Scratch {
  /** Containers with the same key replace each other, so that a repeated step removes what a killed one has left. */
  readonly key: string
  readonly image: string
  /** Paths inside the container by their path on the host. */
  readonly mounts?: ReadonlyMap<string, string>
  /** Default: no network. */
  readonly usesHostNetwork?: boolean
}

/**
 * Starts a container of an image without its entrypoint, passes its ID to `use`, and removes it afterwards. Only its root user has
 * any privileges, and only over the mounted files.
 */
export function withScratchContainer<T>(scratch: Scratch, host: Shell, use: (id: string) => Async<T>): Async<T> {
  const {image, key, mounts = new Map<string, string>(), usesHostNetwork = false} = scratch
  const name = scratchName(key)
  const options = [
    `--name=${name}`,
    `--label=${SCRATCH_LABEL}=true`,
    `--network=${usesHostNetwork ? 'host' : 'none'}`,
    // If the image names another user, Docker gives no capabilities even to commands that run as root.
    '--user=0:0',
    '--cap-drop=ALL',
    ...['CHOWN', 'DAC_OVERRIDE', 'FOWNER'].map((capability) => `--cap-add=${capability}`),
    '--security-opt=no-new-privileges',
    '--no-healthcheck',
    '--shm-size=1g',
    '--entrypoint=sh',
    ...[...mounts].map(
      ([source, target]) => `--mount=type=bind,${csvField(`src=${source}`)},${csvField(`dst=${target}`)}`,
    ),
  ]
  const args = ['run', '--interactive', '--rm', ...options, '--', image, '-c', WAIT]
  const program = {command: 'docker', args, host: host.host}
  return safeTry(async function* () {
    await removeScratchContainer(key, host)
    const running = host.programs.start(program)
    if (!(await watchOutput(running, 'ready').hasPrinted))
      return err(failureOfProgram(program, await running.ended) ?? failure('task-failed', `${image} has no shell`))
    async function remove(): Promise<void> {
      running.process.stdin.end()
      await removeScratchContainer(key, host.lasting())
      await running.ended
    }

    return ok(yield* withCleanup(use(name), () => host.programs.finish(remove())))
  })
}

/** Never fails. */
export function removeScratchContainer(key: string, host: Shell): Async<unknown> {
  return host.run('docker rm --force --volumes "$1"', {args: [scratchName(key)]}).orElse(() => okAsync(''))
}

function scratchName(key: string): string {
  return `homelab-database-${createHash('sha256').update(key).digest('hex').slice(0, 16)}`
}

function csvField(text: string): string {
  return `"${text.replaceAll('"', '""')}"`
}
