import fs from 'node:fs'
import type {Writable} from 'node:stream'
import {err, ok, safeTry, type Result} from 'neverthrow'
import * as z from 'zod/mini'
import {defined} from '../../../domain/defined.js'
import {fail, type Failure} from '../../../domain/failure.js'
import {trimmedLines} from '../../../domain/text/lines.js'
import type {Async, FileTree, Stream} from '../../catalog/payload.js'
import type {FileEntry, Label} from '../../catalog/records.js'
import {exactly, patternsBelow, TarListing} from '../../programs/tar.js'
import {entryOf, listNodes, type Node} from './file-list.js'
import {parseJson} from './messages.js'
import type {Repository} from './repository.js'
import type {Outcome, RunOptions} from './restic.js'
import {FILES, idSchema, streamFile, unfinishedTags, type Contents, type SnapshotRecord} from './snapshots.js'

const summarySchema = z.object({snapshot_id: idSchema, total_bytes_processed: z.int()})
const unreadSchema = z.object({message_type: z.literal('error'), item: z.string()})
/** The exit code of `restic backup` if some files could not be read. */
const INCOMPLETE = 3

export interface Writing {
  readonly repository: Repository
  readonly service: string
  readonly label: Label
  /** Options for every command that uploads data. */
  readonly transferOptions: readonly string[]
  /** Collects the IDs of the snapshots that were created, so that they can be removed after a failure. */
  readonly uncommitted: Set<string>
}

/** A snapshot that is not signed yet. */
export interface Draft {
  readonly record: SnapshotRecord
  readonly contents: Contents
  readonly sizeBytes: number
  readonly warnings: readonly string[]
  readonly entries?: readonly FileEntry[]
}

interface BackupOutcome extends Outcome {
  readonly summary: z.infer<typeof summarySchema> | undefined
}

/**
 * Lets restic read files itself. As with tar, files that are deleted during the backup only cause a warning.
 * @param parent ID of a snapshot with a valid signature. restic copies unchanged files from its parent without reading them, and
 * would otherwise choose the newest snapshot, which anyone with the password can plant.
 */
export function writeTree(writing: Writing, tree: FileTree, parent: string | undefined): Async<Draft> {
  return safeTry(async function* () {
    const {folder} = writing.repository
    const excludedPaths = folder === undefined ? tree.excludedPaths : [folder.path, ...tree.excludedPaths]
    const patterns = [...excludedPaths.map((file) => exactly(file)), ...patternsBelow(tree.paths, tree.exclude)]
    const selection = [...patterns.map((pattern) => `--exclude=${pattern}`), '--', ...tree.paths]

    yield* requirePaths(tree)
    let outcome = yield* backUp(writing, [parent === undefined ? '--force' : `--parent=${parent}`, ...selection])
    // restic also reports an incomplete backup if the parent has lost data.
    if (parent !== undefined && outcome.code === INCOMPLETE && deletedFiles(outcome).length === 0)
      outcome = yield* backUp(writing, ['--force', ...selection])
    yield* requirePaths(tree)
    const deleted = deletedFiles(outcome)
    if (outcome.failure !== undefined && deleted.length === 0) return err(outcome.failure)

    const entries: FileEntry[] = []
    const record = yield* loadSnapshot(writing, outcome, (node) => {
      const entry = entryOf(node, tree.paths)
      if (entry !== undefined) entries.push(entry)
    })
    return ok({
      record,
      contents: {format: FILES},
      sizeBytes: outcome.summary?.total_bytes_processed ?? 0,
      warnings:
        deleted.length > 0 ? [`files were deleted while they were read: ${deleted.slice(0, 3).join(', ')}`] : [],
      entries,
    })
  })
}

/** Stores a stream as a single file. Fails with `check-failed` if a tar archive is truncated. */
export function writeStream(writing: Writing, stream: Stream): Async<Draft> {
  return safeTry(async function* () {
    let transfer: Transfer | undefined
    const feed = async (stdin: Writable): Promise<void> => {
      transfer = await send(stream, stdin)
    }

    const outcome = yield* backUp(writing, ['--force', '--stdin', `--stdin-filename=${streamFile(writing.service)}`], {
      feed,
    })
    if (transfer === undefined) return fail('unexpected', 'restic backup did not start')
    // If restic ended early, its message says more than the broken pipe. Otherwise the source's failure is the cause.
    if (transfer.isCutOff && outcome.failure !== undefined) return err(outcome.failure)
    const warnings = yield* transfer.result
    if (outcome.failure !== undefined) return err(outcome.failure)
    if (transfer.defect !== undefined)
      return fail('check-failed', `the archive of ${writing.service} is incomplete: ${transfer.defect}`)

    const {entries} = transfer
    const fileBytes = entries?.reduce((sum, {sizeBytes = 0}) => sum + sizeBytes, 0)
    return ok({
      record: yield* loadSnapshot(writing, outcome, () => {}),
      contents: {format: stream.format, ...defined({isOpaque: stream.isOpaque})},
      sizeBytes: fileBytes ?? outcome.summary?.total_bytes_processed ?? 0,
      warnings,
      ...defined({entries}),
    })
  })
}

interface Transfer {
  readonly result: Result<readonly string[], Failure>
  /** True if restic stopped reading. */
  readonly isCutOff: boolean
  readonly entries: readonly FileEntry[] | undefined
  /** Why the stream is not a complete tar archive. */
  readonly defect: string | undefined
}

async function send(stream: Stream, stdin: Writable): Promise<Transfer> {
  const entries: FileEntry[] = []
  const hasFiles = stream.format === 'tar' && stream.isOpaque === undefined
  const listing = hasFiles ? new TarListing((entry) => void entries.push(entry)) : undefined
  let isCutOff = false
  const result = await stream.read(async (bytes) => {
    for await (const chunk of listing?.through(bytes) ?? bytes) {
      const error = await new Promise<Error | null | undefined>((done) => stdin.write(chunk, done))
      isCutOff = error instanceof Error
      if (error) throw error
    }
  })
  const defect = await listing?.end().then(
    () => undefined,
    (error: Error) => error.message,
  )
  return {result, isCutOff, entries: hasFiles ? entries : undefined, defect}
}

function backUp(writing: Writing, args: readonly string[], options: RunOptions = {}): Async<BackupOutcome> {
  const {label, repository, service, transferOptions, uncommitted} = writing
  let summary: BackupOutcome['summary']
  const onLine = (line: string): void => {
    summary = parseJson(line, summarySchema) ?? summary
  }

  const command = [
    'backup',
    '--json',
    ...transferOptions,
    `--time=${new Date(label.time).toISOString().replace('T', ' ').replace('Z', '')}`,
    ...(label.computer === undefined ? [] : [`--host=${label.computer}`]),
    ...unfinishedTags(service, label).flatMap((tag) => ['--tag', tag]),
    ...args,
  ]
  return repository.restic.attempt(command, {...options, onLine}).map((outcome) => {
    if (summary !== undefined) uncommitted.add(summary.snapshot_id)
    return {...outcome, summary}
  })
}

/**
 * Loads the new snapshot. restic 0.14 reports only 8 digits of its ID, so this runs at once: given time, someone with the password
 * could replace the snapshot with another one whose ID starts with the same digits. All later steps use the full ID.
 */
function loadSnapshot(
  {repository, uncommitted}: Writing,
  {summary}: BackupOutcome,
  onNode: (node: Node) => void,
): Async<SnapshotRecord> {
  return safeTry(async function* () {
    if (summary === undefined) return fail('unexpected', 'restic backup returned no result')
    const record = yield* listNodes(repository.restic, summary.snapshot_id, onNode)
    if (record === undefined) return fail('task-failed', `the new snapshot ${summary.snapshot_id} has disappeared`)
    uncommitted.delete(summary.snapshot_id)
    uncommitted.add(record.id)
    return ok(record)
  })
}

/** restic 0.14 succeeds even if one of several paths is missing, or disappears during the backup. */
function requirePaths({paths}: FileTree): Result<void, Failure> {
  const missing = paths.find((file) => isGone(file))
  return missing === undefined ? ok() : fail('not-found', `${missing} does not exist`)
}

/** Returns the files that restic could not read, if all of them have been deleted and nothing else went wrong. */
function deletedFiles({code, stderr}: Outcome): string[] {
  if (code !== INCOMPLETE) return []
  const lines = trimmedLines(stderr).filter((line) => !line.includes('at least one source file could not be read'))
  const files = lines.flatMap((line) => parseJson(line, unreadSchema)?.item ?? [])
  return files.length === lines.length && files.every((file) => isGone(file)) ? [...new Set(files)] : []
}

function isGone(file: string): boolean {
  try {
    // Names that are not UTF-8 cannot be looked up.
    return !file.includes('\uFFFD') && fs.lstatSync(file, {throwIfNoEntry: false}) === undefined
  } catch {
    return false
  }
}
