import {AsyncLocalStorage} from 'node:async_hooks'
import {ResultAsync, type Result} from 'neverthrow'
import type {Chunks} from './streams.js'

/** One pass over data, such as an upload or the read-back that follows it. */
export interface Pass {
  /** Replaces the action of the transfer during this pass, e.g. `verifying`. */
  readonly action?: string | undefined
  readonly totalBytes?: number | undefined
  /** Set if the sizes are derived from a count of something else. */
  readonly isEstimate?: boolean
  /** Set if the count pauses for long, so that only the average since the start predicts the remaining time. */
  readonly isBatched?: boolean
}

/** Reports how far a pass has come. */
export interface Meter {
  /** @param totalBytes replaces the total, for programs that find it out while they work */
  set(bytes: number, totalBytes?: number): void
  end(): void
}

export interface OpenPass extends Pass {
  bytes: number
  totalBytes?: number | undefined
}

/**
 * The transfer that the calling code is part of. It travels with the call chain, because the code that moves bytes is many layers
 * below the job, and is often shared by several services.
 */
const current = new AsyncLocalStorage<Transfer>()

/** Collects the passes of one backup, copy, restore or verification. */
export class Transfer {
  static #running = 0
  /** Oldest first. The stages of a pipeline each have a pass, and count the same data. */
  readonly passes = new Set<OpenPass>()
  /** Grows whenever any pass makes progress. */
  movedBytes = 0
  /** Replaces the action of the transfer while no data moves. */
  phase: string | undefined

  /** Runs `work`. All meters that it starts, however deep, belong to this transfer. */
  async run<T>(work: () => PromiseLike<T>): Promise<T> {
    Transfer.#running++
    try {
      return await current.run(this, async () => work())
    } finally {
      // Before Node 24, every promise of the process is slower while the storage is enabled.
      if (--Transfer.#running === 0) current.disable()
    }
  }
}

export function currentTransfer(): Transfer | undefined {
  return current.getStore()
}

/** Names a long step that moves no data, such as `loading databases`, in the progress of the current transfer. */
export function inPhase<T, E>(phase: string, work: () => PromiseLike<Result<T, E>>): ResultAsync<T, E> {
  const transfer = currentTransfer() ?? new Transfer()
  const outer = transfer.phase
  transfer.phase = phase
  return new ResultAsync(Promise.resolve(work()).finally(() => (transfer.phase = outer)))
}

/** Starts a pass. Outside of a transfer, the meter has no effect. */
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

/** Passes a stream on unchanged, and reports its bytes as one pass. */
export function metered(chunks: Chunks, description: Pass = {}): Chunks {
  const transfer = currentTransfer()
  return (async function* () {
    const meter = startMeter(description, transfer)
    let bytes = 0
    try {
      for await (const chunk of chunks) {
        bytes += chunk.length
        yield chunk
        // A large block counts only when the consumer has processed it.
        meter.set(bytes)
      }
    } finally {
      meter.end()
    }
  })()
}
