import {dictionary} from '../../domain/dictionary.js'
import {die} from '../kernel/pve-error.js'
import type {StorageRecord} from '../kernel/state.js'
import {storageType} from './types.js'

/** The information in the name of a volume. */
export interface VolumeName {
  /** `images`, also for disks of containers, unless the name shows the difference. */
  readonly content: string
  /** Last part of the name: the file or device. */
  readonly name: string
  readonly format: string
  readonly vmid?: number
  /** Name of the base volume of a linked clone. */
  readonly base?: string
}

const IMAGE = /^(base-)?[^/\s]+\.(raw|qcow2|vmdk|subvol)$/
const BACKUP = /\.(?:tgz|(?:tar|vma)(?:\.(?:gz|lzo|zst|bz2|xz))?)$/
const TEMPLATE = /\.tar(?:\.(?:gz|xz|zst|bz2))?$|\.tgz$/
const DIRECTORIES = dictionary<string>({
  images: 'images',
  rootdir: 'private',
  iso: 'template/iso',
  vztmpl: 'template/cache',
  backup: 'dump',
  snippets: 'snippets',
  import: 'import',
})

/** Splits `local:vm-100-disk-0`; undefined for paths, `none` and `cdrom`. */
export function splitVolid(file: string): {readonly storage: string; readonly volname: string} | undefined {
  const match = /^([A-Za-z][\w.-]*[A-Za-z\d]):(.+)$/.exec(file)
  return match ? {storage: match[1]!, volname: match[2]!} : undefined
}

/**
 * Parses the part of a volume id after the colon.
 * @throws PveError 500 with the message of the storage type
 */
export function parseVolumeName({type}: Pick<StorageRecord, 'type'>, volname: string): VolumeName {
  return storageType(type).layout === 'file' ? parseFile(volname) : parseDevice(type, volname)
}

function parseFile(volname: string): VolumeName {
  const linked = /^(\d+)\/([^/\s]+)\/(\d+)\/([^/\s]+)$/.exec(volname)
  if (linked) {
    const [, baseVmid, baseName, vmid, name] = linked as unknown as [string, string, string, string, string]
    if (!imageFormat(baseName).isBase) die(`unable to parse directory volume name '${volname}'`)
    return {
      content: 'images',
      name,
      vmid: Number(vmid),
      base: `${baseVmid}/${baseName}`,
      format: imageFormat(name).format,
    }
  }

  const image = /^(\d+)\/(\S+)$/.exec(volname)
  if (image) return {content: 'images', name: image[2]!, vmid: Number(image[1]), format: imageFormat(image[2]!).format}

  const member = /^import\/([^/]+\.ova\/[\w .+=-]+\.(qcow2|raw|vmdk))$/.exec(volname)
  if (member) return {content: 'import', name: member[1]!, format: `ova+${member[2]}`}

  const [, content = '', name = ''] = /^(\w+)\/([^/]+)$/.exec(volname) ?? []
  const plain = (format: string): VolumeName => ({content, name, format})
  switch (content) {
    case 'iso': {
      if (/\.(?:iso|img)$/i.test(name)) return plain('raw')

      break
    }

    case 'vztmpl': {
      if (TEMPLATE.test(name)) return plain('raw')

      break
    }

    case 'backup': {
      const vmid = /^vzdump-(?:qemu|lxc|openvz)-(\d+)-/.exec(name)?.[1]
      if (BACKUP.test(name)) return {...plain('raw'), ...(vmid !== undefined && {vmid: Number(vmid)})}

      break
    }

    case 'snippets': {
      return plain('raw')
    }

    case 'import': {
      const format = /\.(ova|ovf|qcow2|raw|vmdk)$/.exec(name)?.[1]
      if (format !== undefined) return plain(format)

      break
    }

    case 'rootdir': {
      if (/^\d+$/.test(name)) return {...plain('subvol'), vmid: Number(name)}

      break
    }
  }

  return die(`unable to parse directory volume name '${volname}'`)
}

function imageFormat(name: string): {format: string; isBase: boolean} {
  const match = IMAGE.exec(name)
  if (!match) die(`unable to parse volume filename '${name}'`)
  return {format: match[2]!, isBase: match[1] !== undefined}
}

function parseDevice(type: string, volname: string): VolumeName {
  const {noun} = storageType(type)
  if (type === 'pbs') {
    const match = /^backup\/(vm|ct|host)\/([^\s/]+)\/([0-9T:Z-]+)$/.exec(volname)
    if (!match) return die(`unable to parse PBS volume name '${volname}'`)
    return {
      content: 'backup',
      name: `${match[1]}/${match[2]}/${match[3]}`,
      format: `pbs-${match[1]}`,
      vmid: Number(match[2]),
    }
  }

  if (type === 'iscsi' || type === 'iscsidirect') {
    if (/^\d+\.\d+\.\d+\.\S+$|^lun\d+$/.test(volname)) return {content: 'images', name: volname, format: 'raw'}
    return die(`unable to parse iscsi volume name '${volname}'`)
  }

  if (type === 'esxi') {
    if (!/^[^/]+\/[^/]+\/./.test(volname)) die(`failed to parse volname '${volname}'`)

    // A disk counts as an image without an owner, so reading it needs Datastore.Allocate.
    const isVmx = volname.endsWith('.vmx')
    return {content: isVmx ? 'import' : 'images', name: volname, format: isVmx ? 'vmx' : 'vmdk'}
  }

  // names of devices contain the VMID; linked clones also contain their base, if the storage needs it
  const match = /^(?:((?:base|basevol)-\d+-\S+)\/)?((vm|base|subvol|basevol)-(\d+)-[^\s/]+)$/.exec(volname)
  const isForeign =
    match && ((match[1] !== undefined && noun === 'lvm') || (/vol/.test(match[3]!) && type !== 'zfspool'))
  if (!match || isForeign) return die(`unable to parse ${noun} volume name '${volname}'`)

  const [, base, name, kind, vmid] = match as unknown as [string, string | undefined, string, string, string]
  return {
    content: 'images',
    name,
    vmid: Number(vmid),
    format: kind.endsWith('vol') ? 'subvol' : 'raw',
    ...(base !== undefined && {base}),
  }
}

/** The directory for a content type on a file storage. */
export function contentDirectory(storage: StorageRecord, content: string): string {
  const overrides = String(storage.config['content-dirs'] ?? '').split(',')
  const override = overrides.find((entry) => entry.startsWith(`${content}=`))?.slice(content.length + 1)
  return `${storagePath(storage)}/${override?.replace(/^\//, '') ?? DIRECTORIES[content] ?? content}`
}

/** Path of a file storage. */
function storagePath(storage: StorageRecord): string {
  return String(storage.config['path'] ?? `/mnt/pve/${storage.storage}`)
}
