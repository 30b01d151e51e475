import type {Document, Element} from '@xmldom/xmldom'
import {compact} from '../../domain/compact.js'
import {dictionary} from '../../domain/dictionary.js'
import {die} from '../kernel/pve-error.js'
import type {VolumeRecord} from '../kernel/state.js'
import {addUefi, dnsCharacters, type ImportMetadata} from './metadata.js'

/** How many bytes at the start of an uploaded or downloaded file are searched for a descriptor. */
export const HEAD_BYTES = 1024 ** 2
const TAR_BLOCK = 512

/** Resource types of the CIM schema (DMTF DSP1041). */
const RESOURCE = {processor: '3', memory: '4', nic: '10', disk: '17'} as const
const BUSES = dictionary<string>({5: 'ide', 6: 'scsi', 20: 'sata'})
/** The most common operating systems of the CIM schema. */
const OS_TYPES = dictionary<string>({
  36: 'l26',
  80: 'l26',
  94: 'l26',
  96: 'l26',
  101: 'l26',
  120: 'win10',
  122: 'win11',
})
const NIC_MODELS = new Set(['e1000', 'e1000e', 'vmxnet3'])

/** The OVF descriptor in the first bytes of an OVA file. The standard requires it to be the first member of the tar archive. */
export function descriptorIn(head: Buffer): string | undefined {
  for (let offset = 0; offset + TAR_BLOCK <= head.length;) {
    const field = (start: number, length: number): string =>
      head.toString('utf8', offset + start, offset + start + length).split('\0', 1)[0]!
    const size = Number.parseInt(field(124, 12), 8)
    if (!(size >= 0)) return undefined

    const start = offset + TAR_BLOCK
    const isFile = ['', '0'].includes(field(156, 1))
    if (isFile && field(0, 100).endsWith('.ovf')) return head.toString('utf8', start, start + size)

    offset = start + Math.ceil(size / TAR_BLOCK) * TAR_BLOCK
  }

  return undefined
}

/**
 * Describes the VM of an OVA or OVF file (docs/proxmox/files.md, "Importing VMs").
 * @throws PveError 500 if the file has no valid descriptor, or refers to a file in another folder
 */
export async function ovfMetadata({format, inside, storage, volid}: VolumeRecord): Promise<ImportMetadata> {
  const volname = volid.slice(storage.length + 1)
  const document =
    (await parse((inside as {descriptor?: string} | undefined)?.descriptor)) ??
    die(`OVF parser terminated unexpectedly trying to parse ${volname}`)
  const [system] = all(document, 'VirtualSystem')
  const items = all(document, 'Item')
  const ofType = (type: string): Element[] => items.filter((item) => textOf(item, 'ResourceType') === type)
  const name = textOf(system, 'Name') || attribute(system, 'id')
  const metadata: ImportMetadata = {
    type: 'vm',
    source: volname,
    'create-args': {
      cores: textOf(ofType(RESOURCE.processor)[0], 'VirtualQuantity'),
      memory: textOf(ofType(RESOURCE.memory)[0], 'VirtualQuantity'),
      ostype: OS_TYPES[attribute(all(document, 'OperatingSystemSection')[0], 'id')] ?? 'other',
      ...(name !== '' && {name: dnsCharacters(name)}),
    },
    disks: {},
    net: {},
    warnings: format === 'ova' ? [{type: 'ova-needs-extracting'}] : [],
  }
  const disks = compact(ofType(RESOURCE.disk).map((item) => diskOf(document, item)))
  const folder = format === 'ova' ? volid : `${storage}:import`
  // A slot does not include the controller, so a disk on a second controller silently replaces one on the first.
  for (const {file, size, slot} of disks) {
    metadata.disks[slot] = {volid: `${folder}/${file}`, ...(size !== undefined && {size})}
  }

  if (disks.length > 0) metadata['create-args']['boot'] = `order=${disks.map(({slot}) => slot).join(';')}`

  for (const [index, item] of ofType(RESOURCE.nic).entries()) {
    const model = textOf(item, 'ResourceSubType').toLowerCase()
    metadata.net[`net${index}`] = {model: NIC_MODELS.has(model) ? model : 'e1000'}
  }

  const firmware = all(document, 'Config').find((config) => attribute(config, 'key') === 'firmware')
  if (attribute(firmware, 'value') === 'efi') addUefi(metadata)
  return metadata
}

/** Undefined for a disk without a file or a controller, which the importer skips without a warning. */
function diskOf(document: Document, item: Element): {slot: string; file: string; size: number | undefined} | undefined {
  const diskId = textOf(item, 'HostResource').split('/').at(-1)
  const disk = all(document, 'Disk').find((element) => attribute(element, 'diskId') === diskId)
  const reference = all(document, 'File').find((element) => attribute(element, 'id') === attribute(disk, 'fileRef'))
  const controller = all(document, 'Item').find((element) => textOf(element, 'InstanceID') === textOf(item, 'Parent'))
  if (reference === undefined || controller === undefined) return undefined

  const file = attribute(reference, 'href')
  if (!/^[\w .+=-]+$/.test(file) || /^\.\.?$/.test(file)) die(`referenced path '${file}' is invalid`)

  const unit = /^byte \* (\d+)\^(\d+)$/.exec(attribute(disk, 'capacityAllocationUnits'))
  return {
    slot: `${BUSES[textOf(controller, 'ResourceType')] ?? ''}${textOf(item, 'AddressOnParent')}`,
    file,
    size: unit === null ? undefined : Number(attribute(disk, 'capacity')) * Number(unit[1]) ** Number(unit[2]),
  }
}

async function parse(xml: string | undefined): Promise<Document | undefined> {
  if (xml === undefined) return undefined

  const {DOMParser, onErrorStopParsing} = await import('@xmldom/xmldom')
  try {
    return new DOMParser({onError: onErrorStopParsing}).parseFromString(xml, 'text/xml')
  } catch {
    return undefined
  }
}

function all(parent: Document | Element, name: string): Element[] {
  return [...parent.getElementsByTagNameNS('*', name)]
}

function textOf(parent: Element | undefined, name: string): string {
  const child = parent && all(parent, name).find(({parentNode}) => parentNode === parent)
  return child?.textContent?.trim() ?? ''
}

function attribute(element: Element | undefined, name: string): string {
  return [...(element?.attributes ?? [])].find(({localName}) => localName === name)?.value ?? ''
}
