import {err, okAsync, ResultAsync, type Result} from 'neverthrow'
import {fail, failure, type Failure} from '../../../domain/failure.js'
import {shellScript} from '../../../domain/shell/script.js'
import {failureOfProgram} from '../../core/programs/program.js'
import type {Consistency} from '../../core/settings/database.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import {hasRunningProviders} from '../docker/power/providers.js'
import {
  affectedByStop,
  containerFunctions,
  hostContainers,
  orderOf,
  stopObstacle,
  type ContainerOrder,
} from '../docker/power/stop-start.js'
import type {Writer} from './containers.js'
import interrupt from './scripts/interrupt.sh'
import suspend from './scripts/suspend.sh'
import {watchOutput, type Shell} from './shell.js'

/** Docker's default of 10 seconds is too short for a database to shut down cleanly. */
const STOP_SECONDS = 120

/** The containers or systemd unit to pause or stop while their files are copied. */
export interface Interruption {
  readonly consistency: Consistency
  readonly kind: 'containers' | 'unit'
  /** Container IDs, or the name of a systemd unit. */
  readonly targets: readonly string[]
  /** In which order containers are stopped and started. Default: one by one, with the first target as a provider. */
  readonly order?: ContainerOrder
  /** The host resumes the targets after this time, even if the autopilot hangs. Default: no limit. */
  readonly limitSeconds?: number
}

/** Remembers what is paused or stopped, because the script that resumes it does not survive a power cut or SIGKILL. */
export interface StopRecord {
  add(interruption: Interruption): Promise<void>
  remove(targets: readonly string[]): void
}

export interface InterruptionOptions {
  readonly stops: StopRecord
  /** Called once containers have been paused. */
  readonly onPaused?: (() => void) | undefined
  /** Called if the programs might still be paused or stopped. */
  readonly onNotResumed: (failed: Failure) => void
}

/**
 * Finds the containers or systemd unit to pause or stop while database files are copied. Returns undefined if the
 * service's settings forbid that, or if no program is known to write to the files.
 */
export function interruptionOf(
  {consistency, unit}: Pick<ServiceSettings, 'consistency' | 'unit'>,
  writers: readonly Writer[],
): Interruption | undefined {
  if (consistency === undefined) return undefined

  // Skip containers that someone else has already paused, so that they are not resumed after the backup.
  const running = writers.filter(({isPaused}) => !isPaused)
  if (running.length === 0) return unit === undefined ? undefined : {consistency, kind: 'unit', targets: [unit]}
  return {
    consistency: running.some(({isDisposable}) => isDisposable) ? 'pause' : consistency,
    kind: 'containers',
    targets: [...new Set(running.map(({id}) => id))],
  }
}

/**
 * Adds the users of their networks to the containers to stop. If one of them all could not start again, the targets
 * are paused instead. Fails like `hostContainers`.
 */
function withNetworkUsers(interruption: Interruption, host: Shell): ResultAsync<Interruption, Failure> {
  const {consistency, kind, targets} = interruption
  if (consistency !== 'stop' || kind !== 'containers') return okAsync(interruption)

  return hostContainers(host).map((all): Interruption => {
    const chosen = all.filter(({id}) => targets.includes(id))
    const affected = affectedByStop(chosen, all)
    const canRestart = affected.every((container) => hasRunningProviders(container, all))
    if (!canRestart || stopObstacle(chosen, all, host) !== undefined) return {...interruption, consistency: 'pause'}

    const order = orderOf(affected)
    return {...interruption, order, targets: order.groups.flatMap((group) => group.split(' '))}
  })
}

/** Resumes programs that an earlier process has paused or stopped, or had begun to stop. Fails like `Shell.run`. */
export function resumeInterrupted(
  {consistency, kind, targets}: Interruption,
  host: Shell,
): ResultAsync<unknown, Failure> {
  const script = shellScript([containerFunctions([], STOP_SECONDS), suspend, 'finish_and_resume "$@"'], {
    CONSISTENCY: consistency,
    KIND: kind,
  })
  return host.run(script, {args: targets})
}

/**
 * Pauses or stops programs while `work` runs. A script on their host suspends them, and resumes them when its stdin
 * closes. That way, they resume even if the autopilot is killed or the connection breaks. Fails if they were resumed
 * before `work` finished.
 * @param work gets what was done to the programs, which is a pause if they could not be stopped safely
 */
export function whileInterrupted<T>(
  interruption: Interruption,
  host: Shell,
  options: InterruptionOptions,
  work: (consistency: Consistency) => ResultAsync<T, Failure>,
): ResultAsync<T, Failure> {
  return withNetworkUsers(interruption, host).andThen((planned) =>
    runInterrupted(planned, host, options, () => work(planned.consistency)),
  )
}

function runInterrupted<T>(
  {consistency, kind, limitSeconds, order, targets}: Interruption,
  {host, programs}: Shell,
  {onNotResumed, onPaused, stops}: InterruptionOptions,
  work: () => ResultAsync<T, Failure>,
): ResultAsync<T, Failure> {
  const script = shellScript([containerFunctions(order?.paused ?? [], STOP_SECONDS), suspend, interrupt], {
    CONSISTENCY: consistency,
    KIND: kind,
    LIMIT_SECONDS: limitSeconds ?? '',
  })

  async function run(): Promise<Result<T, Failure>> {
    await stops.add({consistency, kind, targets})

    // In a process group of its own, the script survives a signal to the autopilot's whole group. ssh needs the terminal.
    const args = ['-c', script, 'sh', ...(order?.groups ?? targets)]
    const program = {command: 'sh', args, host, withoutTerminal: host === undefined}
    const running = await programs.uninterruptible().start(program)
    const ended = programs.finish(running.ended)
    const output = watchOutput(running, 'interrupted')
    let result: Result<T, Failure> | undefined
    try {
      if (await output.hasPrinted) {
        if (consistency === 'pause' && kind === 'containers') onPaused?.()

        result = await work()
      }
    } finally {
      running.process.stdin.end('done\n')
    }

    const failed = failureOfProgram({command: kind === 'unit' ? 'systemctl' : 'docker', args: [], host}, await ended)
    if (result === undefined) return err(failed ?? failure('task-failed', `cannot ${consistency} it`))
    if (failed !== undefined) onNotResumed(failed)
    else stops.remove(targets)
    if (result.isErr() || output.text().includes('held')) return result
    return fail(
      'task-failed',
      `the application resumed before all its files had been copied, so the copy may be inconsistent`,
    )
  }

  return new ResultAsync(run())
}
