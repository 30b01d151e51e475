import {ResultAsync, type Result} from 'neverthrow'
import type {Failure} from '../../../domain/failure.js'
import type {Prose} from '../../../domain/text/advice.js'
import type {Autopilot} from '../../core/autopilot.js'
import type {BackupData} from '../../core/drivers/restorer.js'
import type {HealthCheck} from '../../core/settings/health-check.js'
import type {ServiceSettings} from '../../core/settings/settings.js'

export type TestPhase = 'boot' | 'check' | 'choose' | 'isolate' | 'restore' | 'start'

/** One restore test in progress. */
export interface RunningTest extends BackupData {
  readonly autopilot: Autopilot
  readonly run: string
  readonly service: ServiceSettings
  /** The health checks that monitor the live service. */
  readonly healthChecks: readonly HealthCheck[]
  readonly isScheduled: boolean
  readonly signal: AbortSignal
  readonly stopwatch: Stopwatch
  warn(text: Prose): void
}

/** The sizes of the files in a backup that did not fit, and of those that the test wrote. */
interface StreamedBytes {
  readonly readBytes: number
  readonly writtenBytes: number
}

/** The result of the restore phase for a backup of files. */
export interface RestoredData {
  /** The number of regular files that were verified. */
  readonly files: number
  readonly streamed?: StreamedBytes
  /** The files that were not written. They are `all` if not even the databases fit. */
  readonly omitted?: 'all' | 'some'
}

/** The result of a passed restore test. */
export interface TestProof extends Partial<StreamedBytes> {
  /** The names of the checks that passed. */
  readonly checks: readonly string[]
  /**
   * Set if the restore test was partial: some containers were not started, or a database was not checked. The test's
   * warnings say why.
   */
  readonly partial?: true
  /** The VMID of a test guest on Proxmox VE that could not be deleted. */
  readonly leftAs?: number
}

export function inPhase(phase: TestPhase, failed: Failure): Failure {
  return {...failed, message: `${phase}: ${failed.message}`, details: {...failed.details, phase}}
}

/** Times each phase of a restore test in seconds. If a phase fails, its name is added to the error. */
export class Stopwatch {
  readonly phases: Partial<Record<TestPhase, number>> = {}

  constructor(
    private readonly now: () => number,
    private readonly onPhase: (phase: TestPhase) => void,
  ) {}

  get seconds(): number {
    return Object.values(this.phases).reduce((sum, seconds) => sum + seconds, 0)
  }

  measure<T>(phase: TestPhase, work: () => PromiseLike<Result<T, Failure>>): ResultAsync<T, Failure> {
    const measured = async (): Promise<Result<T, Failure>> => {
      this.onPhase(phase)
      const started = this.now()
      const done = await work()
      this.phases[phase] = Math.round((this.now() - started) / 1000)
      return done.mapErr((failed) => inPhase(phase, failed))
    }

    return new ResultAsync(measured())
  }
}
