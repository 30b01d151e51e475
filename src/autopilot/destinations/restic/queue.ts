import {ResultAsync} from 'neverthrow'
import type {Async} from '../../catalog/payload.js'

/** Runs work one at a time, in the order of the calls. */
export class Queue {
  #last: Promise<unknown> = Promise.resolve()

  add<T>(work: () => Async<T>): Async<T> {
    const done = this.#last.then(work)
    this.#last = done.catch(() => {})
    return new ResultAsync(done)
  }
}
