import {err, type Result} from 'neverthrow'
import {fail, type Failure} from '../../domain/failure.js'
import {NodeLimit} from '../operation/node-limit.js'
import {within} from '../operation/within.js'

/** After this many timeouts in a row, a node gets no further requests. */
const MAX_TIMEOUTS = 4

/** Sends the requests of one audit: a few per node at a time, and each with a time limit. */
export class AuditRequests {
  readonly #limit = new NodeLimit()
  readonly #timeouts = new Map<string, Failure[]>()

  constructor(
    readonly timeoutMs: number,
    readonly signal?: AbortSignal,
  ) {}

  /** Fails with the request's failure, `timeout` or `interrupted`. */
  send<T>(node: string, request: () => PromiseLike<Result<T, Failure>>): Promise<Result<T, Failure>> {
    return this.#limit.run(node, async () => {
      if (this.signal?.aborted) return fail('interrupted', 'the audit was interrupted')

      const lastTimeout = this.#timeouts.get(node)?.[MAX_TIMEOUTS - 1]
      if (lastTimeout !== undefined) return err(lastTimeout)

      const result = await within(request(), this.timeoutMs)
      const isLate = result.isErr() && result.error.kind === 'timeout'
      this.#timeouts.set(node, isLate ? [...(this.#timeouts.get(node) ?? []), result.error] : [])
      return result
    })
  }
}
