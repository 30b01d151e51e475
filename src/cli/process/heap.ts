import {PerformanceObserver} from 'node:perf_hooks'
import {getHeapStatistics, setFlagsFromString} from 'node:v8'

const LARGE_HEAP_BYTES = 48 * 2 ** 20

/**
 * Limits heap growth. By default, Node.js lets the heap grow to four times its live size, which exceeds 300 MiB with
 * 400,000 files.
 * @param fromBytes the heap size at which the limit begins. In a small heap, streaming data would cause constant
 * collections.
 */
export function limitHeapGrowth(fromBytes = LARGE_HEAP_BYTES): void {
  try {
    // Checks and file lists create many short-lived objects, for which Node.js would reserve another 40 MiB.
    setFlagsFromString('--semi-space-growth-factor=1')
    // Otherwise the buffers of a stream cause a full collection every 32 MB, which is a fifth of an archive's CPU time.
    setFlagsFromString('--external-memory-accounted-in-global-limit')
    const observer = new PerformanceObserver(() => {
      if (getHeapStatistics().used_heap_size < fromBytes) return

      observer.disconnect()
      setFlagsFromString('--heap-growing-percent=30')
    })
    observer.observe({entryTypes: ['gc']})
  } catch {
    // Other runtimes have no such setting.
  }
}
