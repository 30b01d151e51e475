import {err, ok, type Result} from 'neverthrow'

/**
 * Maps each type of VMDK data file (extent) to its file name suffix and to the `createType` value in its descriptor.
 */
const LAYER_TYPES = {
  VMFS: {createType: 'vmfs', suffix: 'flat'},
  VMFSSPARSE: {createType: 'vmfsSparse', suffix: 'delta'},
  SESPARSE: {createType: 'seSparse', suffix: 'sesparse'},
} as const

/**
 * The `ddb.*` keys of a VMDK descriptor that are safe to keep, because they describe only the disk. Other keys name
 * files, filters or storage objects.
 */
const DISK_DATABASE =
  /^ddb\.(?:adapterType|geometry\.\w+|grain|(?:logical|physical)SectorSize|longContentID|thinProvisioned|tools\w+|uuid|virtualHWVersion)$/
const SECTOR_BYTES = 512

/** Describes one layer of a VMDK disk: either the base image, or the changes made since a snapshot. */
export interface Descriptor {
  readonly type: keyof typeof LAYER_TYPES
  readonly capacityBytes: number
  /** The content ID (CID) of a VMDK file. ESXi changes it when it first writes to the file after opening it. */
  readonly cid: string
  readonly parentCid: string
  readonly dataFile: string
  readonly parentFile: string | undefined
  readonly database: readonly (readonly [key: string, value: string])[]
}

/**
 * Parses a `.vmdk` descriptor (VMware, "Virtual Disk Format 5.0"). Fails with a plain string that says why the disk is
 * not supported.
 */
export function parseDescriptor(text: string): Result<Descriptor, string> {
  const lines = text.split(/[\0\n\r]/).map((line) => line.trim())
  const fields = new Map<string, string>()
  for (const line of lines) {
    // The lookahead prevents quadratic backtracking on a long run of spaces.
    const [, key, value = ''] = /^([\w.]+) *= *(?! )"?([^"]*)"?$/.exec(line) ?? []
    if (key !== undefined) fields.set(key, value)
  }

  if (fields.has('encryptionKeys')) return err('the disk is encrypted')

  const extents = lines.filter((line) => /^(?:RW|RDONLY|NOACCESS)\s/.test(line))
  if (extents.length !== 1) {
    return err(`the disk has ${extents.length} extents instead of one; split disks are not supported`)
  }

  const [, sectors, type = '', dataFile = ''] = /^\w+ +(\d{1,13}) +(\w+) +"([^"]+)"(?: +0)?$/.exec(extents[0]!) ?? []
  if (!isLayerType(type) || dataFile.includes('://')) return err('the disk is not a file on a VMFS or NFS datastore')

  const [cid = '', parentCid = ''] = [fields.get('CID'), fields.get('parentCID')]
  if (![cid, parentCid].every((id) => /^[\da-f]{1,8}$/i.test(id))) {
    return err('the disk has no content ID (CID) in its descriptor file')
  }

  const parentFile = fields.get('parentFileNameHint')
  if ((type === 'VMFS') !== (parentFile === undefined)) {
    return err('the type of the disk does not match its parent in the snapshot chain')
  }

  const database = [...fields].filter(([key, value]) => DISK_DATABASE.test(key) && /^[\w .-]*$/.test(value))
  return ok({type, capacityBytes: Number(sectors) * SECTOR_BYTES, cid, parentCid, dataFile, parentFile, database})
}

function isLayerType(type: string): type is Descriptor['type'] {
  return Object.hasOwn(LAYER_TYPES, type)
}

/** Returns the file name of a layer's descriptor. Layer 0 is the base: `scsi0-1.vmdk`, `scsi0-1-000001.vmdk`. */
export function descriptorName(slot: string, layer: number): string {
  const number = layer === 0 ? '' : `-${String(layer).padStart(6, '0')}`
  return `${slot.replace(':', '-')}${number}.vmdk`
}

/**
 * Returns a copy of a VMDK descriptor that refers only to files in its own folder. The files are named after the disk's
 * slot, such as `scsi0:1`.
 */
export function withOwnNames(descriptor: Descriptor, slot: string, layer: number): Descriptor {
  return {
    ...descriptor,
    dataFile: descriptorName(slot, layer).replace('.vmdk', `-${LAYER_TYPES[descriptor.type].suffix}.vmdk`),
    parentFile: layer === 0 ? undefined : descriptorName(slot, layer - 1),
  }
}

export function formatDescriptor(descriptor: Descriptor): Buffer {
  const {capacityBytes, cid, database, dataFile, parentCid, parentFile, type} = descriptor
  const lines = [
    '# Disk DescriptorFile',
    'version=1',
    'encoding="UTF-8"',
    `CID=${cid}`,
    `parentCID=${parentCid}`,
    `createType="${LAYER_TYPES[type].createType}"`,
    ...(parentFile === undefined ? [] : [`parentFileNameHint="${parentFile}"`]),
    '',
    '# Extent description',
    `RW ${capacityBytes / SECTOR_BYTES} ${type} "${dataFile}"`,
    '',
    '# The Disk Data Base',
    '#DDB',
    '',
    ...database.map(([key, value]) => `${key} = "${value}"`),
  ]
  return Buffer.from(`${lines.join('\n')}\n`)
}
