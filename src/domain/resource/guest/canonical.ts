import type {GuestType} from '../../guest.js'
import {withoutOrigin} from '../../guest/origin.js'
import {maskVariableLines} from '../../text/mask.js'
import {formatPropertyString, parsePropertyString} from '../../text/property-string.js'
import {isOn} from '../fields.js'
import {splitList, type Value} from '../settings.js'
import {canonicalSshKeys} from './cloud-init.js'
import {formatDiskValue, hasFixedSize, isSlot, parseDisk} from './disks.js'
import {isNetKey, parseNet} from './nets.js'
import {textOf} from './values.js'

/** Parts of devices that change nothing, although the API description has no default for them. */
const DEFAULT_PARTS = /^(?:(?:firewall|iothread|link_down|quota|ro|snapshot|ssd)=0|discard=ignore|type=veth)$/

/**
 * Removes the differences in spelling that the API description does not know about.
 * @param tagStyle the cluster's option `tag-style`, which decides whether the case and the order of tags count
 */
export function normalized(
  type: GuestType,
  key: string,
  value: Value | undefined,
  tagStyle: string,
): Value | undefined {
  if (value === undefined) return undefined

  const text = textOf(value)
  if (key === 'lxc') return [value].flat().map(maskVariableLines)
  if (key === 'tags') return normalizedTags(text, parsePropertyString(tagStyle))
  if (key === 'description') return withoutOrigin(text)
  if (key === 'sshkeys') return canonicalSshKeys(text)
  if (key === 'nameserver' || key === 'searchdomain') return splitList(text).join(' ')
  if (key === 'machine' && text === 'pc') return undefined
  if (isNetKey(key)) return formatPropertyString(withoutDefaults(parseNet(text)))
  if (!isSlot(type, key)) return value

  const {parts, sizeBytes, source, storage, volume} = parseDisk(text)
  const rest = withoutDefaults(parts)
  if (rest.get('backup') === (type === 'qemu' ? '1' : '0')) rest.delete('backup')
  if (source === 'volume' && !hasFixedSize(key) && sizeBytes !== undefined) rest.set('size', String(sizeBytes))
  else rest.delete('size')
  if (source === 'cloudinit') rest.delete('media')
  return formatDiskValue(source === 'cloudinit' ? `${storage}:cloudinit` : volume, rest)
}

function withoutDefaults(parts: ReadonlyMap<string, string>): Map<string, string> {
  return new Map([...parts].filter(([name, text]) => !DEFAULT_PARTS.test(`${name}=${text}`)))
}

function normalizedTags(text: string, style: ReadonlyMap<string, string>): string {
  const tags = [...new Set(splitList(isOn(style.get('case-sensitive')) ? text : text.toLowerCase()))]
  return (style.get('ordering') === 'config' ? tags : tags.sort()).join(';')
}
