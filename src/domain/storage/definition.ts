import {naturalOrder} from '../text/natural-order.js'

/** Options of the type: `path`, `vgname`, `server`, … */
export type StorageOptions = Readonly<Record<string, number | string>>

/** A storage in the configuration of the cluster. */
export interface StorageDefinition {
  readonly storage: string
  readonly type: string
  /** Content types as written, e.g. `images`, `vm-vol` or `backup`. For guest disks, ask `allowsContent`. */
  readonly content: readonly string[]
  /** True if all nodes see the same content. */
  readonly shared: boolean
  readonly enabled: boolean
  /** Nodes that can use the storage; absent: all nodes. */
  readonly nodes?: readonly string[]
  readonly options: StorageOptions
  /** SHA-1 of the cluster's complete storage configuration. */
  readonly digest?: string
}

export function nodesOf({nodes}: Pick<StorageDefinition, 'nodes'>, members: readonly string[]): string[] {
  return [...(nodes ?? members)].sort(naturalOrder)
}
