import {createHash} from 'node:crypto'
import {errAsync, ok, okAsync, ResultAsync, type Result} from 'neverthrow'
import {failure, type Failure} from '../../domain/failure.js'
import {guestLabel, type Guest} from '../../domain/guest.js'
import {LIMITS} from '../../domain/limits.js'
import {warnOnFailure} from '../../domain/minor-failure.js'
import {isFileForbidden, isFileMissing, isOutOfSpace} from '../../domain/shell/system-messages.js'
import {homelab, prose} from '../../domain/text/advice.js'
import {utf8Text} from '../../domain/text/bytes.js'
import {isPlainWord} from '../../domain/text/shell-words.js'
import {AgentRepository} from '../../repositories/guest/agent.js'
import type {WaitOptions} from '../operation/wait-options.js'
import {Service} from '../service.js'
import {AgentService, type CommandEnd} from './agent.js'

/**
 * Size of the chunk that one request can send to a VM. After base64 and form encoding, it stays below the 64 KiB limit
 * of older servers.
 */
const PIECE_BYTES = 42 * 1024

const CHECK = 'command -v base64 >/dev/null 2>&1 && command -v sha256sum >/dev/null 2>&1 || exit 90; : >"$1"'
const APPEND = 'base64 -d >>"$1"'
const FINISH =
  'if [ "$(sha256sum <"$1" | cut -c 1-64)" != "$3" ]; then rm -f -- "$1"; exit 91; fi; cat -- "$1" >"$2" && rm -f -- "$1"'
const FORGET = 'rm -f -- "$1"'

interface PushedFile {
  readonly bytes: number
  readonly sha256: string
  /** `file-write`: the agent writes the whole file; `exec`: the guest's shell writes it in pieces, and compares the checksum. */
  readonly via: 'exec' | 'file-write'
}

/** Copies files to and from VMs with the guest agent. */
export class GuestFileService extends Service {
  private readonly service = this.pve.service(AgentService)
  private readonly agent = this.pve.repository(AgentRepository)

  /**
   * Writes a file in a VM. An existing file keeps its owner and mode. If the content does not fit into one request, the guest's
   * shell assembles it in a temporary file next to the target, compares the SHA-256, and then copies it.
   * @returns `refused` for more than 16 MiB, before anything is sent
   */
  push(vm: Guest, path: string, content: Uint8Array, waitOptions: WaitOptions): ResultAsync<PushedFile, Failure> {
    if (content.length > LIMITS.agentFileBytes) return errAsync(tooLarge(vm, `the content for ${path}`))

    const sha256 = createHash('sha256').update(content).digest('hex')
    const bytes = content.length
    // Proxmox VE mangles paths with special characters in `file-write` requests, but not in shell commands.
    if (bytes <= PIECE_BYTES && isPlainWord(path)) {
      return this.service
        .on(vm, (now) => this.agent.writeFile(now, path, base64(content)))
        .map(() => ({bytes, sha256, via: 'file-write' as const}))
    }

    return new ResultAsync(this.pushInPieces(vm, path, content, sha256, waitOptions)).map(() => ({
      bytes,
      sha256,
      via: 'exec' as const,
    }))
  }

  /**
   * Reads a file in a VM.
   * @returns `refused` for more than 16 MiB, which is Proxmox VE's limit
   */
  pull(vm: Guest, path: string, waitOptions: WaitOptions): ResultAsync<Uint8Array, Failure> {
    const read = isPlainWord(path)
      ? this.service.on(vm, (now) => this.agent.readFile(now, path))
      : this.shell(vm, 'cat -- "$1"', [path], waitOptions).map(({stdout, stdoutTruncated}) => ({
          bytes: stdout,
          truncated: stdoutTruncated,
        }))
    return read.andThen(({bytes, truncated}) => (truncated ? errAsync(tooLarge(vm, path)) : okAsync(bytes)))
  }

  /** Runs a program with an absolute path as its last argument. Fails with the `fileFailure` for its error. */
  runOnPath(vm: Guest, program: readonly string[], path: string, waitOptions: WaitOptions): ResultAsync<void, Failure> {
    return this.service
      .exec(vm, {command: [...program, path]}, waitOptions)
      .andThen((end) => (end.exitCode === 0 ? okAsync() : errAsync(scriptFailed(vm, [path], end))))
  }

  private async pushInPieces(
    vm: Guest,
    path: string,
    content: Uint8Array,
    sha256: string,
    waitOptions: WaitOptions,
  ): Promise<Result<void, Failure>> {
    const part = `${path}.homelab-${this.clock.now().toString(36)}${this.clock.random().toString(36).slice(2, 8)}`
    const begun = await this.shell(vm, CHECK, [part], waitOptions)
    if (begun.isErr()) return begun.map(() => {})

    for (let at = 0; at < content.length; at += PIECE_BYTES) {
      const piece = new TextEncoder().encode(base64(content.subarray(at, at + PIECE_BYTES)))
      waitOptions.onStep?.({text: `copying to ${guestLabel(vm)}`, fraction: at / content.length})
      const appended = await this.shell(vm, APPEND, [part], waitOptions, piece)
      if (appended.isErr()) {
        const removed = await this.shell(vm, FORGET, [part], {deadline: waitOptions.deadline})
        warnOnFailure(removed, `delete ${part} in ${guestLabel(vm)}`, waitOptions)
        return appended.map(() => {})
      }
    }

    return (await this.shell(vm, FINISH, [part, path, sha256], waitOptions)).andThen(() => ok(undefined))
  }

  /** Runs a script, which must succeed. */
  private shell(
    vm: Guest,
    script: string,
    words: readonly string[],
    waitOptions: WaitOptions,
    input?: Uint8Array,
  ): ResultAsync<CommandEnd, Failure> {
    const command = ['/bin/sh', '-c', script, 'sh', ...words]
    return this.service
      .exec(vm, {command, ...(input !== undefined && {input})}, waitOptions)
      .andThen((end) => (end.exitCode === 0 ? okAsync(end) : errAsync(scriptFailed(vm, words, end))))
  }
}

/** Converts an error message of a shell in a guest into a failure. */
export function fileFailure(guest: Pick<Guest, 'name' | 'type' | 'vmid'>, path: string, said: string): Failure {
  const message = `${path} in ${guestLabel(guest)}: ${said === '' ? 'it cannot be read or written' : said}`
  if (isFileMissing(said)) {
    return failure('not-found', message, {
      hint: 'Check the path. To create missing folders, add --parents to file push',
      details: {reason: 'no-such-file', path},
    })
  }

  if (isFileForbidden(said)) {
    return failure('permission', message, {details: {reason: 'file-not-permitted', path}})
  }

  if (isOutOfSpace(said)) {
    return failure('no-capacity', message, {
      hint: 'Free up disk space in the guest',
      details: {reason: 'guest-full', path},
    })
  }

  return failure('conflict', message, {details: {reason: 'file-not-opened', path}})
}

function scriptFailed(vm: Guest, [path = '']: readonly string[], {exitCode, stderr}: CommandEnd): Failure {
  if (exitCode === 90) {
    return failure(
      'not-supported',
      `${guestLabel(vm)} lacks base64 or sha256sum, which are needed to copy larger files`,
      {
        hint: prose`Copy it over SSH. To print the address for scp: ${homelab`proxmox vm ip ${vm.name ?? vm.vmid}`}`,
        details: {reason: 'no-tools'},
      },
    )
  }

  if (exitCode === 91) {
    return failure('unexpected', `${path} in ${guestLabel(vm)} has a wrong checksum and was removed`, {
      hint: 'Try again',
      details: {reason: 'checksum'},
    })
  }

  return fileFailure(vm, path, (utf8Text(stderr) ?? '').trim().split('\n').at(-1) ?? '')
}

function tooLarge(vm: Guest, what: string): Failure {
  return failure('refused', `${what} is larger than 16 MiB, the limit of the guest agent of ${guestLabel(vm)}`, {
    hint: prose`Copy it over SSH. To print the address for scp: ${homelab`proxmox vm ip ${vm.name ?? vm.vmid}`}`,
    details: {reason: 'file-too-large', maxBytes: LIMITS.agentFileBytes},
  })
}

function base64(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString('base64')
}
