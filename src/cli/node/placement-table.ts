import type {NodeCandidate, Rejection} from '../../domain/placement/placement.js'
import type {ScorePart} from '../../domain/placement/score.js'
import {formatSize} from '../../domain/text/size.js'
import type {Column} from '../output/columns.js'
import {renderTable} from '../output/table.js'

interface Row extends Partial<NodeCandidate> {
  readonly points?: Readonly<Partial<Record<ScorePart['part'], number>>>
  readonly why?: string
}

const PARTS = ['memory', 'spread', 'affinity', 'cpu', 'stay'] as const

const asPoints = (value: unknown): string => Number(value).toFixed(1)

const columns: readonly Column<Row>[] = [
  {key: 'node'},
  {key: 'score', align: 'right', format: asPoints},
  ...PARTS.map((name): Column<Row> => ({key: `points.${name}`, align: 'right', format: asPoints})),
  {
    key: 'freeMemoryAfterBytes',
    header: 'FREE AFTER',
    align: 'right',
    format: (value) => formatSize(Math.max(0, Number(value))),
  },
  {key: 'guestCount', header: 'GUESTS', align: 'right'},
  {key: 'why', header: 'NOT ELIGIBLE'},
]

/** Eligible nodes with their scores, best first; then the others with the reason. */
export function placementTable(ranked: readonly NodeCandidate[], rejected: readonly Rejection[]): string {
  const scored = ranked.map((candidate): Row => ({
    ...candidate,
    points: Object.fromEntries((candidate.parts ?? []).map(({part, points}) => [part, points])),
  }))
  const rows: Row[] = [...scored, ...rejected.map(({node, reason}) => ({node, why: reason}))]
  const unused = PARTS.filter((part) => scored.every(({points = {}}) => points[part] === undefined))
  const used = columns.filter(({key}) => !unused.some((part) => key === `points.${part}`))
  return renderTable(rows, used, {header: true}).trimEnd()
}
