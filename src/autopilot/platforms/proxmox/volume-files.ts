import {err, ok, ResultAsync, safeTry} from 'neverthrow'
import type {Failure} from '../../../domain/failure.js'
import {nodeCommand, type NodeCommand} from '../../../domain/shell/node-commands.js'
import {readCommand, type Filter, type NodeArchive} from '../../../services/backup/archives.js'
import {parseChecksum, withoutChecksum} from '../../../services/backup/sha256sum-messages.js'
import type {NodeShell} from '../../../services/node/node-shell.js'
import type {Autopilot} from '../../core/autopilot.js'
import {sinkFailure, unreadable, type ReadFailure, type Sink} from '../../core/drivers/payload.js'
import {asRoot} from '../../core/programs/guest-programs.js'
import {failureOfProgram, type Program} from '../../core/programs/program.js'
import {metered} from '../../core/programs/progress.js'

// Runs the client's archive commands with the autopilot's program runner, which adds time limits and progress.

const MAX_OUTPUT_BYTES = 2 ** 16

/**
 * Builds the SSH invocation that runs a command as root on a node. Fails if the cluster cannot be reached, or if
 * `Installation.nodeRoute` fails.
 */
export function onNode(autopilot: Autopilot, node: string, command: NodeCommand): ResultAsync<Program, Failure> {
  return safeTry(async function* () {
    const pve = yield* await autopilot.cluster()
    const target = yield* autopilot.installation.nodeRoute(pve, node)
    return ok(asRoot(target, command))
  })
}

/**
 * Runs a command as root on a node, and returns its output, which must be short. Fails like `onNode` and
 * `Programs.run`.
 */
export function runOnNode(autopilot: Autopilot, node: string, command: NodeCommand): ResultAsync<string, Failure> {
  return safeTry(async function* () {
    const program = yield* onNode(autopilot, node, command)
    return await autopilot.programs.run(program, {mostBytes: MAX_OUTPUT_BYTES})
  })
}

/**
 * Returns a function that runs a command as root on a node. It is used for restores that the API login is not allowed
 * to perform.
 */
export function nodeShell(autopilot: Autopilot): NodeShell {
  return (node, command) => runOnNode(autopilot, node, command)
}

/** Computes the SHA-256 (hex) of a volume on its node. Fails like `runOnNode` and `parseChecksum`. */
export function checksumOfVolume(autopilot: Autopilot, {node, volume}: NodeArchive): ResultAsync<string, Failure> {
  return runOnNode(autopilot, node, nodeCommand('checksumArchive', volume)).andThen(parseChecksum)
}

interface StreamFailure extends ReadFailure {
  /** The error output of a filter that has rejected its input. Absent if it was killed, or the connection was lost. */
  readonly filterOutput?: string
}

/**
 * Streams a backup file from its node through a filter command to `sink`. Failures on the reading side have
 * `isUnreadable` set.
 * @param withChecksum also return the SHA-256 of the whole unfiltered file, computed in the same pass
 */
export function streamVolume(
  autopilot: Autopilot,
  {node, volume}: NodeArchive,
  {filter, withChecksum}: {readonly filter: Filter; readonly withChecksum: boolean},
  sink: Sink,
): ResultAsync<string | undefined, StreamFailure> {
  const command = readCommand(volume, filter, withChecksum)
  return safeTry(async function* () {
    const program = yield* onNode(autopilot, node, command).mapErr(unreadable)
    const reader = await autopilot.programs.start(program)
    const {stdin, stdout} = reader.process
    stdin.end()
    const consumed = await ResultAsync.fromThrowable(sink, sinkFailure)(metered(stdout))
    // If `sink` failed before its input ended, report that error now. A failure after the end may be due to truncated
    // input, so the code below checks for a read error first.
    if (consumed.isErr() && !stdout.readableEnded) {
      stdout.destroy()
      reader.stop()
      return err(consumed.error)
    }

    stdout.resume()
    const ended = await reader.ended
    const failed = failureOfProgram(program, {...ended, stderr: withoutChecksum(ended.stderr)})
    if (failed !== undefined) return err({...unreadable(failed), ...(ended.code === 1 && {filterOutput: ended.stderr})})

    yield* consumed
    return withChecksum ? parseChecksum(ended.stderr).mapErr(unreadable) : ok(undefined)
  })
}
