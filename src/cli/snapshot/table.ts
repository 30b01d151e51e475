import {guestLabel, type Guest, type GuestType} from '../../domain/guest.js'
import {CURRENT, type Snapshot} from '../../domain/snapshot/snapshot.js'
import {buildTree, type TreeLine} from '../../domain/snapshot/tree.js'
import type {GuestSnapshots} from '../../services/snapshot/snapshots.js'
import type {Column} from '../output/columns.js'
import {asYes, asTime} from '../output/human.js'
import {truncate} from '../output/text-width.js'

/** A snapshot with its guest. */
export interface SnapshotRow extends Snapshot {
  readonly vmid: number
  /** The guest's name. */
  readonly guest?: string
  readonly type: GuestType
  readonly node: string
  /** Always false. Proxmox VE lists the guest's current state as a snapshot, but it gets no row here. */
  readonly current: false
  /** True if the guest's current state is based on this snapshot. */
  readonly parentOfCurrent: boolean
}

export const snapshotColumns: readonly Column<SnapshotRow>[] = [
  {key: 'vmid', header: 'VMID', align: 'right'},
  {key: 'guest'},
  {key: 'name'},
  {key: 'parent'},
  {key: 'createdAt', header: 'CREATED', format: asTime},
  {key: 'ram', header: 'RAM', format: asYes},
  {key: 'automatic', format: asYes},
  {key: 'snapState', header: 'INCOMPLETE'},
  {key: 'description', format: (value) => firstLine(String(value))},
  {key: 'type', default: false},
  {key: 'node', default: false},
  {key: 'current', default: false},
  {key: 'parentOfCurrent', header: 'PARENT OF CURRENT', format: asYes, default: false},
]

export function snapshotRow(
  {name, node, type, vmid}: Guest,
  snapshot: Snapshot,
  parentOfCurrent: boolean,
): SnapshotRow {
  return {vmid, ...(name !== undefined && {guest: name}), type, node, current: false, ...snapshot, parentOfCurrent}
}

/** Rows for the snapshots of a guest, oldest first. */
export function snapshotRows({guest, set}: GuestSnapshots): SnapshotRow[] {
  return set.snapshots.map((snapshot) => snapshotRow(guest, snapshot, snapshot.name === set.parent))
}

/** Prints the snapshots as a tree. Lines are cut off at `maxWidth` terminal cells. */
export function snapshotTree({guest, set}: GuestSnapshots, ascii: boolean, maxWidth = Infinity): string {
  const heading = `${guestLabel(guest)} on ${guest.node}`
  if (set.snapshots.length === 0) return `${heading}: no snapshots`

  const lines = buildTree(set).map((line) => ({...line, branch: ascii ? inAscii(line.branch) : line.branch}))
  const width = Math.max(...lines.map((line) => [...title(line)].length))
  return [
    heading,
    ...lines.map((line) => truncate(`${title(line).padEnd(width)}  ${about(line, set.running)}`.trimEnd(), maxWidth)),
  ].join('\n')
}

function title({branch, snapshot}: TreeLine): string {
  return branch + (snapshot?.name ?? CURRENT)
}

function about({snapshot}: TreeLine, running: boolean): string {
  if (snapshot === undefined) return running ? 'running' : 'stopped'

  const {automatic, createdAt, description, ram, snapState} = snapshot
  return [
    ...(createdAt === undefined ? [] : [asTime(createdAt)]),
    ...(snapState === undefined ? [] : [`incomplete (${snapState})`]),
    ...(ram ? ['with memory'] : []),
    ...(automatic ? ['automatic'] : []),
    ...(description === undefined ? [] : [firstLine(description)]),
  ].join('  ')
}

function inAscii(branch: string): string {
  return branch.replaceAll('├─', '|-').replaceAll('└─', '`-').replaceAll('│', '|')
}

function firstLine(text: string): string {
  const [first = '', ...more] = text.split('\n')
  return more.length === 0 ? first : `${first} …`
}
