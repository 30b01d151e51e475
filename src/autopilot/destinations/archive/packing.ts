import type {Autopilot} from '../../core/autopilot.js'
import {failureOfProgram, type Program, type Programs} from '../../core/programs/program.js'
import type {Chunks} from '../../core/programs/streams.js'
import type {BackupSettings, Compression} from '../../core/settings/settings.js'
import {StreamFailure} from './folder.js'
import {Damaged} from './sealed-file.js'

const COMPRESSORS: Readonly<
  Record<Exclude<Compression, 'none'>, {readonly suffix: string; pack(level?: number): string[]; unpack: string[]}>
> = {
  zstd: {suffix: '.zst', pack: (level = 3) => ['-q', '-T0', `-${level}`, '-c'], unpack: ['-q', '-d']},
  gzip: {suffix: '.gz', pack: (level = 6) => [`-${Math.min(level, 9)}`, '-c'], unpack: ['-d']},
  lz4: {suffix: '.lz4', pack: (level = 1) => ['-q', `-${Math.min(level, 12)}`, '-c'], unpack: ['-q', '-d']},
}

/** Returns the program that compresses archives, or undefined if they are stored uncompressed. */
export function compressorOf({
  compression,
  compressionLevel,
}: Pick<BackupSettings, 'compression' | 'compressionLevel'>): Program | undefined {
  return compression === 'none'
    ? undefined
    : {command: compression, args: COMPRESSORS[compression].pack(compressionLevel)}
}

/** Looks for each compressor only once in a run. */
export class Compressors {
  readonly #isMissing = new Map<Compression, Promise<boolean>>()

  constructor(private readonly autopilot: Autopilot) {}

  /**
   * Chooses the compression for a new archive. Falls back to another compressor if the preferred one is not installed: a
   * base Debian system has gzip, but not zstd.
   */
  async choose({
    compression,
    fallbackCompression,
  }: Pick<BackupSettings, 'compression' | 'fallbackCompression'>): Promise<Compression> {
    if (compression === 'none' || fallbackCompression === undefined) return compression

    const isMissing = this.#isMissing.get(compression) ?? this.#probe(compression)
    this.#isMissing.set(compression, isMissing)
    return (await isMissing) ? fallbackCompression : compression
  }

  async #probe(command: string): Promise<boolean> {
    const probed = await this.autopilot.programs.run({command, args: ['--version']})
    return probed.isErr() && probed.error.kind === 'not-supported'
  }
}

/** Returns the file extension of a compression, such as `.zst`. */
export function suffixOf(compression: Compression): string {
  return compression === 'none' ? '' : COMPRESSORS[compression].suffix
}

/**
 * Compresses a byte stream.
 * @throws the errors of `input`, and `StreamFailure` if the compressor fails
 */
export function compressed(input: Chunks, packer: Program | undefined, programs: Programs): Chunks {
  return packer === undefined ? input : pipeThrough(input, packer, programs, false)
}

/**
 * Decompresses a byte stream.
 * @throws the errors of `input`, `Damaged` if the decompressor rejects the data, and `StreamFailure` if it is missing
 * or killed
 */
export function decompressed(input: Chunks, compression: Compression, programs: Programs): Chunks {
  if (compression === 'none') return input
  return pipeThrough(input, {command: compression, args: [...COMPRESSORS[compression].unpack, '-c']}, programs, true)
}

/**
 * Checks that a compressed stream can be decompressed. Faster than `decompressed`, because the output is discarded
 * instead of being passed back to this process.
 */
export function testedByDecompressor(input: Chunks, compression: Compression, programs: Programs): Chunks {
  if (compression === 'none') return input
  return pipeThrough(input, {command: compression, args: [...COMPRESSORS[compression].unpack, '-t']}, programs, true)
}

/**
 * Pipes a byte stream through a program.
 * @param validates if true, a non-zero exit code means that the input is damaged
 */
async function* pipeThrough(input: Chunks, program: Program, programs: Programs, validates: boolean): Chunks {
  const {ended, process: child, stop} = await programs.start(program)
  let inputError: Error | undefined
  async function feed(): Promise<void> {
    for await (const chunk of input) {
      // Wait for each write to finish, because the input stream might reuse its buffer for the next chunk.
      const error = await new Promise((done) => child.stdin.write(chunk, done))
      // A write fails only if the program has exited. Ignore the error, because the exit status is more informative.
      if (error) return
    }
  }

  // If reading the input fails, still close the program's stdin so that it exits. The read error is thrown afterwards.
  void feed()
    .catch((error: Error) => (inputError = error))
    .then(() => child.stdin.end())
  let isDrained = false
  let outputError: Error | undefined
  try {
    for await (const chunk of child.stdout) yield chunk as Buffer

    isDrained = true
  } catch (error) {
    // If Bun cannot start a program, reading its stdout fails with an unhelpful error. Keep that error for later,
    // because the exit status has the real cause.
    outputError = error as Error
  } finally {
    if (!isDrained) stop()
  }

  const end = await ended
  if (inputError !== undefined) throw inputError

  const failed = failureOfProgram(program, end)
  if (failed === undefined && outputError !== undefined) throw outputError
  if (failed === undefined) return

  const hasRejectedInput = end.code !== undefined && end.killedBy === undefined
  if (validates && isDrained && hasRejectedInput) throw new Damaged(`the archive is damaged: ${failed.message}`)

  throw new StreamFailure(failed)
}
