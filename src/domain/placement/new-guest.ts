import type {ClusterResources} from '../cluster/resources.js'
import {allowsContent} from '../storage/content.js'
import type {NodeStorage} from '../storage/storage.js'
import {GIB} from '../units.js'
import {rankNodes, type NodeCandidate, type NodeRequirements, type Placement} from './placement.js'

/** New volumes on a storage. `bytes` is absent if their size is unknown, or if no volume is created. */
export interface VolumeSpaceNeed {
  readonly storage: string
  readonly bytes?: number
  /** `images` for disks of VMs, whose full size some storages reserve. Absent for linked clones. */
  readonly content?: string
  /** Data that is written at once, which is all that a thin storage must have space for. Default: `bytes`. */
  readonly writtenBytes?: number
}

/** A generous estimate for a container template or cloud image after unpacking. */
const FRESH_SYSTEM_BYTES = 4 * GIB

/** Marks a volume that is empty or gets only a fresh system. */
export function mostlyEmpty<Need extends VolumeSpaceNeed>(need: Need): Need {
  return {...need, writtenBytes: Math.min(need.bytes ?? 0, FRESH_SYSTEM_BYTES)}
}

/** A storage that the guest needs on its node, and for what content. */
export interface StorageNeed extends VolumeSpaceNeed {
  readonly content: 'backup' | 'images' | 'import' | 'iso' | 'rootdir' | 'snippets' | 'vztmpl'
}

/** Requirements of a new guest without a template. */
export interface GuestRequirements extends NodeRequirements {
  /** The storages that the guest would use on a node, or why it cannot run there. */
  readonly storagesOn: (node: string) => string | readonly StorageNeed[]
}

/** Ranks the nodes that can take a new guest, the best first. */
export function placeGuest(requirements: GuestRequirements, resources: ClusterResources): Placement<NodeCandidate> {
  return rankNodes(requirements, resources, (node) => {
    const seen = resources.storages.filter((storage) => storage.node === node)
    const needs = requirements.storagesOn(node)
    return (typeof needs === 'string' ? needs : missing(needs, seen)) ?? {}
  })
}

/** Why the storages of a node are not suitable; undefined if they are. Free space is checked on the node. */
export function missing(needs: readonly StorageNeed[], seen: readonly NodeStorage[]): string | undefined {
  for (const {content, storage} of needs) {
    const nodeStorage = seen.find((entry) => entry.storage === storage)
    if (nodeStorage === undefined) return `storage ${storage} not available`
    if (!nodeStorage.available) return `storage ${storage} not active`
    if (!allowsContent(nodeStorage.content, content)) {
      return `storage ${storage} does not allow ${CONTENT_WORDS[content]}`
    }
  }

  return undefined
}

const CONTENT_WORDS: Readonly<Record<StorageNeed['content'], string>> = {
  backup: 'backups',
  images: 'disk images',
  import: 'images for import',
  iso: 'ISO images',
  rootdir: 'container disks',
  snippets: 'snippets',
  vztmpl: 'container templates',
}
