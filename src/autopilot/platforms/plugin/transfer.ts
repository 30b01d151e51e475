import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {err, ok, ResultAsync, safeTry, type Result} from 'neverthrow'
import {fail, type Failure} from '../../../domain/failure.js'
import {sinkFailure, withCleanup, type Sink, type Stream} from '../../core/drivers/payload.js'
import {ProgramTimeout} from '../../core/programs/ending.js'
import type {Programs, Running} from '../../core/programs/program.js'
import {metered} from '../../core/programs/progress.js'
import type {Chunks} from '../../core/programs/streams.js'
import type {Component} from '../../core/settings/component.js'
import {isReplicaAtFault, tryFiles} from '../files/unpack.js'
import {ArchiveCheck} from './archive-check.js'
import {PluginHost} from './host.js'

// Plugins read and write guest data through a named pipe. (/dev/fd/3 would not work: Node makes it a socket, which
// cannot be opened by path.)
// Opening a named pipe blocks, so a helper process called the relay handles our end.

/**
 * Shell script that copies a named pipe to stdout. The plugin may close and reopen the pipe, so the script keeps
 * reading until its own stdin closes.
 */
const READ_RELAY = 'exec 3<>"$0" 4<"$0" || exit; cat <&4 3>&- & read -r _; exec 3>&-; wait $!'
/** Shell script that copies stdin to a named pipe. */
const WRITE_RELAY = 'exec cat >"$0"'

interface Channel {
  readonly pipe: string
  readonly relay: Running
  /** Runs the plugin that imports or exports the guest. Calling `cancel` kills the plugin's process. */
  readonly host: PluginHost
  cancel(): void
}

/**
 * Streams a guest's tar archive from the plugin to a sink, and returns the plugin's warnings. Fails with `check-failed`
 * if the archive is truncated or lacks a component that should be backed up.
 */
export function exportGuest(
  host: PluginHost,
  guest: string,
  components: readonly Component[],
  sink: Sink,
): ResultAsync<readonly string[], Failure> {
  return withChannel(host, READ_RELAY, async ({cancel, host: cancellable, pipe, relay}) => {
    const {stdin, stdout} = relay.process
    // Add an empty listener. Without one, Node.js discards a child process's unread output when the process exits.
    stdout.on('readable', () => {})
    const archive = new ArchiveCheck(components)
    let isConsumed = false
    async function* bytes(): Chunks {
      for await (const chunk of stdout as Chunks) {
        archive.update(chunk)
        yield chunk
      }

      isConsumed = true
    }

    let stall: ProgramTimeout | undefined
    const exporting = Promise.resolve(cancellable.call('export', {guest, pipe}, () => archive.bytes)).then((answer) => {
      stdin.end()
      if (answer.isErr()) relay.stop()
      // Limit the wait, because a leftover child process of the plugin could keep the pipe open forever.
      else stall = new ProgramTimeout(relay.process, host.plugin.timeoutMs, () => archive.bytes)
      return answer
    })
    const stored = await ResultAsync.fromThrowable(sink, sinkFailure)(metered(bytes()))
    const wasRunning = !stdin.writableEnded
    if (!isConsumed) {
      cancel()
      stdout.destroy()
    }

    const [answer, {code}] = await Promise.all([exporting, relay.ended])
    stall?.clear()
    // Ignore the plugin's failure if it was killed on purpose, to cancel the transfer.
    if (answer.isErr() && (isConsumed || !wasRunning)) return err(answer.error)
    if (!isConsumed) {
      return stored.andThen(() => fail('task-failed', 'the destination stopped reading before the end of the archive'))
    }

    const defect = code === 0 ? archive.defect : 'the plugin did not close its output after writing the archive'
    if (defect !== undefined) {
      return fail('check-failed', `plugin ${host.plugin.name} exported an unusable archive of ${guest}: ${defect}`)
    }

    return stored.andThen(() => answer.map(({warnings = []}) => warnings))
  })
}

/**
 * Creates a stopped guest from a backup. It succeeds only if the plugin has read the whole backup. After a failure, the
 * incomplete guest is deleted. Fails with `check-failed` if the stored backup is damaged.
 * @param clone true if the guest must get a new identity and no network, because its original may be running
 */
export function importGuest(
  host: PluginHost,
  guest: string,
  clone: boolean,
  stream: Stream,
): ResultAsync<void, Failure> {
  const imported = withChannel(host, WRITE_RELAY, async ({cancel, host: cancellable, pipe, relay}) => {
    const {stdin, stdout} = relay.process
    stdout.resume()
    let sentBytes = 0
    let isCutOff = false
    const importing = withCleanup(
      cancellable.call('import', {guest, clone, pipe}, () => sentBytes),
      // When the plugin exits, stop the helper process that writes to the named pipe. If the plugin never opened the
      // pipe, the helper would wait forever.
      async () => relay.stop(),
    )
    const read = await stream.read(async (chunks) => {
      for await (const chunk of chunks) {
        // Wait for each write to finish, so that the destination can reuse its buffer.
        const error = await new Promise<Error | null | undefined>((done) => stdin.write(chunk, done))
        isCutOff = error instanceof Error
        if (error) throw error

        sentBytes += chunk.length
      }
    })
    // The plugin must not see the end of its input before the whole backup has been checked for damage, so close the
    // input only now.
    stdin.end()
    if (read.isErr() && !isCutOff) cancel()

    const answer = await importing
    if (read.isErr() && (!isCutOff || isReplicaAtFault(read.error))) return err(read.error)
    if (answer.isErr()) return err(answer.error)

    const {bytes} = answer.value
    return host.confirm(!isCutOff && bytes === sentBytes, 'import', `the plugin read only ${bytes} bytes of the backup`)
  })
  return imported
    .andThen(() => host.guests())
    .andThen((guests) => host.confirm(guests.includes(guest), 'import', `${guest} does not exist`))
    .orElse((failed) => {
      const deleted = host.uninterrupted((lasting) => lasting.delete(guest))
      return deleted.orElse(() => ok()).andThen(() => err(failed))
    })
}

/**
 * Creates a named pipe in a private folder, starts a helper process that copies data through it, and calls `use`.
 * Afterwards, stops the helper and deletes the pipe.
 */
function withChannel<T>(
  {plugin, programs}: PluginHost,
  script: string,
  use: (channel: Channel) => Promise<Result<T, Failure>>,
): ResultAsync<T, Failure> {
  const connect = async (pipe: string, cancellable: Programs, cancel: () => void) => {
    const relay = await cancellable.start({command: 'sh', args: ['-c', script, pipe]})
    // Killing the shell would leave its `cat` child process running, so stop that too.
    relay.process.once('exit', (code) => code !== 0 && relay.stop())
    const result = await use({pipe, relay, host: new PluginHost(plugin, cancellable), cancel})
    relay.stop()
    await relay.ended
    return result
  }

  return tryFiles('create a pipe', () => fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-pipe-'))).andThen((folder) => {
    const pipe = path.join(folder, 'data')
    const transfer = safeTry(async function* () {
      yield* await programs.run({command: 'mkfifo', args: ['-m', '600', pipe]})
      return programs.cancellable((cancellable, cancel) => connect(pipe, cancellable, cancel))
    })
    return withCleanup(transfer, () => fs.promises.rm(folder, {recursive: true, force: true}))
  })
}
