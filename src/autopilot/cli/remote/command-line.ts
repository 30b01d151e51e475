import fs from 'node:fs'
import type {Interfaces} from '@oclif/core'
import {Result} from 'neverthrow'
import {compact} from '../../../domain/compact.js'
import {dictionary} from '../../../domain/dictionary.js'
import {isTimeZone, localZone, namedLocalZone} from '../../../domain/time/zone.js'
import {isHostFolder} from '../../core/settings/host-folder.js'

/** The command that the user typed, after parsing. */
export interface TypedCommand {
  /** The oclif command ID, e.g. `autopilot:backup:run`. */
  readonly id: string
  readonly definitions: Interfaces.FlagInput
  readonly flags: Readonly<Record<string, unknown>>
  /** The command line as the parser split it into tokens. Includes arguments that the user supplied at a prompt. */
  readonly tokens: readonly {readonly type: string; readonly input: string; readonly flag?: string}[]
  /** The field names from `--json a,b`. They bypass the argument parser, so they are not in `tokens`. */
  readonly jsonFields: readonly string[] | undefined
}

/** This variable says that `TZ` is the zone of the user's machine, and not that of the container. */
const FORWARDED_TZ = 'HOMELAB_FORWARDED_TZ'

/**
 * Flags that select a config file or cluster on this machine. They are not forwarded to the autopilot's container,
 * which has only one config file and one cluster.
 */
const SELECTORS = new Set(['context', 'file', 'local', 'no-project'])

/**
 * Commands that always run on this machine, and are never forwarded to the autopilot's container. They change the
 * config file or the deployment, or must work when the container is lost.
 */
const ALWAYS_LOCAL = dictionary<(flags: TypedCommand['flags']) => boolean>({
  'autopilot:add:alert': () => true,
  'autopilot:add:check': () => true,
  'autopilot:add:compose': () => true,
  'autopilot:add:copy': () => true,
  'autopilot:add:folder': () => true,
  'autopilot:add:snapshots': () => true,
  'autopilot:add:updates': () => true,
  'autopilot:deploy': () => true,
  'autopilot:edit': () => true,
  // With --size, the estimate uses neither the config file nor the state.
  'autopilot:estimate': (flags) => flags['size'] !== undefined,
  // It gets the finding from the container.
  'autopilot:ignore': () => true,
  'autopilot:schedule': () => true,
  'autopilot:init': () => true,
  'autopilot:recover': (flags) => hasRecoverySource(flags),
  // These two get data from the container, but need the owner's login or SSH key.
  'autopilot:recover-settings': () => true,
  'autopilot:recovery-kit': () => true,
  'autopilot:remove': () => true,
  'autopilot:rename': () => true,
  'autopilot:schema': () => true,
  'autopilot:uninstall': () => true,
  // Node upgrades always run on this machine. The API token of the autopilot's container cannot migrate guests or
  // reboot nodes, and the container could not reboot the node that it runs on.
  'autopilot:upgrade-nodes': () => true,
  'autopilot:validate': (flags) => flags['online'] !== true,
})

/**
 * True if a command runs on this machine even when the autopilot is deployed to a container. All other commands are
 * forwarded to the container.
 */
export function isLocal({flags, id}: TypedCommand): boolean {
  return flags['local'] === true || ALWAYS_LOCAL[id]?.(flags) === true
}

/**
 * Returns the name of a flag, such as `--to`, that makes the command read or write a path on this machine. Undefined if
 * there is none.
 */
export function localPathFlag({definitions, flags, id}: TypedCommand): string | undefined {
  if (isRestore(id) && typeof flags['to'] === 'string' && isHostFolder(flags['to'])) return undefined

  const named = Object.entries(definitions).find(
    ([name, flag]) =>
      flag.type === 'option' &&
      ['DIR', 'FILE'].includes(String(flag.helpValue)) &&
      !SELECTORS.has(name) &&
      flags[name] !== undefined,
  )
  return named && `--${named[0]}`
}

/** True if the flags of `autopilot recover` say where the backups are. */
export function hasRecoverySource(flags: TypedCommand['flags']): boolean {
  return (flags['from'] ?? flags['kit'] ?? flags['storage']) !== undefined
}

/** True for the command ID of `autopilot restore`, and for that of its alias. */
export function isRestore(id: string): boolean {
  return id === 'autopilot:restore' || id === 'autopilot:backup:restore'
}

/** Returns the arguments for running the same command in the deployed container. */
export function remoteArguments({definitions, flags, id, jsonFields, tokens}: TypedCommand): string[] {
  const options: string[] = []
  for (const {flag, input} of tokens) {
    if (flag === undefined || SELECTORS.has(flag)) continue

    if (flag === 'json' && jsonFields !== undefined) options.push(`--json=${jsonFields.join(',')}`)
    else if (definitions[flag]?.type === 'option') options.push(`--${flag}=${input}`)
    else options.push(flags[flag] === false ? `--no-${flag}` : `--${flag}`)
  }

  const args = tokens.filter(({type}) => type === 'arg').map(({input}) => input)
  const needsSeparator = args.some((arg) => arg.startsWith('-'))
  return [...id.split(':'), ...(needsSeparator ? [...options, '--', ...args] : [...args, ...options])]
}

/**
 * Returns the environment variables to forward to the autopilot's container, as `NAME=VALUE`. Only variables that set
 * flags or affect terminal output are included, and the time zone of this machine.
 */
export function remoteVariables(
  {definitions}: TypedCommand,
  env: Readonly<Record<string, string | undefined>>,
): string[] {
  const forwarded = Object.entries(definitions).filter(([name]) => !SELECTORS.has(name))
  const ofFlags = compact(forwarded.map(([, flag]) => flag.env))
  const variables = [...ofFlags, 'FORCE_COLOR', 'NO_COLOR', 'TERM']
    .filter((name) => env[name])
    .map((name) => `${name}=${env[name]}`)
  const zone = namedLocalZone()
  return zone === undefined ? variables : [...variables, `TZ=${zone}`, `${FORWARDED_TZ}=1`]
}

/**
 * Returns the time zone of schedules and retention for a config file that sets none. A forwarded command prints times
 * in the user's zone, but must prune by the same days as the daemon.
 * @param link the system's link to its zone file; without it, the zone is UTC (localtime(5))
 */
export function defaultScheduleZone(
  env: Readonly<Record<string, string | undefined>>,
  link = '/etc/localtime',
): string {
  if (env[FORWARDED_TZ] === undefined) return localZone()

  const file = Result.fromThrowable(() => fs.readlinkSync(link))().unwrapOr('')
  const zone = /zoneinfo\/(.+)$/.exec(file)?.[1]
  return zone !== undefined && isTimeZone(zone) ? zone : 'UTC'
}
