import type {Column} from '../output/columns.js'
import {asBytes, asPercent} from '../output/human.js'

const BAR_CELLS = 10

/** Adds a bar to the columns for CPU and used memory. The numbers are padded, so that the bars line up. */
export function withBars<Row extends {readonly memoryBytes?: number}>(columns: readonly Column<Row>[]): Column<Row>[] {
  const cpu = (usage: unknown) => `${bar(Number(usage))} ${asPercent(usage).padStart(4)}`
  const memory = (used: unknown, {memoryBytes}: Row) =>
    `${bar(memoryBytes ? Number(used) / memoryBytes : 0)} ${asBytes(used).padStart(9)}`
  return columns.map((column) => {
    if (column.key === 'cpuUsage') return {...column, format: cpu}
    return column.key === 'memoryUsedBytes' ? {...column, format: memory} : column
  })
}

/** Draws a fraction as htop does, which needs no Unicode. A VM can report more than all of its memory. */
function bar(fraction: number): string {
  const cells = Math.round(Math.min(Math.max(fraction, 0), 1) * BAR_CELLS)
  return `[${'|'.repeat(cells).padEnd(BAR_CELLS)}]`
}
