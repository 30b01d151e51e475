import {err, ok, ResultAsync, safeTry, type Result} from 'neverthrow'
import type {Failure} from '../../../domain/failure.js'
import type {Programs} from '../../core/programs/program.js'
import {strictShellArguments} from '../../core/programs/strict-shell.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import type {ServiceFiles} from './kind.js'

/** Default time limit for each of a service's `pre` and `post` backup hooks. */
export const COMMAND_MS = 3_600_000
/** Enough for a container that takes two minutes to shut down. */
const PRE_GRACE_MS = 130_000
/** Time limit for merging the changes made during a backup into the disks of a virtual machine. */
const THAW_MS = 2 * 3_600_000

/**
 * Runs the `pre` hook, freezes the service's files, and calls `read`. Always unfreezes the files and runs the `post`
 * hook afterwards, even after Ctrl-C.
 */
export function withHooks<T>(
  service: ServiceSettings,
  files: Pick<ServiceFiles, 'freeze' | 'hookFolder' | 'thaw'>,
  programs: Programs,
  read: () => ResultAsync<T, Failure>,
): ResultAsync<{readonly value: T; readonly cleanupFailure?: Failure}, Failure> {
  const {commandMs = COMMAND_MS, host} = service

  async function runHook(hook: 'post' | 'pre', runner: Programs): Promise<Result<unknown, Failure>> {
    const line = service[hook]
    if (line === undefined) return ok()

    // The hook may unmount a disk, which the view would keep in use.
    await runner.view?.close()
    const program = {command: 'sh', args: strictShellArguments(line, files.hookFolder?.(service)), host}
    const ended = await runner
      .outsideView()
      .within(commandMs, (limited) => limited.run(program, {discardsOutput: true}))
    return ended.mapErr((failed) => ({...failed, message: `${hook}: ${failed.message}`}))
  }

  /**
   * A `pre` hook that is paired with a `post` hook often stops something. Its server would finish that stop although the
   * hook is killed, and `post` would come too early. So the hook may end by itself when the daemon is stopped.
   */
  function runPre(): Promise<Result<unknown, Failure>> {
    if (service.post === undefined) return runHook('pre', programs)
    return programs.withGrace(PRE_GRACE_MS, (patient) => runHook('pre', patient))
  }

  function prepareAndRead(): ResultAsync<T, Failure> {
    return safeTry(async function* () {
      yield* await runPre()
      if (files.freeze !== undefined) yield* await files.freeze(service, programs)
      return read()
    })
  }

  async function cleanUp(): Promise<Result<unknown, Failure>> {
    const lasting = programs.uninterruptible()
    const thawed = await lasting.within(THAW_MS, async (limited) => files.thaw?.(service, limited) ?? ok())
    const posted = await runHook('post', lasting)
    return thawed.isErr() ? thawed : posted
  }

  async function run(): Promise<Result<{value: T; cleanupFailure?: Failure}, Failure>> {
    let result: Result<T, Failure>
    let cleaned: Result<unknown, Failure>
    try {
      result = await prepareAndRead()
    } finally {
      cleaned = await programs.finish(cleanUp())
    }

    if (cleaned.isOk()) return result.map((value) => ({value}))
    if (result.isOk()) return ok({value: result.value, cleanupFailure: cleaned.error})

    // The failure of an interrupted run is replaced by the news of its interruption.
    programs.onWarning?.(`${service.name} may still be stopped: ${cleaned.error.message}`)
    return err({...result.error, message: `${result.error.message}; ${cleaned.error.message}`})
  }

  return new ResultAsync(run())
}
