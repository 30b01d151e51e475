import {posix} from 'node:path'
import {ResultAsync, ok, type Result} from 'neverthrow'
import * as z from 'zod/mini'
import {fail, type Failure} from '../../../../domain/failure.js'
import type {Metadata} from '../../../core/drivers/metadata.js'
import type {Programs} from '../../../core/programs/program.js'
import {storedMapping} from '../../../core/stored-mapping.js'
import type {ComposeInvocation} from '../compose/types.js'
import {parseDockerJson} from '../containers.js'

/** Name of the file in `METADATA_FOLDER` that describes a Docker application. It may contain secrets. */
export const RECORD_FILE = 'application.json'

const MAX_RECORD_BYTES = 32 * 2 ** 20

/**
 * Shell script that prints a metadata file from a backup. It skips symbolic links, because a malicious backup could use
 * one to make the autopilot read any file on the host.
 */
const PRINT = `if [ -f "$1/$2" ] && [ ! -L "$1" ] && [ ! -L "$1/$2" ]; then cat -- "$1/$2"; fi`

/** True for an absolute path without `..`, `.`, doubled or trailing slashes, and control characters. */
export function isPlainPath(text: string): boolean {
  return posix.resolve('/', text) === text && !/\p{Cc}/u.test(text)
}

const path = z.string().check(z.refine(isPlainPath))
/**
 * The name of a Docker object, such as a container. The pattern rejects names that could be mistaken for a command-line
 * option or change the path of an API request.
 */
const name = z.string().check(z.regex(/^\w[\w.-]*$/))
const reference = z.string().check(z.regex(/^[\w[][\w.:/@[\]-]*$/))
const strings = z.record(z.string(), z.string())
const object = z.record(z.string(), z.unknown())

const imageSchema = z.object({
  id: z.string().check(z.regex(/^sha256:[\da-f]{64}$/)),
  /** The image name that the container uses, such as `postgres:16`. */
  name: reference,
  /** References to exactly this version, such as `postgres@sha256:…`. Use `pullReferences` to pull it. */
  digests: z.array(reference.check(z.regex(/@sha\d+:[\da-f]+$/))),
  /** The platform of the image, such as `linux/amd64`. */
  platform: z.optional(z.string().check(z.regex(/^\w+(?:\/[\w.]+){1,2}$/))),
  /** Set if Compose builds the image from the files of the project. */
  isBuilt: z.optional(z.boolean()),
})

/**
 * The Docker Engine API arguments for creating a container. References to other containers use names instead of IDs.
 */
const definitionSchema = z.object({
  config: object,
  /** Docker's `HostConfig`, extended to attach the anonymous volumes by name. */
  hostConfig: object,
  /** The container's Docker endpoint settings for each network, by network name. */
  endpoints: z.record(z.string(), object),
})

const containerSchema = z.object({
  name,
  /** The name of the container's Compose service. Absent if Compose did not create the container. */
  service: z.optional(name),
  image: imageSchema,
  isRunning: z.boolean(),
  /** Bind mounts and volumes. `source` is the path on the host, and `destination` the one in the container. */
  mounts: z.array(z.object({source: path, destination: z.string(), volume: z.optional(name), isReadOnly: z.boolean()})),
  definition: definitionSchema,
})

const serviceSchema = z.object({
  name: z.string().check(z.regex(/^[\w.-]+$/)),
  /** The service's definition from `docker compose config`, with each escaped `$$` converted back to `$`. */
  config: object,
  /** True if the service's container runs once and exits. */
  isJob: z.boolean(),
  /**
   * The Compose service's bind mounts and named volumes, plus the files that its `secrets` and `configs` keys mount.
   */
  mounts: z.array(z.object({source: path, destination: z.string(), isReadOnly: z.boolean()})),
  tmpfs: z.array(z.string()),
  /**
   * Compose secrets and configs that are not backed by a file on the host. `content` is absent if the value comes from
   * an environment variable.
   */
  files: z.array(z.object({destination: z.string(), content: z.optional(z.string())})),
})

const recordSchema = z.object({
  version: z.literal(1),
  /** The path in the service's `compose` setting at the time of the backup. */
  configured: z.optional(path),
  /**
   * The options with which Compose was run (a `ComposeInvocation`). Absent if the container was created with `docker
   * run`.
   */
  compose: z.optional(
    z.object({
      name: z.string().check(z.regex(/^[\w-]+$/)),
      folder: path,
      files: z.array(path),
      envFiles: z.array(path),
      profiles: z.array(name),
      mountFolder: z.optional(path),
    }),
  ),
  /** The Compose project's active services, as defined in its Compose files. */
  services: z.optional(z.array(serviceSchema)),
  containers: z.array(containerSchema),
  /** The application's Docker volumes. `path` is the host folder from which a volume's files were backed up. */
  volumes: z.array(z.object({name, path, driver: reference, options: strings, labels: strings})),
  /** The application's Docker networks. Each `definition` is the Docker Engine API request that creates the network. */
  networks: z.array(z.object({name: z.string(), definition: object})),
  /**
   * The application's paths that contain a symbolic link. The backup stores their files under the resolved `realPath`.
   */
  links: z.array(z.object({path, realPath: path})),
  /** Set if a container could change its Compose project: the real paths of the project files that were out of its reach. */
  protectedPaths: z.optional(z.array(path)),
})

/** A Docker application as it was when it was backed up. */
export type ApplicationRecord = z.infer<typeof recordSchema>
export type RecordedContainer = z.infer<typeof containerSchema>
export type RenderedService = z.infer<typeof serviceSchema>
export type RecordedImage = z.infer<typeof imageSchema>
export type RecordedVolume = ApplicationRecord['volumes'][number]
export type Definition = z.infer<typeof definitionSchema>

/** How the record stores the options with which Compose was run. */
export const INVOCATION = storedMapping<ComposeInvocation, NonNullable<ApplicationRecord['compose']>>({
  name: 'name',
  folder: 'folder',
  files: 'files',
  envFiles: 'envFiles',
  profiles: 'profiles',
  mountFolder: 'mountFolder',
})

/** Returns the options with which Compose was run, or undefined for a container from `docker run`. */
export function recordedInvocation({compose}: Pick<ApplicationRecord, 'compose'>): ComposeInvocation | undefined {
  return compose && INVOCATION.fromStored(compose)
}

/** Returns JSON with sorted keys, so that equal values give equal bytes. */
export function sortedJson(value: unknown): string {
  const sortKeys = (_key: string, field: unknown): unknown =>
    typeof field === 'object' && field !== null && !Array.isArray(field)
      ? Object.fromEntries(Object.entries(field).sort(([a], [b]) => (a < b ? -1 : 1)))
      : field
  return `${JSON.stringify(value, sortKeys, 2)}\n`
}

/**
 * Parses the Docker metadata of a backup. Fails with `refused` if it is invalid. The message names the field, but not
 * its value, which may be a secret.
 */
export function parseRecord(text: string): Result<ApplicationRecord, Failure> {
  const checked = recordSchema.safeParse(parseDockerJson(text, z.unknown()).unwrapOr(undefined))
  if (checked.success) return ok(checked.data)

  const field =
    checked.error.issues[0]?.path
      .slice(0, 4)
      .join('.')
      .replaceAll(/[^\w.]/g, '?') ?? ''
  return fail('refused', `${RECORD_FILE} has ${field === '' ? 'no valid content' : `an invalid ${field}`}`, {
    hint: 'If a newer version made the backup, upgrade homelab. Otherwise restore the files with --to DIR',
  })
}

/**
 * Reads the Docker metadata (containers, images, volumes) of a backup. Returns undefined for a backup that has
 * none. Fails with `refused` if it is invalid.
 */
export function readRecord(
  metadata: Metadata,
  programs: Programs,
): ResultAsync<ApplicationRecord | undefined, Failure> {
  const printed = readMetadataFile(metadata, RECORD_FILE, programs)
  return printed.andThen((text) => (text === '' ? ok(undefined) : parseRecord(text)))
}

/**
 * Returns the text of a file in the metadata of a backup, or an empty string if there is no such file. Returns the
 * failures of `Programs.run`.
 */
export function readMetadataFile(
  {folder, host}: Metadata,
  file: string,
  programs: Programs,
): ResultAsync<string, Failure> {
  const program = {command: 'sh', args: ['-c', PRINT, 'sh', folder, file], host}
  return new ResultAsync(programs.run(program, {mostBytes: MAX_RECORD_BYTES}))
}

/** Translates a path that a container uses into the path under which the backup stores its files. */
export function storedPathOf({links}: Pick<ApplicationRecord, 'links'>, source: string): string {
  return links.find((link) => link.path === source)?.realPath ?? source
}
