import type {StorageDefinition} from '../../domain/storage/definition.js'
import type {
  NodeStorageRow,
  StorageOnNode,
  StorageReport,
  StorageRow,
  VolumeRow,
} from '../../services/storage/storages.js'
import type {GuestUsage, StorageUsage} from '../../services/storage/usage.js'
import type {Column} from '../output/columns.js'
import {asBytes, asPercent, asTime} from '../output/human.js'
import {renderFields, renderTable} from '../output/table.js'

const facts = [
  {key: 'content', rank: 2},
  {key: 'usedBytes', header: 'USED', format: asBytes, align: 'right', rank: 5},
  {key: 'freeBytes', header: 'FREE', format: asBytes, align: 'right', whole: true},
  {key: 'totalBytes', header: 'TOTAL', format: asBytes, align: 'right', whole: true},
  {key: 'usedFraction', header: 'USE%', format: asPercent, align: 'right', whole: true},
  {key: 'enabled', default: false},
] as const

export const storageColumns: readonly Column<NodeStorageRow | StorageRow>[] = [
  {key: 'storage', whole: true},
  {key: 'type', rank: 1},
  {key: 'status'},
  {key: 'shared', rank: 4},
  // Only the node tells the rows of a local storage apart.
  {key: 'nodes', dropLast: true},
  ...facts,
  {key: 'maxUsedFraction', header: 'MAX USE%', format: asPercent, align: 'right', default: false},
]

export const nodeStorageColumns: readonly Column<NodeStorageRow | StorageRow>[] = [
  {key: 'storage', whole: true},
  {key: 'node'},
  {key: 'type', rank: 1},
  {key: 'status'},
  {key: 'shared', rank: 4},
  ...facts,
]

/** The state of a storage on its nodes. */
const stateColumns: readonly Column<StorageOnNode>[] = [
  {key: 'node'},
  {key: 'state'},
  {key: 'usedBytes', header: 'USED', format: asBytes, align: 'right'},
  {key: 'freeBytes', header: 'FREE', format: asBytes, align: 'right'},
  {key: 'totalBytes', header: 'TOTAL', format: asBytes, align: 'right'},
  {key: 'error'},
]

export const volumeColumns: readonly Column<VolumeRow>[] = [
  {key: 'volume', whole: true},
  {key: 'node', whole: true, rank: 1},
  {key: 'content', header: 'TYPE', rank: 5},
  {key: 'format', rank: 7},
  {key: 'sizeBytes', header: 'SIZE', format: asBytes, align: 'right', rank: 2},
  {key: 'usedBytes', header: 'USED', format: asBytes, align: 'right', default: false},
  {key: 'vmid', header: 'VMID', align: 'right', rank: 4},
  {key: 'guest', whole: true, rank: 3},
  {key: 'createdAt', header: 'CREATED', format: asTime, whole: true, rank: 6},
  {key: 'storage', default: false},
  {key: 'guestType', default: false},
  {key: 'parent', default: false},
  {key: 'notes', default: false},
  {key: 'protected', default: false},
  {key: 'verification', default: false},
  {key: 'encrypted', default: false},
]

const volumes = (kind: string, header: string) =>
  ({key: `volumes.${kind}.sizeBytes`, header, format: asBytes, align: 'right'}) as const

export const usageColumns: readonly Column<StorageUsage>[] = [
  {key: 'storage', whole: true},
  {key: 'node'},
  {key: 'type'},
  {key: 'usedBytes', header: 'USED', format: asBytes, align: 'right'},
  {key: 'freeBytes', header: 'FREE', format: asBytes, align: 'right'},
  {key: 'totalBytes', header: 'TOTAL', format: asBytes, align: 'right'},
  {key: 'usedFraction', header: 'USE%', format: asPercent, align: 'right'},
  volumes('images', 'VM DISKS'),
  volumes('rootdir', 'CT DISKS'),
  volumes('iso', 'ISO'),
  volumes('vztmpl', 'TEMPLATES'),
  volumes('backup', 'BACKUPS'),
  {...volumes('snippets', 'SNIPPETS'), default: false},
  {...volumes('import', 'IMPORT'), default: false},
  {key: 'shared', default: false},
  {key: 'error', default: false},
]

export const guestUsageColumns: readonly Column<GuestUsage>[] = [
  {key: 'vmid', header: 'VMID', align: 'right'},
  {key: 'name'},
  {key: 'type'},
  {key: 'node'},
  {key: 'disks.count', header: 'DISKS', align: 'right'},
  {key: 'disks.sizeBytes', header: 'SIZE', format: asBytes, align: 'right'},
  {key: 'disks.usedBytes', header: 'USED', format: asBytes, align: 'right'},
  {key: 'backups.count', header: 'BACKUPS', align: 'right'},
  {key: 'backups.sizeBytes', header: 'SIZE', format: asBytes, align: 'right'},
  {key: 'newestBackupAt', header: 'NEWEST', format: asTime},
  {key: 'storages'},
]

/** The configuration of a storage, and a line for each node. */
export function storageText({states, ...definition}: StorageReport): string {
  const reported = states.some(({error}) => error !== undefined)
  const columns = stateColumns.filter(({key}) => key !== 'error' || reported)
  return [definitionText(definition), renderTable(states, columns, {header: true})].join('\n').trimEnd()
}

function definitionText({options, nodes, ...definition}: StorageDefinition): string {
  const fields = [
    {key: 'storage'},
    {key: 'type'},
    {key: 'content'},
    {key: 'shared'},
    {key: 'enabled'},
    {key: 'nodes'},
    ...Object.keys(options).map((key) => ({key, header: key})),
  ]
  return renderFields({...options, ...definition, nodes: nodes ?? 'all'}, fields)
}

/** Why the contents of a storage are missing from a list. */
export function leftOut({
  node,
  storage,
  why,
}: {
  readonly node: string
  readonly storage: string
  readonly why?: 'node-offline' | 'not-available'
}): string {
  const reason = why === 'not-available' ? 'the storage is not available there' : 'the node is offline'
  return `contents of storage ${storage} on ${node} are missing: ${reason}`
}

/** The nodes that cannot use the storage. */
export function problemsOf({states, storage}: StorageReport): string[] {
  return states
    .filter(({state}) => state !== 'active' && state !== 'disabled')
    .map(({error, node, state}) => `storage "${storage}" is ${state} on ${node}${error ? `: ${error}` : ''}`)
}
