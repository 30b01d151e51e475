import {ok, okAsync, ResultAsync, safeTry} from 'neverthrow'
import * as z from 'zod/mini'
import {defined} from '../../../../domain/defined.js'
import type {Failure} from '../../../../domain/failure.js'
import type {Programs} from '../../../core/programs/program.js'
import type {RemoteHost} from '../../../core/programs/remote-host.js'
import type {Container} from '../compose/types.js'
import {parseDockerJson} from '../containers.js'
import type {Definition} from './record.js'

const texts = z.nullish(z.array(z.string()))
const containerSchema = z.object({
  Id: z.string(),
  Config: z.looseObject({Hostname: z.optional(z.string())}),
  HostConfig: z.looseObject({
    Binds: texts,
    Mounts: z.nullish(z.array(z.looseObject({Source: z.optional(z.string()), Target: z.string()}))),
    NetworkMode: z.optional(z.string()),
    IpcMode: z.optional(z.string()),
    PidMode: z.optional(z.string()),
    VolumesFrom: texts,
  }),
  NetworkSettings: z.object({
    Networks: z.nullish(z.record(z.string(), z.looseObject({Aliases: texts, NetworkID: z.optional(z.string())}))),
  }),
})
type Inspected = z.infer<typeof containerSchema>

/** Runs `docker KIND inspect`. Fails with `task-failed` if one of the objects does not exist. */
export function inspect<T>(
  kind: 'container' | 'image' | 'network',
  names: readonly string[],
  schema: z.ZodMiniType<T>,
  {host, programs}: Docker,
): ResultAsync<T[], Failure> {
  if (names.length === 0) return okAsync([])

  const printed = programs.run({command: 'docker', args: [kind, 'inspect', '--', ...names], host})
  return new ResultAsync(printed).andThen((text) => parseDockerJson(text, z.array(schema)))
}

/** The Docker daemon of a host. */
export interface Docker {
  readonly host: RemoteHost | undefined
  readonly programs: Programs
}

/** Returns the lines that a docker command prints. Fails like `Programs.run`. */
export function docker(args: readonly string[], {host, programs}: Docker): ResultAsync<string[], Failure> {
  const printed = new ResultAsync(programs.run({command: 'docker', args, host}))
  return printed.map((text) => text.split('\n').filter((line) => line !== ''))
}

/**
 * Returns the definitions needed to recreate the given containers, in the order of `containers`. The definitions
 * contain no container IDs. Passes on the failures of `inspect`.
 */
export function readDefinitions(containers: readonly Container[], daemon: Docker): ResultAsync<Definition[], Failure> {
  return safeTry(async function* () {
    const ids = containers.map(({id}) => id)
    const inspected = yield* inspect('container', ids, containerSchema, daemon)
    // List all containers on the host, because a container may share the network of another application's container,
    // such as a VPN client.
    const listed = yield* docker(['ps', '--all', '--no-trunc', '--format', '{{.ID}},{{.Names}}'], daemon)
    const nameOf = (id: string): string => {
      const names = listed.find((line) => line.startsWith(`${id},`))?.split(',') ?? []
      // Skip container names with a slash, such as `web/db`. They are aliases created by Docker's `--link` option.
      return names.slice(1).find((name) => !name.includes('/')) ?? id
    }

    return ok(inspected.map((entry, index) => definitionOf(entry, containers[index]!, nameOf)))
  })
}

function definitionOf(inspected: Inspected, container: Container, nameOf: (id: string) => string): Definition {
  const {Config: config, HostConfig: hostConfig, Id: id, NetworkSettings: settings} = inspected
  const shortId = id.slice(0, 12)
  const withNames = (text: string | undefined): string | undefined => text?.replace(/[\da-f]{64}/, nameOf)
  const networks = Object.entries(settings.Networks ?? {})
  const mode = hostConfig.NetworkMode ?? 'default'
  const isJoined = mode.startsWith('container:')
  const [nameOfMode = withNames(mode)] = networks.find(([, {NetworkID}]) => NetworkID === mode) ?? []
  const endpoints = networks.map(([name, {Aliases, DriverOpts, IPAMConfig, Links}]) => {
    const aliases = (Aliases ?? []).filter((alias) => alias !== shortId)
    return [name, {Aliases: aliases, DriverOpts, IPAMConfig, Links}] as const
  })
  return {
    config: defined({
      ...config,
      // Omit the host name if Docker generated it. If the container joins another container's network, omit both the
      // host name and the exposed ports, because Docker would reject them.
      Hostname: isJoined || config.Hostname === shortId ? undefined : config.Hostname,
      ExposedPorts: isJoined ? undefined : config['ExposedPorts'],
    }),
    hostConfig: defined({
      ...hostConfig,
      Mounts: withAnonymousVolumes(hostConfig, container),
      NetworkMode: nameOfMode,
      IpcMode: withNames(hostConfig.IpcMode),
      PidMode: withNames(hostConfig.PidMode),
      VolumesFrom: hostConfig.VolumesFrom?.map((source) => withNames(source)),
    }),
    endpoints: Object.fromEntries(endpoints),
  }
}

/**
 * Adds the names of a container's anonymous volumes to its saved configuration. Without the names, Docker would
 * recreate the container with new, empty volumes.
 */
function withAnonymousVolumes({Binds, Mounts}: Inspected['HostConfig'], {mounts}: Container): object[] {
  const byTarget = new Map((Mounts ?? []).map((mount) => [mount.Target.replace(/(?<=.)\/+$/, ''), mount]))
  for (const {destination, isReadOnly, volume} of mounts) {
    if (volume === undefined || Binds?.some((bind) => bind.startsWith(`${volume}:`)) === true) continue

    const declared = byTarget.get(destination) ?? {Type: 'volume', Target: destination}
    byTarget.set(destination, {...declared, Source: volume, ReadOnly: isReadOnly})
  }

  return [...byTarget.values()].sort((a, b) => (a.Target < b.Target ? -1 : 1))
}
