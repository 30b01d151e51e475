import {errAsync, okAsync, type ResultAsync} from 'neverthrow'
import {failure, type Failure} from '../../domain/failure.js'
import {guestLabel, type Guest} from '../../domain/guest.js'
import type {SshTarget} from '../../domain/shell/ssh-command.js'
import {fileFailure} from '../../services/shell/files.js'
import type {LocalSink} from '../process/local-file.js'
import type {ProcessEnd} from '../process/run.js'
import {runInContainer, type ContainerRun} from './container-shell.js'
import type {Ssh} from './ssh.js'

/** A container, and how to connect to its node. */
export interface ContainerConnection {
  readonly ssh: Ssh
  readonly container: Guest
  readonly target: SshTarget & {readonly user: string}
  readonly batch: boolean
  readonly signal: AbortSignal
}

/**
 * Copies a file to a container, and compares the size of the result. Fails with `outcome-unknown` if the sizes differ,
 * and otherwise like `pullFromContainer`.
 * @returns its size in bytes
 */
export function pushToContainer(
  place: ContainerConnection,
  path: string,
  content: AsyncIterable<Uint8Array>,
): ResultAsync<number, Failure> {
  let bytes = 0
  const counted = async function* (): AsyncGenerator<Uint8Array> {
    for await (const chunk of content) {
      bytes += chunk.length
      yield chunk
    }
  }

  const command = ['/bin/sh', '-c', 'cat >"$1" && wc -c <"$1"', 'sh', path]
  return run(place, path, {command, stdin: counted(), stdout: 'keep'}).andThen(({stdout}) => {
    const arrived = Number(Buffer.from(stdout).toString('utf8').trim())
    return arrived === bytes ? okAsync(bytes) : errAsync(sizeMismatch(place.container, path, arrived, bytes))
  })
}

/**
 * Copies a file from a container. Fails with `interrupted` on a signal, with the `fileFailure` for an error in the
 * container, and otherwise like `runInContainer`.
 * @returns its size in bytes
 */
export function pullFromContainer(
  place: ContainerConnection,
  path: string,
  sink: LocalSink,
): ResultAsync<number, Failure> {
  let bytes = 0
  const stdout = async (chunk: Uint8Array): Promise<void> => {
    bytes += chunk.length
    await sink.write(chunk)
  }

  return run(place, path, {command: ['cat', '--', path], stdin: 'none', stdout}).map(() => bytes)
}

/** Runs a program with an absolute path as its last argument. Fails like `pullFromContainer`. */
export function runOnContainerPath(
  place: ContainerConnection,
  program: readonly string[],
  path: string,
): ResultAsync<ProcessEnd, Failure> {
  return run(place, path, {command: [...program, path], stdin: 'none', stdout: 'keep'})
}

function run(
  {ssh, container, target, batch, signal}: ContainerConnection,
  path: string,
  plan: Pick<ContainerRun, 'command' | 'stdin' | 'stdout'>,
): ResultAsync<ProcessEnd, Failure> {
  return runInContainer(ssh, container, target, {...plan, stderr: 'keep', tty: false, batch, signal}).andThen((end) =>
    end.exitCode === 0
      ? okAsync(end)
      : errAsync(
          signal.aborted
            ? failure('interrupted', `interrupted while copying ${path}`)
            : fileFailure(container, path, Buffer.from(end.stderr).toString('utf8').trim().split('\n').at(-1) ?? ''),
        ),
  )
}

function sizeMismatch(container: Guest, path: string, arrived: number, bytes: number): Failure {
  return failure('outcome-unknown', `${path} in ${guestLabel(container)} has ${arrived} bytes instead of ${bytes}`, {
    hint: 'Another program has written to it, or the connection was lost. Copy it again',
    details: {path, arrived, bytes},
  })
}
