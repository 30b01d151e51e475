import {err, ok, safeTry, type Result} from 'neverthrow'
import * as z from 'zod/mini'
import {compact} from '../../../domain/compact.js'
import {fail, type Failure} from '../../../domain/failure.js'
import {prose} from '../../../domain/text/advice.js'
import type {Programs} from '../../core/programs/program.js'
import type {RemoteHost} from '../../core/programs/remote-host.js'
import {runOnHost} from '../../core/programs/sudo.js'
import {locateProject, membersOf, renderProject, type ComposeProject} from './compose/project.js'
import type {ComposeInvocation, Container} from './compose/types.js'
import {inspectContainers, parseDockerJson} from './containers.js'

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
  /** The Compose project. Absent for a `docker run` container, and if the Compose files are gone. */
  readonly project?: ComposeProject
  /**
   * Set if Docker Compose cannot read the project's files. Holds the error and the options that Compose was run with.
   */
  readonly unreadable?: {readonly invocation: ComposeInvocation; readonly failure: Failure}
  /**
   * The application's containers, including stopped ones and those that have the project's label but were not created
   * by Compose. Containers from `docker compose run` are excluded.
   */
  readonly containers: readonly Container[]
}

/**
 * Failure kinds that mean the Compose files cannot be read: they are gone, Compose is not installed, or Compose rejects
 * them (for example over an unset variable).
 */
const UNREADABLE = new Set<Failure['kind']>(['not-found', 'not-supported', 'task-failed'])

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
 * Reads the current state of a Docker service. If Compose cannot read a project's files, its containers are used
 * instead. Fails with `not-found` if there are neither files nor containers, and with `config-invalid` if several
 * projects share the folder.
 */
export async function readApplication(
  {compose, container, host, project}: DockerService,
  programs: Programs,
): Promise<Result<Application, Failure>> {
  return safeTry(async function* () {
    if (compose === undefined) {
      const all = yield* await inspectContainers([], host, programs)
      const containers = all.filter(({name}) => name === container)
      if (containers.length > 0) return ok({host, containers})
      return fail('not-found', `container ${container} not found`, {
        hint: prose`In the config file, set container to a name from ${runOnHost(host)`docker ps --all`}, or restore the service with autopilot restore --in-place`,
      })
    }

    const location = {path: compose, host, project}
    const located = yield* await locateProject(location, programs)
    const rendered = await renderProject(location, located, true, programs)
    if (rendered.isOk()) return ok({host, ...rendered.value})

    const {invocation} = located
    const containers = yield* await membersOf(invocation.name, located, host, programs)
    const isDescribed = containers.some(({service}) => service !== undefined)
    return isDescribed && UNREADABLE.has(rendered.error.kind)
      ? ok({host, containers, unreadable: {invocation, failure: rendered.error}})
      : err(rendered.error)
  })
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
 * Returns the existing volumes that the Compose files name or the containers mount, including anonymous ones. Fails
 * with `unexpected` if Docker's output cannot be parsed. Also returns the failures of `Programs.run`.
 */
export async function readVolumes(
  {containers, host, project}: Application,
  programs: Programs,
  declared = project?.services.flatMap(({volumes}) => volumes) ?? [],
): Promise<Result<Volume[], Failure>> {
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
