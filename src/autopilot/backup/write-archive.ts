import fs from 'node:fs'
import path from 'node:path'
import {pipeline} from 'node:stream/promises'
import {createGzip} from 'node:zlib'
import {err, ok, type Result} from 'neverthrow'
import {defined} from '../../domain/defined.js'
import {failure, type Failure} from '../../domain/failure.js'
import {PartCounter} from '../settings/parts.js'
import type {BackupSettings} from '../settings/settings.js'
import {failureOfProgram, type Programs} from '../programs/program.js'
import {TAR_ACCEPTED, TarListing} from '../programs/tar.js'
import type {HostFiles} from './host-files.js'
import type {Manifest} from './manifest.js'
import {availableCompression, packerOf, settled, suffixOf} from './packing.js'
import {Sealer} from './sealed-file.js'

/** The end of the names of files that are still being written. */
export const UNFINISHED = '.part'

export type ArchiveSettings = Pick<BackupSettings, 'compression' | 'compressionLevel' | 'fallbackCompression'>

type Archived = Pick<
  Manifest,
  'archive' | 'compression' | 'files' | 'parts' | 'seal' | 'sha256' | 'sizeBytes' | 'storedBytes'
> & {
  readonly warnings: string[]
}

/** Packs files into an archive, and writes the list of its files. */
export async function writeArchive(
  {folder, name, parts, program, warnings}: HostFiles & {readonly folder: string; readonly name: string},
  settings: ArchiveSettings,
  programs: Programs,
): Promise<Result<Archived, Failure>> {
  const compression = await availableCompression(settings, programs)
  const archive = `${name}${suffixOf(compression)}`
  const create = {flags: 'wx', mode: 0o600}
  const list = createGzip()
  const listed = pipeline(list, fs.createWriteStream(path.join(folder, `${name}.files.gz${UNFINISHED}`), create))
  listed.catch(() => {})
  const counter = parts && new PartCounter(parts)
  const listing = new TarListing((file) => {
    list.write(`${JSON.stringify(file)}\n`)
    if (file.type !== 'directory') counter?.add(file.path, file.sizeBytes ?? 0)
  })
  const tar = programs.start(program)
  tar.process.stdin.end()
  const sealer = new Sealer()
  const counted = async function* (pieces: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
    for await (const piece of pieces) {
      sealer.add(piece)
      yield piece
    }
  }
  const file = fs.createWriteStream(path.join(folder, `${archive}${UNFINISHED}`), {...create, flush: true})
  const files = listing.through(tar.process.stdout)
  const compress = packerOf({...settings, compression})
  const packer = compress && programs.start(compress)
  const flowed = await settled(
    packer === undefined
      ? [pipeline(counted(files), file)]
      : [pipeline(files, packer.process.stdin), pipeline(counted(packer.process.stdout), file)],
    () => {
      tar.process.kill()
      packer?.process.kill()
    },
  )
  const [tarEnded, packerEnded] = [await tar.ended, await packer?.ended]
  const tarFailed = failureOfProgram(program, tarEnded, TAR_ACCEPTED)
  const packerFailed = compress && packerEnded && failureOfProgram(compress, packerEnded)
  // When one program ends, the others fail as well, so the probable cause is looked for first.
  const failed = [
    packerEnded?.notFound === true ? packerFailed : undefined,
    flowed?.kind === 'disk' ? flowed.failure : undefined,
    tarEnded.code === undefined ? undefined : tarFailed,
    packerFailed,
    tarFailed,
    flowed?.failure,
  ].find((one) => one !== undefined)
  const complete = failed === undefined ? await listing.end().catch((error: Error) => error) : undefined
  list.end()
  await listed.catch(() => {})
  if (failed !== undefined) return err(failed)
  if (complete instanceof Error) return err(failure('check-failed', `the archive is incomplete: ${complete.message}`))
  const sealed = sealer.end()
  return ok({
    archive,
    compression,
    ...sealed,
    storedBytes: sealed.seal.bytes,
    sizeBytes: listing.bytes,
    files: listing.files,
    ...defined({parts: counter?.parts}),
    warnings: [...warnings, ...(tarEnded.code === 0 ? [] : [`files changed while they were read: ${tarEnded.stderr}`])],
  })
}
