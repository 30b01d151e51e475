import {allowsContent} from './content.js'

/** A storage on one node. */
export interface NodeStorage {
  readonly storage: string
  readonly node: string
  readonly available: boolean
  readonly shared: boolean
  readonly type?: string
  readonly content: readonly string[]
  readonly totalBytes?: number
  readonly usedBytes?: number
  /** New volumes of planned guests; see `VolumeSpaceNeed`. */
  readonly promised?: readonly {readonly bytes?: number; readonly writtenBytes?: number}[]
}

/** True if a storage keeps files of this content type. An ESXi storage has the type `import` too, but only lists VMs. */
export function holdsFiles(storage: NodeStorage, content: string): boolean {
  return storage.content.includes(content) && storage.type !== 'esxi'
}

export function canHoldDisks(storage: NodeStorage, type: 'lxc' | 'qemu'): boolean {
  return allowsContent(storage.content, type === 'qemu' ? 'images' : 'rootdir')
}

/** True if a storage allocates the full size of a volume at once, so that later writes cannot fill it. */
export function isThick({type}: {readonly type?: string | undefined}): boolean {
  return type === 'iscsi' || type === 'lvm'
}
