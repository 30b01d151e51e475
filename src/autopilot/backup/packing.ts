import {pipeline} from 'node:stream/promises'
import {err, ok, type Result} from 'neverthrow'
import type {BackupSettings, Compression} from '../settings/settings.js'
import {failure, type Failure} from '../../domain/failure.js'
import {failureOfProgram, type Program, type Programs} from '../programs/program.js'

const COMPRESSORS: Readonly<
  Record<Exclude<Compression, 'none'>, {readonly suffix: string; pack(level?: number): string[]; unpack: string[]}>
> = {
  zstd: {suffix: '.zst', pack: (level = 3) => ['-q', '-T0', `-${level}`, '-c'], unpack: ['-q', '-d', '-c']},
  gzip: {suffix: '.gz', pack: (level = 6) => [`-${Math.min(level, 9)}`, '-c'], unpack: ['-d', '-c']},
  lz4: {suffix: '.lz4', pack: (level = 1) => ['-q', `-${Math.min(level, 12)}`, '-c'], unpack: ['-q', '-d', '-c']},
}

/** Returns the program that compresses archives; undefined if they are stored uncompressed. */
export function packerOf({
  compression,
  compressionLevel,
}: Pick<BackupSettings, 'compression' | 'compressionLevel'>): Program | undefined {
  return compression === 'none'
    ? undefined
    : {command: compression, args: COMPRESSORS[compression].pack(compressionLevel)}
}

/** Chooses the compression for a new archive. A base Debian system has gzip, but not zstd. */
export async function availableCompression(
  {compression, fallbackCompression}: Pick<BackupSettings, 'compression' | 'fallbackCompression'>,
  programs: Programs,
): Promise<Compression> {
  if (compression === 'none' || fallbackCompression === undefined) return compression
  const probed = await programs.run({command: compression, args: ['--version']})
  return probed.isErr() && probed.error.kind === 'not-supported' ? fallbackCompression : compression
}

/** The end of the names of archives. */
export function suffixOf(compression: Compression): string {
  return `.tar${compression === 'none' ? '' : COMPRESSORS[compression].suffix}`
}

/** Passes the contents of an archive on. */
export async function decompress(
  stored: AsyncIterable<Uint8Array>,
  compression: Compression,
  programs: Programs,
  take: (pieces: AsyncIterable<Uint8Array>) => Promise<void>,
): Promise<Result<void, Failure>> {
  if (compression === 'none') {
    const failed = await settled([take(stored)], () => {})
    return failed === undefined ? ok(undefined) : err(failed.failure)
  }

  const program = {command: compression, args: COMPRESSORS[compression].unpack}
  const unpacker = programs.start(program)
  const flowed = await settled([pipeline(stored, unpacker.process.stdin), take(unpacker.process.stdout)], () =>
    unpacker.process.kill(),
  )
  const failed = failureOfProgram(program, await unpacker.ended)
  if (failed?.kind === 'task-failed') return err(failure('check-failed', `the archive is damaged: ${failed.message}`))
  return failed === undefined && flowed === undefined ? ok(undefined) : err(failed ?? flowed!.failure)
}

export async function drained(pieces: AsyncIterable<Uint8Array>): Promise<void> {
  for await (const _ of pieces);
}

/** Waits for all streams. The first failure ends the other ones. */
export async function settled(
  streams: readonly Promise<void>[],
  stop: () => void,
): Promise<{readonly kind: 'disk' | 'pipe'; readonly failure: Failure} | undefined> {
  let first: NodeJS.ErrnoException | undefined
  await Promise.all(
    streams.map((stream) =>
      stream.catch((error: NodeJS.ErrnoException) => {
        first ??= error
        stop()
      }),
    ),
  )
  if (first === undefined) return undefined
  const full = first.code === 'ENOSPC' || first.code === 'EDQUOT'
  return {
    kind: first.syscall === 'write' && first.code !== 'EPIPE' ? 'disk' : 'pipe',
    failure: failure(full ? 'no-capacity' : 'task-failed', full ? 'the backup folder is full' : first.message, {
      ...(full && {hint: 'Free some space, or keep fewer backups'}),
    }),
  }
}
