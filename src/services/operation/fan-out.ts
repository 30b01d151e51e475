import type {Result} from 'neverthrow'
import type {Failure} from '../../domain/failure.js'

/** The result of one of several targets. */
export type TargetResult<T> = {readonly target: string} & (
  | {readonly ok: false; readonly error: Failure}
  | {readonly ok: true; readonly value: T}
)

export interface FanOut<I = unknown> {
  /** Maximum number of targets to process in parallel. */
  readonly parallel: number
  /** Stop after the first failure; the remaining targets have no result. */
  readonly failFast?: boolean
  readonly signal?: AbortSignal | undefined
  /** Targets in the same queue run sequentially. */
  queueOf?(target: I): string
}

/**
 * Runs an operation for several targets, a few at a time. The results have the order of the targets.
 * @param act may call `release` once it only waits, which gives its place to the next target
 */
export async function fanOut<I, T>(
  targets: readonly I[],
  nameOf: (target: I) => string,
  act: (target: I, release: () => void) => PromiseLike<Result<T, Failure>>,
  {parallel, failFast = false, signal, ...order}: FanOut<I>,
): Promise<TargetResult<T>[]> {
  const results: (TargetResult<T> | undefined)[] = targets.map(() => undefined)
  const queues = Map.groupBy(targets.keys(), (index) => order.queueOf?.(targets[index]!) ?? index)
  const waiting = [...queues.values()].values()
  let failed = false
  const run = async (index: number, release: () => void): Promise<void> => {
    const target = targets[index] as I
    const result = await act(target, release)
    if (result.isErr()) failed = true

    results[index] = targetResult(nameOf(target), result)
  }

  const started: Promise<void>[] = []
  const worker = async (): Promise<void> => {
    for (const queue of waiting) {
      for (const index of queue) {
        if ((failFast && failed) || signal?.aborted === true) return

        await new Promise<void>((resolve, reject) => {
          const running = run(index, resolve)
          started.push(running)
          running.then(resolve, reject)
        })
      }
    }
  }

  await Promise.all(Array.from({length: Math.min(parallel, queues.size)}, worker))
  await Promise.all(started)
  return results.filter((result) => result !== undefined)
}

export function targetResult<T>(target: string, result: Result<T, Failure>): TargetResult<T> {
  return result.isOk() ? {target, ok: true, value: result.value} : {target, ok: false, error: result.error}
}

/** The values of the targets that succeeded. */
export function successfulValues<T>(results: readonly TargetResult<T>[]): T[] {
  return results.filter((result) => result.ok).map(({value}) => value)
}
