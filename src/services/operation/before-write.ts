import type {EntryRequest} from '../../repositories/entry.js'

/** The outcome of a write request. `unknown`: it may or may not have had an effect. `upid`: it started this task. */
export type WriteOutcome = 'done' | 'unknown' | {readonly upid: string}

/** Announces a write to the history. Resolves to a function that must be called when the write has ended. */
export type BeforeWrite = (request: EntryRequest) => Promise<(outcome: WriteOutcome) => void>
