/**
 * Compares the settings that decide who can reach a container, and what it may do. Compose and Docker spell them
 * differently, so both are reduced to lists of texts.
 */

import * as z from 'zod/mini'
import {unescaped} from './config.js'
import type {ComposeService} from './types.js'

const wordsSchema = z.nullish(z.union([z.string(), z.array(z.string())]))
const listSchema = z.nullish(z.array(z.string()))
const labelsSchema = z.nullish(z.record(z.string(), z.unknown()))
const portSchema = z.object({
  host_ip: z.nullish(z.string()),
  published: z.nullish(z.coerce.string()),
  target: z.coerce.string(),
})

/** These keys of a service in the output of `docker compose config`. Version 1 prints some ports in the short syntax. */
const plannedSchema = z.object({
  cap_add: listSchema,
  cap_drop: listSchema,
  command: wordsSchema,
  devices: z.nullish(z.array(z.union([z.object({source: z.string()}), z.string()]))),
  entrypoint: wordsSchema,
  labels: labelsSchema,
  network_mode: z.nullish(z.string()),
  ports: z.nullish(z.array(z.union([portSchema, z.coerce.string()]))),
  privileged: z.nullish(z.boolean()),
  read_only: z.nullish(z.boolean()),
  user: z.nullish(z.coerce.string()),
})

/** The same settings in the output of `docker container inspect`. */
export const inspectedSchema = z.object({
  Config: z.object({
    Cmd: wordsSchema,
    Entrypoint: wordsSchema,
    Env: listSchema,
    Labels: labelsSchema,
    User: z.nullish(z.string()),
  }),
  HostConfig: z.object({
    CapAdd: listSchema,
    CapDrop: listSchema,
    Devices: z.nullish(z.array(z.object({PathOnHost: z.string()}))),
    NetworkMode: z.string(),
    PortBindings: z.nullish(
      z.record(z.string(), z.nullish(z.array(z.object({HostIp: z.string(), HostPort: z.string()})))),
    ),
    Privileged: z.optional(z.boolean()),
    ReadonlyRootfs: z.optional(z.boolean()),
  }),
  NetworkSettings: z.optional(
    z.object({
      Networks: z.nullish(
        z.record(z.string(), z.object({IPAMConfig: z.nullish(z.object({IPv4Address: z.optional(z.string())}))})),
      ),
    }),
  ),
})

/** Version 1 prints a command as it was written, so quotes and spaces cannot be compared. */
const commandOf = (words: z.infer<typeof wordsSchema>) => [
  [words ?? []]
    .flat()
    .join('')
    .replaceAll(/[\s"'\\]/g, ''),
]

const labelsOf = (labels: z.infer<typeof labelsSchema>) =>
  Object.entries(labels ?? {}).map(([name, value]) => `${name}=${String(value ?? '')}`)

/** Returns the mode only if it takes the container off the host's networks. Docker has an ID where Compose has a name. */
const isolationOf = (mode = '') => [/^(?:none$|container:)/.exec(mode.replace(/^service:/, 'container:'))?.[0] ?? '']

/** Returns one text, because a capability that is added changes a container as much as one that is lost. */
const capabilitiesOf = (names: z.infer<typeof listSchema>) => [
  JSON.stringify([...new Set(names?.map((name) => name.toUpperCase().replace(/^CAP_/, '')))].sort()),
]

function bindingOf(address: string, published: string, target: string): string {
  return [address.replaceAll(/[[\]]|^0\.0\.0\.0$/g, ''), published, target.replace(/\/.*/, '')].join(' ')
}

function plannedBinding(port: string | z.infer<typeof portSchema>): string {
  if (typeof port !== 'string') return bindingOf(port.host_ip ?? '', port.published ?? '', port.target)

  const parts = port.split(':')
  return bindingOf(parts.slice(0, -2).join(':'), parts.at(-2) ?? '', parts.at(-1) ?? '')
}

/** Maps each key to its values. A setting in an unknown form leaves the map empty, so that nothing counts as kept. */
function plannedSettings(service: ComposeService): ReadonlyMap<string, readonly string[]> {
  const parsed = plannedSchema.safeParse(Object.fromEntries(service.printed ?? [])).data
  if (parsed === undefined) return new Map()

  const printed = {
    cap_add: capabilitiesOf(parsed.cap_add),
    cap_drop: capabilitiesOf(parsed.cap_drop),
    command: commandOf(parsed.command),
    devices: (parsed.devices ?? []).map((device) =>
      typeof device === 'string' ? device.replace(/:.*/, '') : device.source,
    ),
    entrypoint: commandOf(parsed.entrypoint),
    labels: labelsOf(parsed.labels),
    network_mode: isolationOf(parsed.network_mode ?? undefined),
    networks: [...(service.networks ?? [])].map((network) => network.join(' ')),
    ports: (parsed.ports ?? []).map((port) => plannedBinding(port)),
    privileged: [String(parsed.privileged ?? false)],
    read_only: [String(parsed.read_only ?? false)],
    user: [parsed.user ?? ''],
  }
  return new Map(Object.entries(printed).map(([key, values]) => [key, values.map((value) => unescaped(value))]))
}

/** Returns the keys of the settings that a container has, and that it would lose if it were created as planned. */
export function lostSettings(inspected: z.infer<typeof inspectedSchema>, service: ComposeService): string[] {
  const {Config, HostConfig, NetworkSettings} = inspected
  const planned = plannedSettings(service)
  const ports = Object.entries(HostConfig.PortBindings ?? {}).flatMap(([target, bindings]) =>
    (bindings ?? []).map(({HostIp, HostPort}) => bindingOf(HostIp, HostPort, target)),
  )
  // The other labels come from the image, and from Compose itself.
  const labels = labelsOf(Config.Labels).filter((label) =>
    planned.get('labels')?.some((other) => other.split('=', 1)[0] === label.split('=', 1)[0]),
  )
  // A network mode has an entry of its own, such as `host`.
  const networks = service.printed?.has('network_mode') ? [] : Object.entries(NetworkSettings?.Networks ?? {})
  const actual = {
    cap_add: capabilitiesOf(HostConfig.CapAdd),
    cap_drop: capabilitiesOf(HostConfig.CapDrop),
    command: commandOf(Config.Cmd),
    devices: (HostConfig.Devices ?? []).map(({PathOnHost}) => PathOnHost),
    entrypoint: commandOf(Config.Entrypoint),
    labels,
    network_mode: isolationOf(HostConfig.NetworkMode),
    networks: networks.map(([name, {IPAMConfig}]) => `${name} ${IPAMConfig?.IPv4Address ?? ''}`),
    ports,
    privileged: [String(HostConfig.Privileged ?? false)],
    read_only: [String(HostConfig.ReadonlyRootfs ?? false)],
    user: [Config.User ?? ''],
  }
  return Object.entries(actual)
    .filter(([key, values]) => values.some((value) => value !== '' && planned.get(key)?.includes(value) !== true))
    .map(([key]) => key)
}
