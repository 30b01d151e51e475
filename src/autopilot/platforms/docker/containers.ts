import {ok, safeTry, type Result, type ResultAsync} from 'neverthrow'
import * as z from 'zod/mini'
import {compact} from '../../../domain/compact.js'
import {defined} from '../../../domain/defined.js'
import {fail, type Failure} from '../../../domain/failure.js'
import {shellScript} from '../../../domain/shell/script.js'
import type {Programs} from '../../core/programs/program.js'
import type {RemoteHost} from '../../core/programs/remote-host.js'
import {TEST_LABEL, type Container} from './compose/types.js'
import {identifyImage, inspectedImageSchema, type InspectedImage} from './image-identity.js'
import {finishedJobs} from './one-shot.js'
import inspectMatching from './scripts/inspect-matching.sh'

/** Prefix of the labels that Compose sets. */
export const LABEL = 'com.docker.compose'

const labelsSchema = z.nullish(z.record(z.string(), z.string()))
const nanoseconds = z.optional(z.number())
const healthCheckSchema = z.object({Interval: nanoseconds, StartPeriod: nanoseconds, Timeout: nanoseconds})
const containersSchema = z.array(
  z.object({
    Id: z.string(),
    Name: z.string(),
    Image: z.string(),
    RestartCount: z.optional(z.int()),
    ImageManifestDescriptor: z.nullish(
      z.object({digest: z.string(), platform: z.nullish(z.object({os: z.string(), architecture: z.string()}))}),
    ),
    State: z.object({
      Status: z.string(),
      ExitCode: z.int(),
      StartedAt: z.string(),
      FinishedAt: z.optional(z.string()),
      Health: z.nullish(z.object({Status: z.string()})),
    }),
    HostConfig: z.object({
      AutoRemove: z.optional(z.boolean()),
      NetworkMode: z.optional(z.string()),
      PidMode: z.optional(z.string()),
      IpcMode: z.optional(z.string()),
      RestartPolicy: z.object({Name: z.string()}),
    }),
    Config: z.object({
      Image: z.string(),
      Labels: labelsSchema,
      Healthcheck: z.nullish(healthCheckSchema),
      ExposedPorts: z.nullish(z.record(z.string(), z.unknown())),
    }),
    Mounts: z.nullish(
      z.array(
        z.object({
          Type: z.string(),
          Name: z.optional(z.string()),
          Source: z.optional(z.string()),
          Destination: z.string(),
          RW: z.optional(z.boolean()),
        }),
      ),
    ),
  }),
)
type Labels = Container['labels']
type Inspected = z.infer<typeof containersSchema>[number]

const MIN_JOB_MS = 1000

const INSPECT = shellScript([inspectMatching])
/** Shell script that inspects images and ignores missing ones, because a container can outlive its image. */
const INSPECT_IMAGES = `docker image inspect "$@" 2>/dev/null || true`

/** Compose sets these labels on all of its containers. */
const MEMBER_LABELS = ['project', 'service', 'oneoff'].map((name) => `${LABEL}.${name}`)
/** Labels that only Compose sets, which prove that Compose created a container. */
const CREATOR_LABELS = ['oneoff', 'config-hash', 'image'].map((name) => `${LABEL}.${name}`)

/**
 * Returns the containers of a host, including stopped ones, newest first. Fails with `unexpected` if Docker's output
 * cannot be parsed. Also returns the failures of `Programs.run`.
 * @param filters values for `docker ps --filter`. Without any, the containers of restore tests are left out.
 */
export async function listContainers(
  filters: readonly string[],
  host: RemoteHost | undefined,
  programs: Programs,
): Promise<Result<Container[], Failure>> {
  const containers = await inspectContainers(filters, host, programs)
  return containers.isErr() ? containers : withFinishedJobs(containers.value, host, programs)
}

/**
 * A faster `listContainers`, with the same failures. It does not detect finished one-off jobs, because that takes
 * several commands per exited container.
 */
export async function inspectContainers(
  filters: readonly string[],
  host: RemoteHost | undefined,
  programs: Programs,
): Promise<Result<Container[], Failure>> {
  return safeTry(async function* () {
    const words = filters.flatMap((filter) => ['--filter', filter])
    const containers = yield* parseDockerJson(yield* await runDocker(INSPECT, words, host, programs), containersSchema)
    const images = yield* inspectImages([...new Set(containers.map(({Image}) => Image))], host, programs)

    const described: Container[] = []
    for (const container of containers) {
      const original = images.find(({Id}) => Id === container.Image)
      const image = original ?? (yield* findRebuiltImage(container, host, programs))
      described.push(toContainer(container, image))
    }

    return ok(filters.length > 0 ? described : described.filter(({labels}) => !(TEST_LABEL in labels)))
  })
}

/**
 * Inspects images, and leaves out those that do not exist. Fails like `listContainers`.
 * @param words the arguments of `docker image inspect`
 */
export function inspectImages(
  words: readonly string[],
  host: RemoteHost | undefined,
  programs: Programs,
): ResultAsync<InspectedImage[], Failure> {
  return safeTry(async function* () {
    const printed = words.length === 0 ? '' : yield* await runDocker(INSPECT_IMAGES, words, host, programs)
    return parseDockerJson(printed || '[]', z.array(inspectedImageSchema))
  })
}

/**
 * In the containerd store, every build gets a new ID and deletes the old one, even if nothing has changed and a
 * container still runs it. The new image is the same if it has the same manifest for the container's platform.
 */
function findRebuiltImage(
  {Config, ImageManifestDescriptor: manifest}: Inspected,
  host: RemoteHost | undefined,
  programs: Programs,
): ResultAsync<InspectedImage | undefined, Failure> {
  return safeTry(async function* () {
    if (!manifest?.platform) return ok(undefined)

    const platform = `--platform=${manifest.platform.os}/${manifest.platform.architecture}`
    const [forPlatform] = yield* inspectImages([platform, '--', Config.Image], host, programs)
    if (forPlatform?.Descriptor?.digest !== manifest.digest) return ok(undefined)

    const [rebuilt] = yield* inspectImages(['--', Config.Image], host, programs)
    return ok(rebuilt)
  })
}

/**
 * Marks the Docker containers that are finished one-off jobs, by setting `isFinishedJob`. Fails like `Programs.run`.
 */
export async function withFinishedJobs(
  containers: readonly Container[],
  host: RemoteHost | undefined,
  programs: Programs,
): Promise<Result<Container[], Failure>> {
  return finishedJobs(containers, host, programs).map((finished) =>
    containers.map((container) => ({...container, isFinishedJob: finished.includes(container.id)})),
  )
}

/**
 * Removes the labels that a container inherited from its image, because they can mislead. For example, they may name
 * the Compose project that built the image, or any file path that the image's author chose.
 */
function ownLabels(labels: Labels, inherited: Labels): Labels {
  const isOwn = (name: string): boolean => labels[name] !== undefined && labels[name] !== inherited[name]
  const isFromCompose = CREATOR_LABELS.some((name) => isOwn(name))
  const entries = Object.entries(labels)
  return Object.fromEntries(entries.filter(([name]) => isOwn(name) || (isFromCompose && MEMBER_LABELS.includes(name))))
}

/** A server whose program puts itself into the background also exits with 0, but at once, or it has a port. */
function isRepeatingJob({Config, State}: Pick<Inspected, 'Config' | 'State'>): boolean {
  const ranMs = Date.parse(State.FinishedAt ?? '') - Date.parse(State.StartedAt)
  const hasPorts = Object.keys(Config.ExposedPorts ?? {}).length > 0
  return State.Status === 'restarting' && State.ExitCode === 0 && ranMs >= MIN_JOB_MS && !hasPorts
}

function toContainer(
  {Config, HostConfig, Id, Image, Mounts, Name, RestartCount, State}: Inspected,
  image: InspectedImage | undefined,
): Container {
  const labels = ownLabels(Config.Labels ?? {}, image?.Config?.Labels ?? {})
  const project = labels[`${LABEL}.project`] ?? ''
  const modes = [HostConfig.NetworkMode, HostConfig.PidMode, HostConfig.IpcMode]
  const providers = compact(modes.map((mode = '') => /^container:(.+)$/.exec(mode)?.[1]))
  return {
    id: Id,
    name: Name.replace(/^\//, ''),
    image: image?.Id ?? Image,
    ...(image && {imageSource: identifyImage(image, Config.Image), isImageRebuilt: image.Id !== Image}),
    imageName: Config.Image,
    status: State.Status,
    exitCode: State.ExitCode,
    startedAt: State.StartedAt,
    isAutoRemoved: HostConfig.AutoRemove === true,
    restarts: !['', 'no'].includes(HostConfig.RestartPolicy.Name),
    restartPolicy: HostConfig.RestartPolicy.Name,
    ...(isRepeatingJob({Config, State}) && {isRepeatingJob: true}),
    labels,
    mounts: (Mounts ?? []).map((mount) => ({
      type: mount.Type,
      source: mount.Source ?? '',
      destination: mount.Destination,
      isReadOnly: mount.RW === false,
      ...defined({volume: mount.Type === 'volume' ? mount.Name : undefined}),
    })),
    ...defined({
      health: State.Health?.Status,
      healthTimes: Config.Healthcheck ? healthTimesOf(Config.Healthcheck) : undefined,
      restartCount: RestartCount,
      providers: providers.length === 0 ? undefined : [...new Set(providers)],
      project: /^\w[\w-]*$/.test(project) ? project : undefined,
      service: labels[`${LABEL}.oneoff`] === 'False' ? labels[`${LABEL}.service`] : undefined,
    }),
  }
}

function healthTimesOf({Interval, StartPeriod = 0, Timeout}: z.infer<typeof healthCheckSchema>) {
  // Docker takes 0 for its default of 30 seconds.
  const msOf = (value = 0): number => value / 1e6 || 30_000
  return {startPeriodMs: StartPeriod / 1e6, checkMs: msOf(Interval) + msOf(Timeout)}
}

/**
 * Runs a shell script of docker commands. Fails like `Programs.run`, with a message that names docker instead of sh.
 */
export function runDocker(
  script: string,
  words: readonly string[],
  host: RemoteHost | undefined,
  programs: Programs,
): Promise<Result<string, Failure>> {
  return programs.run({command: 'sh', name: 'docker', args: ['-c', script, 'sh', ...words], host})
}

/** Parses and validates JSON output from Docker. Fails with `unexpected` if it does not match the schema. */
export function parseDockerJson<T>(text: string, schema: z.ZodMiniType<T>): Result<T, Failure> {
  try {
    return ok(z.parse(schema, JSON.parse(text)))
  } catch {
    return fail('unexpected', 'cannot parse the output of docker')
  }
}
