import type {Column} from './columns.js'
import {asBytes, asShortShare} from './human.js'

interface MemoryUse {
  readonly memoryBytes?: number
  readonly memoryUsedBytes?: number
}

/** Used and total memory. In a terminal, they share one column. */
export const memoryColumns: readonly Column<MemoryUse>[] = [
  {key: 'memoryUsedBytes', header: 'MEMORY USED', format: asBytes, align: 'right', terminal: {default: false}},
  {
    key: 'memoryBytes',
    header: 'MEMORY',
    format: asBytes,
    align: 'right',
    terminal: {format: (total, {memoryUsedBytes}) => asShortShare(memoryUsedBytes, Number(total))},
  },
]
