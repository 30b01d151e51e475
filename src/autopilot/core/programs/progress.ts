import {AsyncLocalStorage} from 'node:async_hooks'
import {ResultAsync, type Result} from 'neverthrow'
import type {Chunks} from './streams.js'

/** One stage of a data transfer, such as the upload of a backup or the verification that follows it. */
export interface Pass {
  /**
   * The label to display during this stage of the transfer, such as `verifying`. Default: the label of the whole
   * transfer.
   */
  readonly action?: string | undefined
  readonly totalBytes?: number | undefined
  /** Set if the progress in bytes is only an estimate, for example from the number of files processed. */
  readonly isEstimate?: boolean
  /**
   * Set if progress is reported in large, infrequent jumps. The remaining time is then estimated from the average speed
   * since the start.
   */
  readonly isBatched?: boolean
}

/** A progress meter for one stage of a data transfer, such as the upload or the verification. */
export interface Meter {
  /**
   * Sets the number of bytes processed so far.
   * @param totalBytes updates the total, for programs that discover it as they work
   */
  set(bytes: number, totalBytes?: number): void
  end(): void
}

export interface OpenPass extends Pass {
  bytes: number
  totalBytes?: number | undefined
}

/**
 * The transfer (backup, copy or restore) that is currently running. Async context lets low-level code report progress
 * without passing the transfer through every layer.
 */
const current = new AsyncLocalStorage<Transfer>()

/** Collects the progress of one backup, copy, restore or verification. */
export class Transfer {
  /**
   * The transfer's active progress meters, oldest first. Each stage, such as upload or verification, has its own meter,
   * so several meters may count the same bytes.
   */
  readonly passes = new Set<OpenPass>()
  /** Total bytes that all stages of the transfer have processed. If this stops growing, the transfer has stalled. */
  movedBytes = 0
  /** The progress label to display while the transfer moves no data, such as `loading databases`. */
  phase: string | undefined

  /** @param signal interrupts long computations, which stopping the transfer's programs would not end */
  constructor(readonly signal?: AbortSignal) {}

  /** Runs `work` so that every progress meter started inside it reports to this transfer. */
  async run<T>(work: () => PromiseLike<T>): Promise<T> {
    return current.run(this, async () => work())
  }
}

export function currentTransfer(): Transfer | undefined {
  return current.getStore()
}

/**
 * Shows a phase name such as `loading databases` in the current transfer's progress while `work` runs. Fails only if
 * `work` fails.
 */
export function inPhase<T, E>(phase: string, work: () => PromiseLike<Result<T, E>>): ResultAsync<T, E> {
  const transfer = currentTransfer() ?? new Transfer()
  const outer = transfer.phase
  transfer.phase = phase
  return new ResultAsync(Promise.resolve(work()).finally(() => (transfer.phase = outer)))
}

/** Starts a progress meter for one pass over the data. Outside a transfer, the meter has no effect. */
export function startMeter(description: Pass = {}, transfer = currentTransfer()): Meter {
  const pass: OpenPass = {...description, bytes: 0}
  transfer?.passes.add(pass)
  return {
    set(bytes, totalBytes = pass.totalBytes) {
      if (transfer !== undefined) transfer.movedBytes += Math.max(0, bytes - pass.bytes)

      pass.bytes = bytes
      pass.totalBytes = totalBytes
    },
    end: () => void transfer?.passes.delete(pass),
  }
}

/** Passes a stream through unchanged, and reports its bytes as transfer progress. */
export function metered(chunks: Chunks, description: Pass = {}): Chunks {
  const transfer = currentTransfer()
  return (async function* () {
    const meter = startMeter(description, transfer)
    let bytes = 0
    try {
      for await (const chunk of chunks) {
        bytes += chunk.length
        yield chunk
        // Report progress after the yield, so that a chunk counts only once the consumer has processed it.
        meter.set(bytes)
      }
    } finally {
      meter.end()
    }
  })()
}
