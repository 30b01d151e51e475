import {ResultAsync} from 'neverthrow'
import type {Async} from '../../core/drivers/payload.js'

/** Runs asynchronous tasks one at a time, in the order in which they were added. */
export class Queue {
  #last: Promise<unknown> = Promise.resolve()

  add<T>(work: () => Async<T>): Async<T> {
    const done = this.#last.then(work)
    this.#last = done.catch(() => {})
    return new ResultAsync(done)
  }
}
