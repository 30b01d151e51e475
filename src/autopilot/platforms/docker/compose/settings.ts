/**
 * Compares the settings that decide who can reach a container, and what it runs as. Compose and Docker spell them
 * differently, so both are reduced to lists of texts.
 */

import * as z from 'zod/mini'
import {unescaped} from './config.js'
import type {ComposeService} from './types.js'

const wordsSchema = z.nullish(z.union([z.string(), z.array(z.string())]))
const labelsSchema = z.nullish(z.record(z.string(), z.unknown()))
const portSchema = z.object({
  host_ip: z.nullish(z.string()),
  published: z.nullish(z.coerce.string()),
  target: z.coerce.string(),
})

/** These keys of a service in the output of `docker compose config`. Version 1 prints some ports in the short syntax. */
const plannedSchema = z.object({
  command: wordsSchema,
  entrypoint: wordsSchema,
  labels: labelsSchema,
  network_mode: z.nullish(z.string()),
  ports: z.nullish(z.array(z.union([portSchema, z.coerce.string()]))),
  user: z.nullish(z.coerce.string()),
})

/** The same settings in the output of `docker container inspect`. */
export const inspectedSchema = z.object({
  Config: z.object({
    Cmd: wordsSchema,
    Entrypoint: wordsSchema,
    Env: z.nullish(z.array(z.string())),
    Labels: labelsSchema,
    User: z.nullish(z.string()),
  }),
  HostConfig: z.object({
    NetworkMode: z.string(),
    PortBindings: z.nullish(
      z.record(z.string(), z.nullish(z.array(z.object({HostIp: z.string(), HostPort: z.string()})))),
    ),
  }),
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

function bindingOf(address: string, published: string, target: string): string {
  return [address.replaceAll(/[[\]]|^0\.0\.0\.0$/g, ''), published, target.replace(/\/.*/, '')].join(' ')
}

function plannedBinding(port: string | z.infer<typeof portSchema>): string {
  if (typeof port !== 'string') return bindingOf(port.host_ip ?? '', port.published ?? '', port.target)

  const parts = port.split(':')
  return bindingOf(parts.slice(0, -2).join(':'), parts.at(-2) ?? '', parts.at(-1) ?? '')
}

/** Maps each key to its values. A setting in an unknown form leaves the map empty, so that nothing counts as kept. */
function plannedSettings({printed: service = new Map()}: ComposeService): ReadonlyMap<string, readonly string[]> {
  const parsed = plannedSchema.safeParse(Object.fromEntries(service)).data
  if (parsed === undefined) return new Map()

  const printed = {
    command: commandOf(parsed.command),
    entrypoint: commandOf(parsed.entrypoint),
    labels: labelsOf(parsed.labels),
    network_mode: isolationOf(parsed.network_mode ?? undefined),
    ports: (parsed.ports ?? []).map((port) => plannedBinding(port)),
    user: [parsed.user ?? ''],
  }
  return new Map(Object.entries(printed).map(([key, values]) => [key, values.map((value) => unescaped(value))]))
}

/** Returns the keys of the settings that a container has, and that it would lose if it were created as planned. */
export function lostSettings({Config, HostConfig}: z.infer<typeof inspectedSchema>, service: ComposeService): string[] {
  const planned = plannedSettings(service)
  const ports = Object.entries(HostConfig.PortBindings ?? {}).flatMap(([target, bindings]) =>
    (bindings ?? []).map(({HostIp, HostPort}) => bindingOf(HostIp, HostPort, target)),
  )
  // The other labels come from the image, and from Compose itself.
  const labels = labelsOf(Config.Labels).filter((label) =>
    planned.get('labels')?.some((other) => other.split('=', 1)[0] === label.split('=', 1)[0]),
  )
  const actual = {
    command: commandOf(Config.Cmd),
    entrypoint: commandOf(Config.Entrypoint),
    labels,
    network_mode: isolationOf(HostConfig.NetworkMode),
    ports,
    user: [Config.User ?? ''],
  }
  return Object.entries(actual)
    .filter(([key, values]) => values.some((value) => value !== '' && planned.get(key)?.includes(value) !== true))
    .map(([key]) => key)
}
