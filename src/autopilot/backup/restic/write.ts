import fs from 'node:fs'
import path from 'node:path'
import {pipeline} from 'node:stream/promises'
import {err, ok, ResultAsync, type Result} from 'neverthrow'
import * as z from 'zod/mini'
import {defined} from '../../../domain/defined.js'
import {failure, type Failure} from '../../../domain/failure.js'
import {trimmedLines} from '../../../domain/text/lines.js'
import {failureOfProgram, type Program} from '../../programs/program.js'
import {exactly, patternsBelow, TAR_ACCEPTED, TarListing} from '../../programs/tar.js'
import {withInnerParts, type Circumstances} from '../../services/inner-parts.js'
import {filesOf} from '../../services/list.js'
import {checkPaths} from '../../services/paths.js'
import {PartCounter, type PartNames} from '../../settings/parts.js'
import type {BackupPart} from '../../settings/run.js'
import type {ServiceSettings} from '../../settings/settings.js'
import {backupsAmong, hostFiles, pathsOf} from '../host-files.js'
import type {RepositoryCheck} from './check.js'
import {lastLine, type ResticRepository} from './repository.js'
import {archiveOf} from './snapshots.js'

const unreadSchema = z.object({message_type: z.literal('error'), item: z.string()})
export const summarySchema = z.object({snapshot_id: z.string(), total_bytes_processed: z.int()})

/** Exit code of restic if some files could not be read. */
const INCOMPLETE = 3

/** A new snapshot that still has the tag of an unfinished backup. */
interface Stored {
  readonly id: string
  readonly sizeBytes: number
  readonly warnings: readonly string[]
  readonly parts?: readonly BackupPart[]
}

/** Stores the files of services as snapshots. */
export class SnapshotWriter {
  constructor(
    private readonly repository: ResticRepository,
    private readonly checks: RepositoryCheck,
  ) {}

  /** Stores the files of a service. The snapshot does not count as a backup yet. */
  write(
    service: ServiceSettings,
    run: string,
    tags: readonly string[],
    circumstances: Circumstances,
  ): Promise<Result<Stored, Failure>> {
    return areSingle(service)
      ? this.#files(service, tags, circumstances)
      : this.repository.patiently(() => this.#archive(service, run, tags, circumstances))
  }

  /** The folders with backups on this computer, which must not be backed up themselves. */
  #own({backupFolders = []}: Circumstances): readonly string[] {
    return [...(path.isAbsolute(this.repository.address) ? [this.repository.address] : []), ...backupFolders]
  }

  async #files(
    service: ServiceSettings,
    tags: readonly string[],
    circumstances: Circumstances,
  ): Promise<Result<Stored, Failure>> {
    // restic 0.14 does not fail if one of several folders is missing, so they are checked here.
    const before = await pathsOf(service, this.repository.programs)
    if (before.isErr()) return err(before.error)
    const backupFolders = this.#own(circumstances)
    const names = await withInnerParts(service, before.value, this.repository.programs, {
      ...circumstances,
      backupFolders,
    })
    if (names.isErr()) return err(names.error)
    const own = backupsAmong(before.value, backupFolders, service)
    if (own.isErr()) return err(own.error)
    const excludes = [...own.value.map((one) => exactly(one)), ...patternsBelow(before.value, service.exclude)].map(
      (one) => `--exclude=${one}`,
    )
    const store = async (options: readonly string[]): Promise<Result<Stored, Failure>> => {
      const args = ['backup', '--json', ...options, ...tags, ...excludes, '--', ...before.value]
      return (await this.repository.program(args)).asyncAndThen(
        (program) =>
          new ResultAsync(this.repository.patiently(() => this.repository.inTurn(() => this.#backUp(program)))),
      )
    }
    const first = await store([])
    // restic also fails if data of the last backup was damaged, and stores only then files again that have not changed.
    const isRead = first.isOk() || first.error.details?.['isIncomplete'] !== true
    if (!isRead) this.checks.isRepaired = true
    const made = isRead ? first : await store(['--force'])
    const after = await checkPaths(service, before.value, this.repository.programs)
    if (after.isErr()) return err(after.error)
    if (made.isErr()) return made
    const parts = await this.#parts(made.value.id, names.value)
    return parts.map((found) => ({...made.value, parts: found}))
  }

  /** Stores a snapshot. As with tar, files that are deleted during the backup cause no failure. */
  async #backUp(program: Program): Promise<Result<Stored, Failure>> {
    const {ended, process: restic} = this.repository.programs.start(program)
    const [output, messages]: [Buffer[], string[]] = [[], []]
    restic.stdin.end()
    restic.stdout.on('data', (part: Buffer) => void output.push(part))
    restic.stderr.on('data', (text: string) => void messages.push(text))
    const end = await ended
    const gone = end.code === INCOMPLETE ? deletedFiles(messages.join('')) : []
    const failed = gone.length > 0 ? undefined : failureOfProgram(program, end)
    if (failed !== undefined) return err({...failed, details: {isIncomplete: end.code === INCOMPLETE}})
    const summary = lastLine(Buffer.concat(output).toString(), summarySchema)
    if (summary === undefined) return err(failure('unexpected', 'restic backup returned no result'))
    const warnings = gone.length > 0 ? [`files were deleted while they were read: ${gone.slice(0, 3).join(', ')}`] : []
    return ok({id: summary.snapshot_id, sizeBytes: summary.total_bytes_processed, warnings})
  }

  async #archive(
    service: ServiceSettings,
    run: string,
    tags: readonly string[],
    circumstances: Circumstances,
  ): Promise<Result<Stored, Failure>> {
    const own = service.host === undefined ? this.#own(circumstances) : []
    const files = await hostFiles(service, run, this.repository.programs, own, circumstances)
    if (files.isErr()) return err(files.error)
    const {program} = files.value
    const store = await this.repository.program([
      'backup',
      '--json',
      ...tags,
      '--stdin',
      `--stdin-filename=${archiveOf(service)}`,
    ])
    if (store.isErr()) return err(store.error)
    const printed: Buffer[] = []
    const {parts} = files.value
    const counter = parts && new PartCounter(parts)
    const listing = new TarListing(({path: name, sizeBytes = 0, type}) => {
      if (type !== 'directory') counter?.add(name, sizeBytes)
    })
    const {failed, stored} = await this.repository.inTurn(async () => {
      const [tar, restic] = [this.repository.programs.start(program), this.repository.programs.start(store.value)]
      tar.process.stdin.end()
      restic.process.stdout.on('data', (part: Buffer) => void printed.push(part))
      await pipeline(listing.through(tar.process.stdout), restic.process.stdin).catch(() => tar.process.kill())
      const problem = failureOfProgram(store.value, await restic.ended)
      const packed = failureOfProgram(program, await tar.ended, TAR_ACCEPTED)
      // A file that cannot be read as an archive now could not be restored either.
      const whole = await listing.end().then(
        () => undefined,
        (error: Error) => failure('check-failed', `the archive of ${service.name} is incomplete: ${error.message}`),
      )
      return {stored: problem, failed: packed ?? problem ?? whole}
    })
    await files.value.cleanUp()
    const summary = stored === undefined ? lastLine(Buffer.concat(printed).toString(), summarySchema) : undefined
    if (failed !== undefined || summary === undefined) {
      // restic does not know that the program before it failed, so the incomplete snapshot is deleted.
      if (summary !== undefined) await this.repository.run(['forget', summary.snapshot_id])
      return err(failed ?? failure('task-failed', 'restic did not report a new backup'))
    }

    const {warnings} = files.value
    return ok({
      ...{id: summary.snapshot_id, sizeBytes: listing.bytes, warnings},
      ...defined({parts: counter?.parts}),
    })
  }

  /** Returns the contents of a snapshot by folder. They are checked because restic also succeeds if a disk disappears during the backup. */
  async #parts(id: string, names: PartNames): Promise<Result<readonly BackupPart[], Failure>> {
    const counter = new PartCounter(names)
    const listed = await this.repository.entries(id, ({path: name, size = 0, type}) => {
      if (type !== 'dir') counter.add(name, size)
    })
    return listed.map(() => counter.parts)
  }
}

/** True if restic reads the files itself, instead of a tar archive of them. */
export function areSingle(service: ServiceSettings): boolean {
  const {host, paths, sqlite} = service
  return host === undefined && sqlite === undefined && (paths.length > 0 || filesOf(service).areSingle === true)
}

/** Returns the files that restic could not read, if all of them were deleted in the meantime and there was no other problem. */
function deletedFiles(messages: string): string[] {
  const lines = trimmedLines(messages).filter((line) => !line.includes('at least one source file could not be read'))
  const files = lines.map((line) => lastLine(line, unreadSchema)?.item)
  return files.every((file) => file !== undefined && isGone(file)) ? [...new Set(files as string[])] : []
}

function isGone(file: string): boolean {
  try {
    // File names that are not valid UTF-8 cannot be looked up.
    return !file.includes('\uFFFD') && fs.lstatSync(file, {throwIfNoEntry: false}) === undefined
  } catch {
    return false
  }
}
