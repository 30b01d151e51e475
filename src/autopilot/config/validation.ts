import type {Violation} from '../../config/format/cross-checks.js'
import {parseConfigDuration} from '../../domain/time/duration.js'
import {SECRET_SOURCES} from '../core/settings/fields.js'
import {isSecret} from '../notifications/channels/kind.js'
import {CHANNEL_SECRETS, CHANNELS} from '../notifications/channels/list.js'
import {CHECKS} from '../platforms/check-kinds.js'
import {compose} from '../platforms/docker/service.js'
import {withoutPreset} from '../platforms/files/presets.js'
import {fileSettings} from '../platforms/files/settings.js'
import type {ServiceKind} from '../platforms/service-kind.js'
import {SERVICES} from '../platforms/service-kinds.js'
import {duplicateSeries} from './series.js'

type Fields = Readonly<Record<string, unknown>>

const fieldsOf = (value: unknown): Fields =>
  typeof value === 'object' && value !== null && !Array.isArray(value) ? (value as Fields) : {}
const listOf = (value: unknown): readonly unknown[] => (Array.isArray(value) ? value : [])

const SECRETS = [...new Set(['password', 'repository_password', 'value', ...CHANNEL_SECRETS])]

/** The service types whose name is only a label. Other types use it to find their guest or unit, or pass it to a plugin. */
export const RENAMEABLE_TYPES = ['generic', 'docker', 'host']

const MIN_EVERY_MS = 5000

/** Checks the config file against rules that involve several keys, which the schema cannot express. */
export function checkFile(value: unknown): Violation[] {
  const file = fieldsOf(value)
  const global = fieldsOf(file['global'])
  const duplicates = Object.keys(global)
    .filter((key) => key in file)
    .map((key): Violation => ({
      path: ['global', key],
      message: `this setting also appears at the top level of the config file`,
      remedy: 'remove one of the two settings',
    }))
  return [
    ...duplicates,
    ...shortFormViolations({...global, ...file}, 'hypervisor_host' in file ? [] : ['global']),
    ...secretViolations(file, []),
    ...variableViolations(file, []),
    ...[
      {at: [] as PropertyKey[], part: file},
      {at: ['global'], part: global},
    ].flatMap(({at, part}) => [
      ...listOf(part['services']).flatMap((service, index) => checkService(service, [...at, 'services', index])),
      ...duplicateUpdates(listOf(part['services']).map(fieldsOf), at),
      ...duplicateSeries(
        listOf(part['snapshots']).map((series) => fieldsOf(series)['name']),
        at,
      ),
      ...listOf(part['notifications']).flatMap((channel, index) =>
        checkChannel(fieldsOf(channel), [...at, 'notifications', index]),
      ),
    ]),
  ]
}

/**
 * Reports a conflict if the config file sets both `hypervisor_host` and either `hypervisor.host` or
 * `hypervisor.context`.
 */
function shortFormViolations(settings: Fields, at: readonly PropertyKey[]): Violation[] {
  const other = ['host', 'context'].find((key) => key in fieldsOf(settings['hypervisor']))
  if (other === undefined || !('hypervisor_host' in settings)) return []

  const message = `this setting cannot be combined with hypervisor.${other}`
  return [{path: [...at, 'hypervisor_host'], message, remedy: 'remove one of the two settings'}]
}

/**
 * Finds guests that are updated by two different services in the config file. That is an error, because rolling back
 * one service's update would also undo the other's.
 */
function duplicateUpdates(services: readonly Fields[], at: readonly PropertyKey[]): Violation[] {
  return services.flatMap((service, index) => {
    const {update, vmid} = service
    const first = services.find((other) => other['vmid'] === vmid && other['update'] !== undefined)
    return vmid === undefined || update === undefined || first === service
      ? []
      : [
          {
            path: [...at, 'services', index, 'update'],
            message: `the service ${String(first?.['name'])} already updates VMID ${String(vmid)}`,
            remedy: 'remove "update" from one of the two services',
          },
        ]
  })
}

export function checkService(value: unknown, at: readonly PropertyKey[] = []): Violation[] {
  const {type} = fieldsOf(value)
  const service: Fields = withoutPreset(fieldsOf(value))
  const kind = SERVICES.find((candidate) => candidate.type === service['type'])
  if (kind === undefined) return []

  const violations: Violation[] = [
    ...foreignSettings(service, kind).map(({key, remedy}) => ({
      path: [...at, key],
      message: `this setting does not apply to ${String(type)} services`,
      remedy,
    })),
    ...(kind.missing?.(service) ?? []).map(({path, remedy}) => ({
      path: [...at, ...path],
      message: 'is missing',
      remedy,
    })),
  ]
  if ('stored_as' in service && !RENAMEABLE_TYPES.includes(kind.type)) {
    violations.push({
      path: [...at, 'stored_as'],
      message: `this setting does not apply to ${String(type)} services`,
      remedy: 'remove it',
    })
  }

  const noPlugin = {message: 'is missing', remedy: 'add the name of a program in plugins.d'}
  const needsPlugin = 'plugin' in kind.settings
  if (needsPlugin && !('plugin' in service)) violations.push({path: [...at, 'plugin'], ...noPlugin})

  const users = [
    {user: fieldsOf(service['update']), location: ['update']},
    ...listOf(service['health_checks']).map((check, index) => ({
      user: fieldsOf(check),
      location: ['health_checks', index],
    })),
  ]
  for (const {location, user} of users) {
    if ([user['type'], user['strategy']].includes('plugin') && !('plugin' in user) && !('plugin' in service)) {
      violations.push({path: [...at, ...location, 'plugin'], ...noPlugin})
    }
  }

  for (const [index, check] of listOf(service['health_checks']).map(fieldsOf).entries()) {
    for (const found of checkHealthCheck(check)) {
      violations.push({...found, path: [...at, 'health_checks', index, ...found.path]})
    }
  }

  for (const [index, database] of listOf(service['databases']).entries()) {
    violations.push(...checkDatabase(fieldsOf(database), [...at, 'databases', index]))
  }

  const update = fieldsOf(service['update'])
  if (update['strategy'] === 'script' && !('command' in update)) {
    violations.push({
      path: [...at, 'update', 'command'],
      message: 'is missing',
      remedy: 'add the command that installs the update',
    })
  }

  if (update['strategy'] === 'helper-script' && kind.type !== 'lxc') {
    const remedy = 'use type: lxc, or strategy: script'
    violations.push({
      path: [...at, 'update', 'strategy'],
      message: 'the helper-script strategy needs a Proxmox container',
      remedy,
    })
  }

  if (update['strategy'] === 'compose' && kind !== compose) {
    const remedy = 'use "type: docker" for the service, and specify the folder of the Compose project'
    violations.push({
      path: [...at, 'update', 'strategy'],
      message: 'the compose strategy needs a Compose project',
      remedy,
    })
  }

  if (update['strategy'] === 'unraid' && (kind !== compose || !('container' in service))) {
    const remedy = 'use type: docker with container: NAME, or strategy: compose for a Compose project'
    violations.push({
      path: [...at, 'update', 'strategy'],
      message: 'the unraid strategy needs a Docker container',
      remedy,
    })
  }

  if (kind === compose && 'container' in service) violations.push(...checkContainer(service, at))

  return violations
}

function checkHealthCheck(check: Fields): Violation[] {
  const own =
    CHECKS.find(({otherTypes = [], type}) => [type, ...otherTypes].includes(String(check['type'])))?.violations?.(
      check,
    ) ?? []
  if (parseConfigDuration(String(check['every'])).unwrapOr(Infinity) >= MIN_EVERY_MS) return own

  const remedy = `use ${MIN_EVERY_MS / 1000}s or more`
  return [...own, {path: ['every'], message: `${String(check['every'])} is too short`, remedy}]
}

function checkDatabase(database: Fields, at: readonly PropertyKey[]): Violation[] {
  const {engine} = database
  const hasDump = engine === 'postgresql' || engine === 'mysql'
  const isRemote = hasDump && 'server' in database
  const login = hasDump ? ['user', 'password'] : []
  const local = hasDump ? ['engine', 'path', 'run_as', 'image'] : ['engine', 'path']
  const allowed = isRemote ? ['engine', 'server', 'port', 'database', 'image'] : local
  const serverConflict = isRemote
    ? 'this setting cannot be combined with "server"'
    : 'this setting applies only to a database that has a "server" setting'
  const violations = ['path', 'server', 'port', 'database', 'image', 'user', 'password', 'run_as']
    .filter((key) => key in database && !allowed.includes(key) && !login.includes(key))
    .map((key): Violation => ({
      path: [...at, key],
      message: hasDump ? serverConflict : `this setting does not apply to ${String(engine)} databases`,
      remedy: 'remove it',
    }))
  if (!isRemote && !('path' in database)) {
    violations.push({
      path: [...at, 'path'],
      message: 'is missing',
      remedy: `add the path of the database files${hasDump ? ', or set "server"' : ''}`,
    })
  }

  return violations
}

/** Finds settings that need a Compose project but are set on a single-container service. */
function checkContainer(service: Fields, at: readonly PropertyKey[]): Violation[] {
  const violations: Violation[] = ['compose', 'project']
    .filter((key) => key in service)
    .map((key) => ({
      path: [...at, key],
      message: 'this setting cannot be combined with the container setting',
      remedy: 'remove one of the two settings',
    }))
  if (fieldsOf(service['update'])['strategy'] === 'compose') {
    violations.push({
      path: [...at, 'update', 'strategy'],
      message: 'the compose strategy cannot update a container that was started with docker run',
      remedy: 'move the container to a Compose project, or use strategy: unraid or script',
    })
  }

  return violations
}

/** Returns the config keys of a service that are only valid for other service types, each with a suggested fix. */
function foreignSettings(service: Fields, {settings, withoutFiles = ''}: ServiceKind) {
  return Object.keys(service).flatMap((key) => {
    const types = SERVICES.filter((kind) => key in kind.settings).map((kind) => `type: ${kind.type}`)
    if (key in settings || types.length === 0) return []
    return [{key, remedy: key in fileSettings ? withoutFiles : `remove the setting, or use ${types.join(' or ')}`}]
  })
}

/**
 * Checks that a notification channel has its required settings. The schema cannot check this for secrets, because they
 * have alternative keys, such as `token` and `token_command`.
 */
function checkChannel(channel: Fields, at: readonly PropertyKey[]): Violation[] {
  const {format = channel['type'], type} = channel
  const kind =
    CHANNELS.find((candidate) => candidate.type === format) ?? CHANNELS.find((candidate) => candidate.type === type)
  return Object.entries(kind?.settings ?? {}).flatMap(([name, setting]) => {
    const sources = [name, ...SECRET_SOURCES.map((source) => `${name}_${source}`)]
    if (isSecret(setting)) {
      return !setting.required || sources.some((key) => key in channel)
        ? []
        : [{path: [...at, name], message: 'is missing', remedy: `add ${name}, or ${name}_command`}]
    }

    // A webhook's `format` selects another channel type. Schema validation misses the
    // required settings of such a channel, so check them here.
    return format === type || name in channel || setting.safeParse(undefined).success
      ? []
      : [{path: [...at, name], message: 'is missing', remedy: `add the ${name} setting to the notification channel`}]
  })
}

/** Config keys that hold shell commands or plugin options, in which `${NAME}` variables are allowed. */
const SHELL_KEYS = /^(?:check|command|options|post|pre|script|undo|.*_command)$/

/**
 * Finds `${NAME}` variables in config values. Other tools expand them, but the autopilot would use the text literally.
 */
function variableViolations(value: unknown, at: readonly PropertyKey[]): Violation[] {
  if (typeof value === 'string') {
    const [, name] = /\$\{(\w+)\}/.exec(value) ?? []
    const key = String(at.filter((part) => typeof part === 'string').at(-1))
    return name === undefined
      ? []
      : [
          {
            path: at,
            message: `the value contains \${${name}}, but variables are not expanded`,
            remedy: variableRemedy(key, name, at.at(-2) === 'headers'),
          },
        ]
  }

  if (Array.isArray(value)) return value.flatMap((item, index) => variableViolations(item, [...at, index]))
  return Object.entries(fieldsOf(value)).flatMap(([key, inner]) =>
    SHELL_KEYS.test(key) ? [] : variableViolations(inner, [...at, key]),
  )
}

function variableRemedy(key: string, variable: string, isHeader: boolean): string {
  if (isHeader) return `use ${key}: {value_env: ${variable}}, with the whole value in that variable`
  return SECRETS.includes(key) ? `use ${key}_env: ${variable}` : 'write the value itself instead of a variable'
}

/** Finds secrets that have more than one source, such as both `password` and `password_file`. */
function secretViolations(value: unknown, at: readonly PropertyKey[]): Violation[] {
  if (Array.isArray(value)) return value.flatMap((item, index) => secretViolations(item, [...at, index]))

  const fields = fieldsOf(value)
  return [
    ...SECRETS.flatMap((name) => {
      const [, second] = Object.keys(fields).filter(
        (key) => key === name || SECRET_SOURCES.some((source) => key === `${name}_${source}`),
      )
      if (second === undefined) return []
      return [
        {
          path: [...at, second],
          message: `the secret ${name} is set in more than one way`,
          remedy: 'keep only one of the settings that provide this secret',
        },
      ]
    }),
    // Do not check a plugin's `options` for secrets that are set twice, because only the plugin knows what those keys
    // mean.
    ...Object.entries(fields).flatMap(([key, inner]) =>
      key === 'options' ? [] : secretViolations(inner, [...at, key]),
    ),
  ]
}
