import {posix} from 'node:path'
import {Args, Flags} from '@oclif/core'
import {ok, type Result} from 'neverthrow'
import {fail, type Failure} from '../../domain/failure.js'
import {guestOnNode, type Guest} from '../../domain/guest.js'
import {GuestService} from '../../services/lookup/guests.js'
import {BaseCommand} from '../base-command.js'
import {durationFlag} from '../flags.js'
import type {FlagValues} from '../list-command.js'
import {parseLocalPath} from '../parser-input.js'
import {localSink, localSource, type LocalSink, type LocalSource} from '../process/local-file.js'

export const fileFlags = {
  timeout: durationFlag({
    description: 'Maximum time to wait for the operation to finish. On timeout, the exit code is 124. Default: 30m.',
  }),
}

export type FileFlags = FlagValues<typeof fileFlags>

/** Result of copying a file, without the guest. */
export interface CopiedFile {
  readonly bytes: number
  readonly sha256?: string
  readonly via: string
}

const name = Args.string({description: 'Name or VMID of the guest.', required: true})

/** Copies one file into a guest. */
export abstract class GuestFilePushCommand extends BaseCommand {
  static override args = {
    name,
    local: Args.string({
      parse: parseLocalPath,
      description: 'Path of the local file, or - to read from stdin.',
      required: true,
    }),
    remote: Args.string({
      description: 'Absolute destination path in the guest (a trailing / means a directory).',
      required: true,
    }),
  }

  static override flags = {
    parents: Flags.boolean({char: 'p', description: 'Create missing parent folders in the guest.'}),
  }

  /** Runs a program in the guest, with a path as its last argument. Ends the command if the program fails. */
  protected abstract runOnPath(guest: Guest, program: readonly string[], path: string, flags: FileFlags): Promise<void>

  protected abstract push(guest: Guest, path: string, source: LocalSource, flags: FileFlags): Promise<CopiedFile>

  override async run() {
    const {args, flags} = await this.parse()
    const local = String(args.local)
    const source = await this.unwrap(localSource(this.runtime, local))
    const path = this.pathIn(String(args.remote), source.name)
    const isWindows = !path.startsWith('/')
    if (flags.parents === true && isWindows) {
      this.fail('usage', '--parents does not support Windows paths', {hint: 'Create the folder in the guest first'})
    }

    const guests = await this.use(GuestService)
    const guest = await this.unwrap(guests.find(this.guestType, String(args.name)))
    if (flags.parents === true) await this.runOnPath(guest, ['mkdir', '-p'], posix.dirname(path), flags as FileFlags)

    const copied = await this.push(guest, path, source, flags as FileFlags)
    if (source.isExecutable === true && !isWindows) {
      await this.runOnPath(guest, ['chmod', '+x'], path, flags as FileFlags)
    }

    return this.present(
      {...guestOnNode(guest), local, remote: path, ...copied},
      {text: `${copied.bytes} bytes copied to ${path} in ${guest.name ?? guest.vmid}`},
    )
  }

  private pathIn(remote: string, sourceName: string | undefined): string {
    this.unwrap(absolutePath(remote))
    if (!/[/\\]$/.test(remote)) return remote
    if (sourceName !== undefined) return `${remote}${sourceName}`

    this.fail('usage', `"${remote}" is a folder, and stdin has no name`, {hint: 'Use the path of a file'})
  }
}

/** Copies one file out of a guest. */
export abstract class GuestFilePullCommand extends BaseCommand {
  static override args = {
    name,
    remote: Args.string({description: 'Absolute path of the file in the guest.', required: true}),
    local: Args.string({
      parse: parseLocalPath,
      description: 'Local destination file or directory, or - to write to stdout.',
      required: true,
    }),
  }

  protected abstract pull(guest: Guest, path: string, sink: LocalSink, flags: FileFlags): Promise<CopiedFile>

  override async run() {
    const {args, flags} = await this.parse()
    const [remote, local] = [String(args.remote), String(args.local)]
    this.unwrap(absolutePath(remote))
    if (local === '-' && this.format !== 'table') {
      this.fail('usage', 'cannot print the file and JSON to stdout', {
        hint: 'leave out --json, or give a file instead of -',
      })
    }

    const guests = await this.use(GuestService)
    const guest = await this.unwrap(guests.find(this.guestType, String(args.name)))
    const base = remote.split(/[/\\]/).at(-1) ?? ''
    const {sink, path} = await this.unwrap(localSink(this.runtime, local, base))
    this.onClose(() => sink.discard())
    const copied = await this.pull(guest, remote, sink, flags as FileFlags)
    await this.unwrap(sink.commit())
    const text = local === '-' ? '' : `${copied.bytes} bytes copied to ${path}`
    return this.present({...guestOnNode(guest), remote, local: path, ...copied}, {text})
  }
}

/** Relative paths are refused, because they would start in the agent's working folder. */
function absolutePath(path: string): Result<string, Failure> {
  return /^(?:\/|[A-Za-z]:[/\\])/.test(path)
    ? ok(path)
    : fail('usage', `"${path}" is not an absolute path`, {hint: 'use e.g. /etc/hosts'})
}
