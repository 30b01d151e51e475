import {guestNoun} from '../../domain/guest.js'
import type {ClusterNode} from '../../domain/node/node.js'
import type {NodeStorage} from '../../domain/storage/storage.js'
import type {TaskSummary} from '../../domain/task/task.js'
import {naturalOrder} from '../../domain/text/natural-order.js'
import {formatSize} from '../../domain/text/size.js'
import {formatClock} from '../../domain/time/format.js'
import type {Column} from '../output/columns.js'
import {asBytes, asPercent, asRate, asTime, asUptime} from '../output/human.js'
import {renderTable} from '../output/table.js'
import {printable, textWidth, truncate} from '../output/text-width.js'
import {withBars} from './bars.js'
import {
  guestsIn,
  isFilteredByTag,
  justFinished,
  selectedIndex,
  tasksIn,
  type BusyGuest,
  type TopState,
} from './state.js'

interface Screen {
  readonly columns: number
  readonly rows: number
  /** True for a pipe or file, which gets no bars. */
  readonly isPiped?: boolean
}

type Paint = (text: string, column: Column<never>) => string

const right = 'right' as const
const NODES: readonly Column<ClusterNode>[] = [
  {key: 'node', whole: true},
  {key: 'status'},
  {key: 'cpuUsage', header: 'CPU', format: asPercent, align: right, whole: true},
  {key: 'memoryUsedBytes', header: 'MEMORY USED', format: asBytes, align: right},
  {key: 'memoryBytes', header: 'MEMORY', format: asBytes, align: right},
  {key: 'uptimeSeconds', header: 'UPTIME', format: asUptime, align: right},
]
/** Columns with `default: false` are only shown on wide terminals. */
const GUESTS: readonly Column<BusyGuest>[] = [
  {key: 'vmid', header: 'VMID', align: right},
  {key: 'name'},
  {key: 'type', default: false, format: (_, {type}) => guestNoun(type)},
  {key: 'status'},
  {key: 'tags', default: false},
  {key: 'memoryUsedBytes', header: 'MEMORY', format: asBytes, align: right, whole: true},
  {key: 'memoryBytes', header: 'MAX', default: false, format: asBytes, align: right},
  {key: 'cpuUsage', header: 'CPU', format: asPercent, align: right},
  {key: 'cpus', header: 'CPUS', default: false, align: right},
  {key: 'node'},
  {key: 'diskBytesPerSecond', header: 'DISK', format: asRate, align: right},
  {key: 'netBytesPerSecond', header: 'NETWORK', format: asRate, align: right},
  {key: 'uptimeSeconds', header: 'UPTIME', format: (value) => (value === 0 ? '-' : asUptime(value)), align: right},
]
const WIDE = 110
/** The terminal widths from which a table has space for bars. */
const BARS_FROM = {nodes: 80, guests: 145}
const STORAGES: readonly Column<NodeStorage>[] = [
  {key: 'storage', whole: true},
  {key: 'node', format: (node, {shared}) => (shared ? 'shared' : String(node)), whole: true},
  {key: 'usedBytes', header: 'USED', format: asBytes, align: right, whole: true},
  {key: 'totalBytes', header: 'TOTAL', format: asBytes, align: right},
  {key: 'type'},
]
const TASKS: readonly Column<TaskSummary>[] = [
  {key: 'startedAt', header: 'TASK STARTED', format: asTime},
  {key: 'type', whole: true},
  {key: 'id', header: 'ID'},
  {key: 'state'},
  {key: 'node'},
  {key: 'user'},
]
/** Keys with a short description are also listed in the last line. */
const KEYS: readonly (readonly [key: string, short: string, help: string])[] = [
  ['?', 'keys', 'list the keys'],
  ['q', 'quit', 'quit'],
  ['/', 'filter', 'filter by VMID, name, node, status or tag'],
  ['esc', '', 'go back, or clear the filter'],
  ['M P D N', 'sort', 'sort by memory, CPU, disk or network'],
  ['h', 'history', 'show the history of the guest (also Enter)'],
  ['s', 'start', 'start the guest'],
  ['t', 'shutdown', 'shut down the guest'],
  ['c', 'console', 'open the console of the guest'],
  ['p', 'snapshot', 'take a snapshot of the guest'],
  ['l', 'log', 'list the tasks of the guest, or show the log of a task'],
  ['tab', 'tasks', 'select tasks instead of guests'],
]
const MARK = '> '

/** The complete screen, as lines that fit its size. */
export function topLines(state: TopState, {columns, isPiped, rows}: Screen, paint?: Paint): string[] {
  const {asked, filter, isHelp = false, isOnTasks, isTyping, problem, sample} = state
  if (isHelp) {
    const help = KEYS.map(([key, , text]) => `${indented(key).padEnd(12)}${text}`)
    return ['Keys', '', ...help, '', 'any key: back'].slice(0, rows).map((line) => truncate(line, columns))
  }

  const {nodes, storages} = sample.resources
  const table = <Row>(all: readonly Row[], which: readonly Column<Row>[]) =>
    renderTable(all, which, {header: true, maxWidth: columns - MARK.length, ...(paint !== undefined && {paint})})
      .split('\n')
      .slice(0, -1)
  const nodeColumns = !isPiped && columns >= BARS_FROM.nodes ? withBars(NODES) : NODES
  const guestColumns = !isPiped && columns >= BARS_FROM.guests ? withBars(GUESTS) : GUESTS
  const head = [summary(state), '', ...table(byName(nodes, 'node'), nodeColumns).map(indented), '']
  const fullest = storages
    .filter(({node, shared, storage}) => !shared || storages.find((entry) => entry.storage === storage)?.node === node)
    .toSorted((a, b) => shareOf(b) - shareOf(a))
  const isShown = ({default: isUsual, key}: Column<BusyGuest>): boolean =>
    isUsual !== false || columns >= WIDE || (key === 'tags' && isFilteredByTag(state))
  const busy = guestsIn(state)
  const found = table(busy, guestColumns.filter(isShown))
  const guests = found.length === 0 ? ['no guests', 'match the filter'] : found
  const tasks = table(tasksIn(state), TASKS)
  const all = sample.resources.guests.filter(({template}) => !template).length
  const search =
    filter === '' && !isTyping ? '' : `filter: ${filter}${isTyping ? '_' : ''} (${busy.length} of ${all} guests)  `
  const keys = KEYS.filter(([, short]) => short !== '')
    .map(([key, short]) => `${key} ${short}`)
    .join('  ')
  const foot =
    problem ??
    (asked === undefined ? `${search}${isTyping ? '' : keys}` : `${asked.question} y: yes, any other key: no`)

  // Guests get the remaining space; the list with the selection gets at least half.
  const room = Math.max(4, rows - head.length - 2)
  const lower = Math.min(isOnTasks ? Math.ceil(room / 2) : Math.floor(room / 3), tasks.length)
  const shelf =
    room - lower - guests.length - 2 >= 3
      ? table(fullest, STORAGES)
          .map(indented)
          .slice(0, room - lower - guests.length - 2)
      : []
  const upper = room - lower - (shelf.length === 0 ? 1 : shelf.length + 2)
  const at = selectedIndex(state)
  return [
    ...head,
    ...windowOf(guests, upper, isOnTasks ? undefined : at),
    ...(shelf.length === 0 ? [] : ['', ...shelf]),
    '',
    ...windowOf(tasks, lower, isOnTasks ? at : undefined),
    printable(announcement(state)),
    printable(foot),
  ]
    .slice(0, rows)
    .map((line) => (textWidth(plain(line)) > columns ? truncate(plain(line), columns) : line))
}

/** The heading, and the lines around the selected one. */
function windowOf([heading, ...lines]: readonly string[], height: number, selected: number | undefined): string[] {
  if (heading === undefined || height < 1) return []

  const visible = height - 1
  const start = Math.max(0, Math.min((selected ?? 0) - Math.floor(visible / 2), lines.length - visible))
  return [
    indented(heading),
    ...lines.slice(start, start + visible).map((line, i) => (start + i === selected ? MARK + line : indented(line))),
  ]
}

function announcement(state: TopState): string {
  const [task, ...others] = justFinished(state)
  if (task === undefined) return ''

  const name = task.id === undefined ? task.type : `${task.type} ${task.id}`
  const verb = task.state === 'failed' ? 'failed' : 'finished'
  const more = others.length === 0 ? '' : ` (${others.length} more ended)`
  return `Task ${name} on ${task.node} ${verb}${more}: ${task.exitStatus ?? task.state}`
}

function summary({sample}: TopState): string {
  const {guests, nodes} = sample.resources
  const sum = (key: 'memoryBytes' | 'memoryUsedBytes') => nodes.reduce((all, node) => all + (node[key] ?? 0), 0)
  const running = guests.filter(({status}) => status === 'running').length
  const memory = `${formatSize(sum('memoryUsedBytes'))} of ${formatSize(sum('memoryBytes'))}`
  return `${formatClock(sample.atMs)}  ${running} guests running, memory ${memory}`
}

const indented = (line: string): string => `${' '.repeat(MARK.length)}${line}`
const byName = <K extends string, T extends Readonly<Record<K, string>>>(all: readonly T[], key: K): T[] =>
  all.toSorted((a, b) => naturalOrder(a[key], b[key]))
const shareOf = ({totalBytes = 0, usedBytes = 0}: NodeStorage): number =>
  totalBytes === 0 ? 0 : usedBytes / totalBytes
// The text contains no escape sequences except for the colours of `paint`.
const plain = (line: string): string => line.replaceAll(/\u001B\[\d+m/g, '')
