import {dictionary} from '../../domain/dictionary.js'
import {joinVariables, splitVariables} from '../../domain/guest-config/variables.js'
import {listItems} from '../../domain/text/lines.js'
import {commentLines} from '../config/sections.js'
import {withOptions} from '../guest/guests.js'
import {uniqueTags} from '../guest/tags.js'
import type {Call, Params} from '../kernel/call.js'
import {die} from '../kernel/pve-error.js'
import type {GuestConfig} from '../kernel/state.js'
import type {World} from '../kernel/world.js'
import {hasContent, storageConfig} from '../storage/volumes.js'
import {parseMountPoint} from './mount-points.js'

/** Parameters for creating and changing containers that are not options. */
const NOT_OPTIONS = new Set([
  'allow-identity-mismatch',
  'bwlimit',
  'delete',
  'digest',
  'force',
  'ha-managed',
  'ignore-unpack-errors',
  'node',
  'ostemplate',
  'password',
  'pool',
  'restore',
  'revert',
  'ssh-public-keys',
  'start',
  'storage',
  'unique',
  'vmid',
])
const INDEX_LIMITS = dictionary<number>({dev: 256, mp: 256, net: 32, unused: 256})

/** The options in the parameters of a call. */
export function optionsOf(params: Params): GuestConfig {
  const options: Record<string, number | string> = {}
  for (const [key, value] of Object.entries(params)) {
    if (!NOT_OPTIONS.has(key) && (typeof value === 'string' || typeof value === 'number')) options[key] = value
  }

  return options
}

/** True if containers have this option. */
export function optionExists(world: World, key: string): boolean {
  const properties = world.schema.find('PUT', '/nodes/{node}/lxc/{vmid}/config')?.parameters.properties ?? {}
  if (NOT_OPTIONS.has(key)) return false
  if (properties[key] !== undefined && !key.includes('[')) return true

  const [, prefix = '', index] = /^([a-z]+)(0|[1-9]\d*)$/.exec(key) ?? []
  return Number(index) < (INDEX_LIMITS[prefix] ?? 0)
}

/**
 * Checks an option beyond the API description, and returns it as it is stored.
 * @throws PveError 500
 */
export function normalOption(call: Call, key: string, value: number | string): number | string {
  if (/^(?:rootfs|mp\d+)$/.test(key)) checkContentType(call.world, key, value)

  switch (key) {
    case 'env':
      return storedVariables(String(value))
    case 'nameserver':
      return listItems(String(value)).join(' ')
    case 'searchdomain':
      return listItems(String(value)).join(' ')
    case 'tags':
      return uniqueTags(call.world, String(value))
    case 'unprivileged':
      return die(`unable to modify read-only option: '${key}'`)
    case 'hookscript':
      checkHookScript(call.world, String(value), call.node)
      return value
    default:
      return value
  }
}

/** Perl writes Latin-1 unless a character needs UTF-8, and reads each byte back as one character. */
function storedVariables(env: string): string {
  const trimmed = joinVariables(splitVariables(env).map((variable) => variable.replace(/ +$/, '')))
  return /[\u{100}-\u{10FFFF}]/u.test(trimmed) ? Buffer.from(trimmed).toString('latin1') : trimmed
}

function checkContentType(world: World, key: string, value: number | string): void {
  const {type, volume} = parseMountPoint(key, value)
  if (type !== 'volume') return
  if (!volume.includes(':')) die(`unable to parse volume ID '${volume}'`)

  const storage = storageConfig(world, volume.split(':', 1)[0]!)
  if (!hasContent(storage, 'rootdir')) {
    die(`storage '${storage.storage}' does not allow content type 'rootdir' (Container)`)
  }
}

function checkHookScript(world: World, volid: string, node: string): void {
  if (!/:snippets\//.test(volid)) die(`invalid volume type for hookscript '${volid}'`)

  const exists = [...world.store.of('volumes').values()].some(
    (volume) => volume.volid === volid && (volume.node ?? node) === node,
  )
  if (!exists) die(`hookscript: script '${volid}' does not exist`)
}

/** Options for a reply: a description ends with one line break, and an empty one is absent. */
export function shownOptions(config: GuestConfig): GuestConfig {
  const description = commentLines(String(config['description'] ?? ''))
  return withOptions(config, {description: description === '' ? null : description})
}
