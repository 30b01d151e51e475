import {guestLabel, type Guest, type GuestType} from '../../domain/guest.js'
import {CURRENT, type Snapshot} from '../../domain/snapshot/snapshot.js'
import {treeOf, type TreeLine} from '../../domain/snapshot/tree.js'
import type {GuestSnapshots} from '../../services/snapshot/snapshots.js'
import {asYes, asTime} from '../output/human.js'
import type {Column} from '../output/columns.js'

/** A row for a snapshot, or for the current state of a guest, whose `name` is `current`. */
export interface SnapshotRow extends Partial<Omit<Snapshot, 'name'>> {
  readonly vmid: number
  /** The guest's name. */
  readonly guest?: string
  readonly type: GuestType
  readonly node: string
  readonly name: string
  readonly current: boolean
  /** For the current state only: true if the guest is running. */
  readonly running?: boolean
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
  {key: 'running', default: false},
]

export function snapshotRow({name, node, type, vmid}: Guest, snapshot: Snapshot): SnapshotRow {
  return {vmid, ...(name !== undefined && {guest: name}), type, node, current: false, ...snapshot}
}

/** Rows for the snapshots of a guest, oldest first, followed by its current state. */
export function snapshotRows({guest, set}: GuestSnapshots): SnapshotRow[] {
  const {name, node, type, vmid} = guest
  return [
    ...set.snapshots.map((snapshot) => snapshotRow(guest, snapshot)),
    {
      vmid,
      ...(name !== undefined && {guest: name}),
      type,
      node,
      name: CURRENT,
      current: true,
      ...(set.parent !== undefined && {parent: set.parent}),
      running: set.running,
    },
  ]
}

/** Prints the snapshots as a tree. */
export function snapshotTree({guest, set}: GuestSnapshots, ascii: boolean): string {
  const lines = treeOf(set).map((line) => ({...line, branch: ascii ? inAscii(line.branch) : line.branch}))
  const width = Math.max(...lines.map((line) => [...title(line)].length))
  return [
    `${guestLabel(guest)} on ${guest.node}`,
    ...lines.map((line) => `${title(line).padEnd(width)}  ${about(line, set.running)}`.trimEnd()),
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
