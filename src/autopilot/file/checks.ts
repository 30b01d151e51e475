import {isSecret} from '../channels/kind.js'
import {CHANNEL_SECRETS, CHANNELS} from '../channels/list.js'
import {command} from '../checks/command.js'
import {kindOf} from '../checks/probe.js'
import {SECRET_SOURCES} from '../settings/fields.js'
import {compose} from '../services/compose.js'
import type {ServiceKind} from '../services/kind.js'
import {SERVICES} from '../services/list.js'
import {fileSettings} from '../services/paths.js'
import {withoutPreset} from '../services/presets.js'
import type {Finding} from '../../config/format/cross-checks.js'

type Fields = Readonly<Record<string, unknown>>

const fieldsOf = (value: unknown): Fields =>
  typeof value === 'object' && value !== null && !Array.isArray(value) ? (value as Fields) : {}
const listOf = (value: unknown): readonly unknown[] => (Array.isArray(value) ? value : [])

const SECRETS = [...new Set(['password', 'repository_password', ...CHANNEL_SECRETS])]

/** Checks rules that involve several keys of the file, which its schema cannot express. */
export function checkFile(value: unknown): Finding[] {
  const file = fieldsOf(value)
  const global = fieldsOf(file['global'])
  const twice = Object.keys(global)
    .filter((key) => key in file)
    .map((key): Finding => ({
      path: ['global', key],
      message: `is also at the top level`,
      remedy: `keep one of the two`,
    }))
  return [
    ...twice,
    ...shortFormFindings({...global, ...file}, 'hypervisor_host' in file ? [] : ['global']),
    ...secretFindings(file, []),
    ...variableFindings(file, []),
    ...[
      {at: [] as PropertyKey[], part: file},
      {at: ['global'], part: global},
    ].flatMap(({at, part}) => [
      ...listOf(part['services']).flatMap((service, index) => checkService(service, [...at, 'services', index])),
      ...twiceUpdated(listOf(part['services']).map(fieldsOf), at),
      ...listOf(part['notifications']).flatMap((channel, index) =>
        checkChannel(fieldsOf(channel), [...at, 'notifications', index]),
      ),
    ]),
  ]
}

/** `hypervisor_host` must not contradict another way to name the cluster. */
function shortFormFindings(settings: Fields, at: readonly PropertyKey[]): Finding[] {
  const other = ['host', 'context'].find((key) => key in fieldsOf(settings['hypervisor']))
  if (other === undefined || !('hypervisor_host' in settings)) return []
  const message = `cannot be used with hypervisor.${other}`
  return [{path: [...at, 'hypervisor_host'], message, remedy: 'keep one of the two'}]
}

/** Finds guests that are updated by two services. Undoing the update of one would also undo that of the other. */
function twiceUpdated(services: readonly Fields[], at: readonly PropertyKey[]): Finding[] {
  return services.flatMap((service, index) => {
    const {update, vmid} = service
    const first = services.find((one) => one['vmid'] === vmid && one['update'] !== undefined)
    return vmid === undefined || update === undefined || first === service
      ? []
      : [
          {
            path: [...at, 'services', index, 'update'],
            message: `is a second one for VMID ${String(vmid)}, which ${String(first?.['name'])} has`,
            remedy: 'keep one of them',
          },
        ]
  })
}

export function checkService(value: unknown, at: readonly PropertyKey[] = []): Finding[] {
  const {type} = fieldsOf(value)
  const service: Fields = withoutPreset(fieldsOf(value))
  const kind = SERVICES.find((one) => one.type === service['type'])
  if (kind === undefined) return []
  const findings: Finding[] = [
    ...foreignSettings(service, kind).map(({key, remedy}) => ({
      path: [...at, key],
      message: `cannot be used with type: ${String(type)}`,
      remedy,
    })),
    ...(kind.missing?.(service) ?? []).map(({path, remedy}) => ({
      path: [...at, ...path],
      message: 'is missing',
      remedy,
    })),
  ]
  const noPlugin = {message: 'is missing', remedy: 'add the name of a program in plugins.d'}
  const needsPlugin = 'plugin' in kind.settings
  if (needsPlugin && !('plugin' in service)) findings.push({path: [...at, 'plugin'], ...noPlugin})
  const users = [
    {user: fieldsOf(service['update']), place: ['update']},
    ...listOf(service['health_checks']).map((check, index) => ({
      user: fieldsOf(check),
      place: ['health_checks', index],
    })),
  ]
  for (const {place, user} of users) {
    if ([user['type'], user['strategy']].includes('plugin') && !('plugin' in user) && !('plugin' in service))
      findings.push({path: [...at, ...place, 'plugin'], ...noPlugin})
  }

  for (const [index, check] of listOf(service['health_checks']).map(fieldsOf).entries()) {
    if (kindOf({type: String(check['type'])}) !== command || 'command' in check !== 'script' in check) continue
    const isMissing = !('command' in check)
    findings.push({
      path: [...at, 'health_checks', index, isMissing ? 'command' : 'script'],
      message: isMissing ? 'is missing' : 'is a second command',
      remedy: isMissing ? 'add a command that succeeds if all is well' : 'keep one of them',
    })
  }

  for (const [index, database] of listOf(service['databases']).entries())
    findings.push(...checkDatabase(fieldsOf(database), service, [...at, 'databases', index]))

  const update = fieldsOf(service['update'])
  if (update['strategy'] === 'script' && !('command' in update))
    findings.push({path: [...at, 'update', 'command'], message: 'is missing', remedy: 'add the program that updates'})
  if (update['strategy'] === 'helper-script' && kind.type !== 'lxc') {
    const remedy = 'use type: lxc, or strategy: script'
    findings.push({path: [...at, 'update', 'strategy'], message: 'helper-script needs a Proxmox container', remedy})
  }

  if (update['strategy'] === 'compose' && kind !== compose) {
    const remedy = 'use type: docker with the folder of the project'
    findings.push({path: [...at, 'update', 'strategy'], message: 'compose needs a Compose project', remedy})
  }

  if (update['strategy'] === 'unraid' && (kind !== compose || !('container' in service))) {
    const remedy = 'use type: docker with container: NAME, or strategy: compose for a Compose project'
    findings.push({path: [...at, 'update', 'strategy'], message: 'unraid needs a container', remedy})
  }

  if (kind === compose && 'container' in service) findings.push(...checkContainer(service, at))

  return findings
}

function checkDatabase(database: Fields, service: Fields, at: readonly PropertyKey[]): Finding[] {
  const {engine} = database
  const hasDump = engine === 'postgresql' || engine === 'mysql'
  const isRemote = hasDump && 'server' in database
  const login = hasDump ? ['user', 'password'] : []
  const allowed = isRemote ? ['engine', 'server', 'port', 'database', 'image'] : ['engine', 'path']
  const findings = ['path', 'server', 'port', 'database', 'image', 'user', 'password']
    .filter((key) => key in database && !allowed.includes(key) && !login.includes(key))
    .map((key): Finding => ({
      path: [...at, key],
      message: `cannot be used ${hasDump ? `${isRemote ? 'with' : 'without'} server` : `with engine: ${String(engine)}`}`,
      remedy: 'remove it',
    }))
  if (!isRemote && !('path' in database))
    findings.push({
      path: [...at, 'path'],
      message: 'is missing',
      remedy: `add the path of the data${hasDump ? ', or server' : ''}`,
    })
  if ((engine === 'mongodb' || engine === 'other') && !('consistency' in service))
    findings.push({
      path: [...at, 'engine'],
      message: `${engine} has no dump`,
      remedy: 'add consistency: pause to the service',
    })
  return findings
}

/** Finds the settings that need a Compose project in a service for a single container. */
function checkContainer(service: Fields, at: readonly PropertyKey[]): Finding[] {
  const findings: Finding[] = ['compose', 'project']
    .filter((key) => key in service)
    .map((key) => ({path: [...at, key], message: 'cannot be used with container', remedy: 'keep one of the two'}))
  if (fieldsOf(service['update'])['strategy'] === 'compose') {
    findings.push({
      path: [...at, 'update', 'strategy'],
      message: 'compose cannot update a container that was started with docker run',
      remedy: 'move the container to a Compose project, or use strategy: unraid or script',
    })
  }

  return findings
}

/** Returns the settings that only other kinds of services have, and what to do instead. */
function foreignSettings(service: Fields, {settings, withoutFiles = ''}: ServiceKind) {
  return Object.keys(service).flatMap((key) => {
    const types = SERVICES.filter((kind) => key in kind.settings).map((kind) => `type: ${kind.type}`)
    if (key in settings || types.length === 0) return []
    return [{key, remedy: key in fileSettings ? withoutFiles : `remove it, or use ${types.join(' or ')}`}]
  })
}

/** Checks the required settings of a channel. The schema cannot require secrets, because each has several possible keys. */
function checkChannel(channel: Fields, at: readonly PropertyKey[]): Finding[] {
  const {format = channel['type'], type} = channel
  const kind = CHANNELS.find((one) => one.type === format) ?? CHANNELS.find((one) => one.type === type)
  return Object.entries(kind?.settings ?? {}).flatMap(([name, setting]) => {
    const sources = [name, ...SECRET_SOURCES.map((source) => `${name}_${source}`)]
    if (isSecret(setting)) {
      return !setting.required || sources.some((key) => key in channel)
        ? []
        : [{path: [...at, name], message: 'is missing', remedy: `add ${name}, or ${name}_command`}]
    }

    // Channels with the former `type: webhook` and a `format` may lack settings that the present type requires.
    return format === type || name in channel || setting.safeParse(undefined).success
      ? []
      : [{path: [...at, name], message: 'is missing', remedy: 'add it'}]
  })
}

/** Keys with shell commands, or with options of plugins. They may contain variables. */
const SHELL_KEYS = /^(?:check|command|options|post|pre|script|undo|.*_command)$/

/** Finds variables such as `${NAME}`. Other tools replace them, but here they would be used literally, e.g. as an address. */
function variableFindings(value: unknown, at: readonly PropertyKey[]): Finding[] {
  if (typeof value === 'string') {
    const [, name] = /\$\{(\w+)\}/.exec(value) ?? []
    const key = String(at.filter((part) => typeof part === 'string').at(-1))
    return name === undefined
      ? []
      : [
          {
            path: at,
            message: `contains \${${name}}, which is not filled in`,
            remedy: SECRETS.includes(key) ? `use ${key}_env: ${name}` : 'write the value itself',
          },
        ]
  }

  if (Array.isArray(value)) return value.flatMap((item, index) => variableFindings(item, [...at, index]))
  return Object.entries(fieldsOf(value)).flatMap(([key, inner]) =>
    SHELL_KEYS.test(key) ? [] : variableFindings(inner, [...at, key]),
  )
}

/** Finds secrets that are given in several ways, e.g. as text and as a file. */
function secretFindings(value: unknown, at: readonly PropertyKey[]): Finding[] {
  if (Array.isArray(value)) return value.flatMap((item, index) => secretFindings(item, [...at, index]))
  const fields = fieldsOf(value)
  return [
    ...SECRETS.flatMap((name) => {
      const [, second] = Object.keys(fields).filter(
        (key) => key === name || SECRET_SOURCES.some((source) => key === `${name}_${source}`),
      )
      if (second === undefined) return []
      return [{path: [...at, second], message: `is a second source for ${name}`, remedy: 'keep one of them'}]
    }),
    // The options of a plugin are skipped, because these names may have another meaning there.
    ...Object.entries(fields).flatMap(([key, inner]) => (key === 'options' ? [] : secretFindings(inner, [...at, key]))),
  ]
}
