import {isDiskKey} from '../../guest-config/keys.js'
import {isGenerated} from '../../guest-config/server-keys.js'
import {vmidIn, type GuestType} from '../../guest.js'
import {isOn} from '../fields.js'
import type {Mistake} from '../format.js'
import {isDocument, type Document, type FileValue} from '../resource.js'
import {cloudInitMistakes} from './cloud-init.js'
import {isSlot, parseDisk} from './disks.js'
import {isNetKey} from './nets.js'
import {bytesOf} from './values.js'

/** Parameters that control a request, and aliases that would bypass the rules for disks. */
const NOT_SETTINGS =
  /^(?:archive|background_delay|cdrom|delete|force|import-working-storage|node|restore|revert|skiplock|state|template|vmid)$/

/** Properties that an existing device requires, and that therefore cannot be removed. */
const REQUIRED_PARTS = /^(?:hwaddr|mac|macaddr|model|mp|name|size|storage|volume)$/

/** Finds the mistakes in the document of a guest that the schemas of its fields cannot see. */
export function guestMistakes(type: GuestType, document: Document): Mistake[] {
  const {cloudInit, disks, mac, mounts, nets, options, rootfs} = document
  const isMount = (key: string) => isSlot('lxc', key) && key !== 'rootfs'
  return [
    ...identityMistakes(document),
    ...Object.keys(isDocument(options) ? options : {}).flatMap((key) => optionMistakes(type, key)),
    ...mapMistakes('disks', disks, (key) => isSlot('qemu', key), 'scsi0'),
    ...mapMistakes('mounts', mounts, isMount, 'mp0'),
    ...mapMistakes('nets', nets, isNetKey, 'net0'),
    ...(isDocument(rootfs) ? slotMistakes(['rootfs'], rootfs) : []),
    ...(rootfs === null ? [cannotRemove(['rootfs'])] : []),
    ...(mac === null ? [cannotRemove(['mac'])] : []),
    ...['bridge', 'vlan', 'mac', 'ip', 'gateway', 'ip6', 'gateway6'].flatMap((key) =>
      commaMistakes([key], document[key]),
    ),
    ...cloudInitMistakes(cloudInit),
  ]
}

function identityMistakes({name, vmid}: Document): Mistake[] {
  if (vmid !== undefined) return []
  if (typeof name !== 'string' || name === '') {
    return [{path: ['name'], message: 'is missing', remedy: 'add name or vmid'}]
  }

  return vmidIn(name) === undefined ? [] : [{path: ['name'], message: 'looks like a VMID', remedy: 'add vmid'}]
}

function optionMistakes(type: GuestType, key: string): Mistake[] {
  const path = ['options', key]
  if (isGenerated(key)) return [{path, message: 'is maintained by Proxmox VE', remedy: 'remove it'}]
  if (NOT_SETTINGS.test(key)) return [{path, message: 'is not a setting', remedy: 'remove it'}]
  if (!isDiskKey(type, key) && !isNetKey(key)) return []

  const diskMap = type === 'qemu' ? 'disks' : 'mounts'
  const map = isNetKey(key) ? 'nets' : diskMap
  return [{path, message: 'is a device', remedy: `describe it as ${key === 'rootfs' ? key : `${map}.${key}`}`}]
}

function mapMistakes(name: string, slots: FileValue | undefined, isKey: (key: string) => boolean, example: string) {
  if (slots === null) return [{path: [name], message: 'cannot be null', remedy: `name each slot: ${example}: null`}]
  return Object.entries(isDocument(slots) ? slots : {}).flatMap(([key, named]): Mistake[] => {
    if (!isKey(key)) return [{path: [name, key], message: 'is not a slot', remedy: `write a slot like ${example}`}]
    return isDocument(named) ? slotMistakes([name, key], named) : []
  })
}

function slotMistakes(slot: readonly string[], named: Document): Mistake[] {
  return Object.entries(named).flatMap(([name, value]): Mistake[] => {
    const path = [...slot, name]
    const wrong = (message: string, remedy: string) => [{path, message, remedy}]
    if (!/^[a-z][\w-]*$/i.test(name) || name === 'file' || name === 'import-from') {
      return wrong('is not a setting of a device', 'remove it')
    }

    if (value === null || value === '') return REQUIRED_PARTS.test(name) ? [cannotRemove(path)] : []
    if (name === 'size' && bytesOf(value, 'GiB') === undefined) {
      return wrong('is not a size', 'write GiB as a number, or a size like 40GiB')
    }

    if (name === 'storage' && !/^[a-z][\w.-]*$/i.test(String(value))) {
      return wrong('is not a storage', 'write a name like local-lvm')
    }

    if (name === 'volume' && (String(value).includes('=') || parseDisk(String(value)).source === 'request')) {
      return wrong('is not a volume', 'use storage and size for a new disk')
    }

    if (name === 'volume' && ['storage', 'size', 'cloudInit'].some((other) => named[other] !== undefined)) {
      return wrong('conflicts with storage, size and cloudInit', 'remove one of them')
    }

    if (name === 'size' && isOn(named['cloudInit'])) return wrong('is fixed for a cloud-init drive', 'remove it')
    return commaMistakes(path, value)
  })
}

/** A comma would start another part of the property string. */
function commaMistakes(path: readonly string[], value: FileValue | undefined): Mistake[] {
  const isSplit = typeof value === 'string' && /[,\n]/.test(value)
  return isSplit ? [{path, message: 'contains a comma or a line break', remedy: 'separate items with semicolons'}] : []
}

function cannotRemove(path: readonly string[]): Mistake {
  return {path, message: 'cannot be removed', remedy: 'leave out the key to keep the present value'}
}
