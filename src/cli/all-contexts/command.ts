import type {Result} from 'neverthrow'
import type {ContextSettings} from '../../config/configuration.js'
import type {Failure, failure} from '../../domain/failure.js'
import type {Prose} from '../../domain/text/advice.js'
import type {Pve} from '../../repositories/pve.js'
import type {Runtime} from '../process/runtime.js'
import type {Interruption} from '../terminal/interruption.js'
import type {Output} from './merge.js'
import type {SilenceWatch} from './silence.js'

/** One context's part of a run with `--all-contexts`. */
export interface ContextPart {
  readonly context: ContextSettings
  readonly watch: SilenceWatch
  warn(text: Prose): Promise<void>
}

/** The members of `BaseCommand` that this folder uses. Importing the class would create a cycle. */
export interface Command {
  readonly runtime: Runtime
  readonly interruption: Interruption
  readonly signal: AbortSignal
  runAsPart(part: ContextPart): Promise<Output>
  pve(): Promise<Pve>
  close(): Promise<void>
  unwrap<T>(result: PromiseLike<Result<T, Failure>>): Promise<T>
  fail(failed: Failure): never
  fail(...what: Parameters<typeof failure>): never
  note(text: Prose): void
  warning(text: Prose): Promise<void>
  printError(failed: Failure): Promise<void>
}
