import {ok, safeTry, type ResultAsync} from 'neverthrow'
import {fail, type Failure} from '../../domain/failure.js'
import {warnOnFailure} from '../../domain/minor-failure.js'
import {nodeCommand, type NodeCommand} from '../../domain/shell/node-commands.js'
import {shellObstacle, type NodePipe, type NodeShell, type NodeStreams} from '../node/node-shell.js'
import {parseChecksum} from './sha256sum-messages.js'

// These functions use SSH, because the Proxmox VE API cannot read or write backup files. The client and the autopilot
// start ssh differently, so the caller supplies the function that streams.

/** A backup file on a Proxmox storage, given by its volume ID and a node that can read it. */
export interface NodeArchive {
  readonly node: string
  readonly volume: string
}

/**
 * How a Proxmox node processes a backup file before sending the result: skip to an offset, hash the first bytes, or
 * decompress.
 */
export type Filter =
  | {readonly kind: 'from'; readonly start: number}
  | {readonly kind: 'prefix-checksum'; readonly bytes: number}
  | {readonly kind: 'decompress'; readonly program: 'gzip' | 'lzop' | 'zstd'}

/**
 * Checks that SSH reaches the right node, and returns the sizes of an archive and of its unfinished upload; 0 for a
 * missing file. Fails with `permission` without a root shell, and with `refused` if that shell prints text of its own.
 */
export function measureArchive(
  ssh: NodeShell,
  {node, volume}: NodeArchive,
): ResultAsync<{sizeBytes: number; partialBytes: number}, Failure> {
  return safeTry(async function* () {
    const obstacle = await shellObstacle(node, ssh)
    if (obstacle !== undefined) {
      return fail('permission', `the API cannot transfer backups, and ${obstacle.reason}`, {
        hint: obstacle.hint ?? `Set the node's address in the context: ssh: {hosts: {${node}: ADDRESS}}`,
      })
    }

    const output = yield* await ssh(node, nodeCommand('measureArchive', volume))
    const [, size, partial] = /^(\d+)\n(\d+)\n$/.exec(output) ?? []
    if (size === undefined) {
      return fail('refused', `the login shell on ${node} prints text, which would end up in transferred data`, {
        hint: 'Change its .bashrc, so that it prints only in interactive sessions',
      })
    }

    return ok({sizeBytes: Number(size), partialBytes: Number(partial)})
  })
}

/**
 * Returns the command that prints a backup file through a filter.
 * @param withChecksum also print the SHA-256 of the whole unfiltered file to stderr, for `parseChecksum`
 */
export function readCommand(volume: string, filter: Filter, withChecksum: boolean): NodeCommand {
  return nodeCommand(withChecksum ? 'readAndChecksumArchive' : 'readArchive', volume, ...wordsOf(filter))
}

/** Streams a backup file from a byte offset, and returns the SHA-256 (hex) of the whole file. Fails like `pipe`. */
export function readFrom(
  pipe: NodePipe,
  {node, volume}: NodeArchive,
  start: number,
  streams: NodeStreams,
): ResultAsync<string, Failure> {
  const command = readCommand(volume, {kind: 'from', start}, true)
  return pipe(node, command, streams).andThen(({stderr}) => parseChecksum(stderr))
}

function wordsOf(filter: Filter): [name: string, count: number] {
  if (filter.kind === 'decompress') return [filter.program, 0]
  return [filter.kind, filter.kind === 'from' ? filter.start + 1 : filter.bytes]
}

interface UploadSteps<T> {
  /** Runs `startUpload` or `startCompressedUpload` on the node, with the archive as its input. */
  send(): ResultAsync<T, Failure>
  /** Gives the upload its final name. */
  finish(sent: T): ResultAsync<unknown, Failure>
  readonly onWarning?: ((text: string) => void) | undefined
}

/** Uploads an archive under a temporary name, and deletes it if a step fails. Returns the result of `send`. */
export function writeArchive<T>(
  ssh: NodeShell,
  {node, volume}: NodeArchive,
  steps: UploadSteps<T>,
): ResultAsync<T, Failure> {
  return safeTry(async function* () {
    const sent = await steps.send()
    const finished = sent.isOk() ? await steps.finish(sent.value) : sent
    if (finished.isErr()) {
      const dropped = await ssh(node, nodeCommand('dropUpload', volume))
      warnOnFailure(dropped, `delete the incomplete upload of ${volume}`, steps)
    }

    yield* finished
    return sent
  })
}
