import type {Timing} from '../../../src/repositories/pve.js'

/** A manual clock. Sleeping returns immediately and advances the time. */
export class FakeClock implements Timing {
  readonly slept: number[] = []
  #now: number

  constructor(now = Date.parse('2026-01-02T03:04:05Z')) {
    this.#now = now
  }

  now(): number {
    return this.#now
  }

  advance(milliseconds: number): void {
    this.#now += milliseconds
  }

  random(): number {
    return 0.5
  }

  sleep(milliseconds: number): Promise<void> {
    this.slept.push(milliseconds)
    this.#now += milliseconds
    return Promise.resolve()
  }
}
