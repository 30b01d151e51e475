import {expect} from 'chai'
import {autopilotJsonSchema, autopilotSchema, type RawAutopilot} from '../../../../src/autopilot/config/schema.js'
import {autopilotSettings} from '../../../../src/autopilot/config/settings.js'
import {checkFile} from '../../../../src/autopilot/config/validation.js'
import type {ConfigContext} from '../../../../src/autopilot/core/config-context.js'
import {SERVICES} from '../../../../src/autopilot/platforms/service-kinds.js'

interface Schema {
  readonly type?: string
  readonly const?: unknown
  readonly enum?: readonly unknown[]
  readonly minimum?: number
  readonly pattern?: string
  readonly properties?: Readonly<Record<string, Schema>>
  readonly required?: readonly string[]
  readonly items?: Schema
  readonly anyOf?: readonly Schema[]
  readonly oneOf?: readonly Schema[]
  readonly additionalProperties?: Schema | boolean
}

/** Texts that are accepted where the schema alone does not say what is. They differ from the defaults. */
const TEXTS = [
  ...['elsewhere', '/srv/elsewhere', '17m', '05:17', 'America/Lima', '99900-99909', 'root@elsewhere', '17M'],
  ...['https://elsewhere.lan/a', 'elsewhere:17', 'ELSEWHERE', 'backup_failed'],
  '50178c2a-1d2e-4f3a-9b4c-5d6e7f8a9b17',
  '17'.repeat(32),
]

/** What the settings of an object depend on. Each of them must have an effect, or give a warning, with all of these. */
const CONTEXTS: Readonly<Record<string, readonly object[]>> = {
  '.hypervisor': [{}, {host: 'pve1'}],
  '.backup.direct_storage': [{path: '/mnt/backups'}],
  '.backup.restore_testing': [{schedule: '03:00'}],
  '.monitoring.maintenance': [{schedule: '03:00', duration: '1h'}],
  '.snapshots': [{schedule: '03:00'}],
  '.services': SERVICES.map(({type}) => ({
    name: 'one',
    type,
    ...(type === 'docker' && {compose: '/srv/one'}),
    ...(type.startsWith('plugin') && {plugin: 'one'}),
  })),
  '.services.health_checks(http)': [{url: 'https://one.lan'}],
  '.services.restore_testing.health_checks(http)': [{url: 'https://one.lan'}],
  '.services.update': [{strategy: 'apt'}, {strategy: 'script', command: 'true'}, {strategy: 'plugin', plugin: 'one'}],
}
/** Keys that have only one value, or belong to a channel: those are sent by test/system/notifications.test.ts. */
const isElsewhere = (name: string): boolean => name === '.hypervisor.type' || /^\.notifications\(/.test(name)
/** It matters only beside an encrypted first destination. */
const needsEncryption = (name: string): boolean => name === '.backup.copies.encrypt'
/** An ESXi host without a password is invalid, so there is no file to compare with. test/system/esxi logs in with it. */
const isRequiredSecret = (name: string): boolean => name.startsWith('.esxi_hosts.password')

/** Returns values of a schema, the simplest ones first. */
function valuesOf(schema: Schema): unknown[] {
  const choices = schema.anyOf ?? schema.oneOf
  if (choices !== undefined) return choices.flatMap((choice) => valuesOf(choice))
  if (schema.const !== undefined) return [schema.const]
  if (schema.enum !== undefined) return [...schema.enum]

  switch (schema.type) {
    case 'boolean': {
      return [true, false]
    }

    case 'integer':
    case 'number': {
      return [Math.max(schema.minimum ?? 0, 0) + 7]
    }

    case 'array': {
      return valuesOf(schema.items ?? {}).map((item) => [item])
    }

    case 'object': {
      const {properties = {}, required = []} = schema
      const base = Object.fromEntries(required.map((key) => [key, valuesOf(properties[key]!)[0]]))
      if (typeof schema.additionalProperties !== 'object') return [base]
      return ['pve1', '/srv/former'].map((key) => ({[key]: '/srv/elsewhere', ...base}))
    }

    default: {
      return TEXTS
    }
  }
}

/** Everything that a file leads to. Functions read secrets, so that their presence is the effect. */
function effectOf(file: unknown): string | undefined {
  const raw = autopilotSchema.safeParse(file)
  if (!raw.success) return undefined

  const reading = {file: 'a.yaml', timeZone: 'UTC', home: '/root', env: {}, uid: 0} as unknown as ConfigContext
  const settings = autopilotSettings(raw.data as RawAutopilot, [], reading)
  return JSON.stringify([settings, checkFile(file)], (_key, value: unknown) =>
    typeof value === 'function' ? 'function' : value instanceof Set ? [...value] : value,
  )
}

type Place = (value: object) => unknown

/** Returns the keys below an object of the file that neither change anything nor give a warning. */
function inert(schema: Schema, path: string, place: Place): string[] {
  const choices = schema.anyOf ?? schema.oneOf
  if (choices !== undefined) return choices.flatMap((choice) => inert(choice, path, place))

  // The order of nodes matters only if there are several.
  const others = path === '.hypervisor.cluster.nodes' ? [{host: 'pve2', priority: 3}] : []
  if (schema.type === 'array') return inert(schema.items ?? {}, path, (value) => place([value, ...others]))

  const {properties = {}} = schema
  const type = properties['type']?.const
  const at = typeof type === 'string' && path !== '.hypervisor' ? `${path}(${type})` : path
  const [base] = valuesOf(schema) as object[]
  return Object.entries(properties).flatMap(([key, inner]) => {
    const name = `${at}.${key}`
    if (isElsewhere(name) || isRequiredSecret(name) || needsEncryption(name)) return []
    if (JSON.stringify(inner).includes('"properties"')) {
      return inert(inner, name, (value) => place({...base, ...CONTEXTS[at]?.[0], [key]: value}))
    }

    return (CONTEXTS[at] ?? [{}]).flatMap((context) => {
      const siblings = Object.fromEntries(
        Object.entries({...base, ...context}).filter(([otherKey]) => otherKey !== key),
      )
      const without = effectOf(place(siblings))
      const effects = valuesOf(inner).map((value) => effectOf(place({...siblings, [key]: value})))
      const known = effects.filter((effect) => effect !== undefined)
      if (known.length === 0) return [`${name}: no sample`]
      return new Set([without, ...known]).size > 1 ? [] : [`${name} with ${JSON.stringify(context)}`]
    })
  })
}

it('every setting of the autopilot config file has an effect, or causes a warning', () => {
  const {global: _, ...properties} = (autopilotJsonSchema() as Schema).properties!
  const services = [{name: 'first', type: 'generic', backup_paths: ['/srv/first']}]
  const base = {services, esxi_hosts: [{name: 'esx1', address: 'esx1.lan'}]}
  expect(inert({type: 'object', properties}, '', (value) => ({...base, ...value}))).to.deep.equal([])
})
