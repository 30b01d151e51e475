import {listItems} from '../../../domain/text/lines.js'
import {parsePropertyString} from '../../../domain/text/property-string.js'
import type {PropertySchema} from '../../../schema/schema.js'
import {commentLines, propertyObject} from '../../config/sections.js'
import type {Call, Routes} from '../../kernel/call.js'
import type {Json} from '../../kernel/pve-error.js'
import type {PropertyRecord} from '../../kernel/state.js'

/** Options of datacenter.cfg that are property strings, but returned as objects. */
const IN_PARTS: readonly string[] = [
  'crs',
  'ha',
  'migration',
  'next-id',
  'notify',
  'replication',
  'tag-style',
  'token-policy',
  'u2f',
  'user-tag-access',
  'webauthn',
]
const DEFAULT_MAC_PREFIX = 'BC:24:11'
/** Options that every login may read, without `Sys.Audit` on `/`. */
const PUBLIC_KEYS: readonly string[] = ['console', 'tag-style']

export const clusterOptionsRoutes: Routes = {
  'GET /cluster/options'(call) {
    const stored = datacenterOptions(call)
    const options = readOptions(call, stored)
    const visible = call.has('/', 'Sys.Audit')
      ? options
      : Object.fromEntries(Object.entries(options).filter(([key]) => PUBLIC_KEYS.includes(key)))
    return {...visible, 'allowed-tags': allowedTags(call, stored)}
  },

  'PUT /cluster/options'(call) {
    const {delete: _, ...values} = call.params
    const removed = new Set(call.list('delete'))
    const options: {[key: string]: Json} = {}
    for (const [key, value] of Object.entries({...datacenterOptions(call), ...(values as PropertyRecord)})) {
      if (value !== undefined && !removed.has(key)) options[key] = value
    }

    modernize(options)
    call.world.store.of('datacenter').put('options', options)
    return null
  },
}

/** The options as they are stored in datacenter.cfg. */
function datacenterOptions({world}: Pick<Call, 'world'>): PropertyRecord {
  return world.store.of('datacenter').get('options') ?? {}
}

/** The option `token-policy`, with 0 or 1 for its flags; empty if it is not set. */
export function tokenPolicy(call: Call): {[key: string]: Json} {
  const format = call.world.schema.find('PUT', '/cluster/options')?.parameters.properties?.['token-policy']
  const text = datacenterOptions(call)['token-policy']
  return typeof text === 'string' ? parts(text, format) : {}
}

function readOptions(call: Call, stored: PropertyRecord): {[key: string]: Json} {
  const options: {[key: string]: Json} = {
    ...(stored as {[key: string]: Json}),
    mac_prefix: stored['mac_prefix'] ?? DEFAULT_MAC_PREFIX,
    description: commentLines(String(stored['description'] ?? '')),
  }
  const formats = call.world.schema.find('PUT', '/cluster/options')?.parameters.properties ?? {}
  for (const key of IN_PARTS) {
    const text = options[key]
    if (typeof text === 'string') options[key] = parts(text, formats[key])
  }

  const access = options['user-tag-access']
  if (access !== null && typeof access === 'object' && 'user-allow-list' in access) {
    options['user-tag-access'] = {...access, 'user-allow-list': tagList(access['user-allow-list'])}
  }

  if (options['registered-tags'] !== undefined) options['registered-tags'] = tagList(options['registered-tags'])
  return options
}

function parts(text: string, schema: PropertySchema | undefined): {[key: string]: Json} {
  const properties = Object.entries(typeof schema?.format === 'object' ? schema.format : {})
  return propertyObject(text, {
    defaultKey: properties.find(([, property]) => property.default_key === 1)?.[0],
    booleans: properties.filter(([, {type}]) => type === 'boolean').map(([key]) => key),
  })
}

/** Replaces deprecated settings, like `write_datacenter_config`. */
function modernize(options: {[key: string]: Json}): void {
  if (options['console'] === 'applet') options['console'] = 'html5'
  if (options['migration_unsecure'] === undefined || options['migration'] !== undefined) return

  options['migration'] = `type=${options['migration_unsecure'] === 1 ? 'insecure' : 'secure'}`
  delete options['migration_unsecure']
}

function tagList(value: Json | undefined): string[] {
  if (Array.isArray(value)) return value.map(String)
  return listItems(String(value ?? ''))
}

/** The tags that the caller may set on guests: `user-tag-access` decides, and only administrators may use registered tags. */
function allowedTags(call: Call, stored: PropertyRecord): readonly string[] {
  const privileged = call.has('/', 'Sys.Modify')
  const registered = new Set(tagList(stored['registered-tags']))
  const access = parsePropertyString(String(stored['user-tag-access'] ?? ''), {defaultKey: 'user-allow'})
  const mode = access.get('user-allow') ?? 'free'
  const allowed = new Set<string>(privileged ? registered : [])
  if (privileged || mode !== 'none') for (const tag of tagList(access.get('user-allow-list'))) allowed.add(tag)
  if (privileged || mode === 'free' || mode === 'existing') {
    for (const guest of call.world.store.of('guests').values()) {
      if (guest.config['tags'] === undefined) continue
      if (!privileged && !call.has(`/vms/${guest.vmid}`, 'VM.Audit')) continue

      for (const tag of tagList(guest.config['tags'])) if (privileged || !registered.has(tag)) allowed.add(tag)
    }
  }

  return [...allowed].sort()
}
