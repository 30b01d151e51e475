import type {Writable} from 'node:stream'
import {err, ok, safeTry, type Result, type ResultAsync} from 'neverthrow'
import * as z from 'zod/mini'
import {defined} from '../../../domain/defined.js'
import {fail, type Failure} from '../../../domain/failure.js'
import type {Remedies} from '../../core/drivers/destination.js'
import {METADATA_FOLDER} from '../../core/drivers/metadata.js'
import {PackedEntries} from '../../core/drivers/packed-entries.js'
import type {FileTree, Stream} from '../../core/drivers/payload.js'
import {parseJson} from '../../core/programs/restic-messages.js'
import {TarListing} from '../../core/programs/tar.js'
import type {Label} from '../../core/state/catalog-records.js'
import {INCOMPLETE, realPathOf, requirePaths, selectionOf, skippedFiles} from './direct-selection.js'
import {
  changedDirectory,
  entryOf,
  listNodes,
  unchangedSubtrees,
  type Entries,
  type FileListCache,
  type Node,
} from './file-list.js'
import type {Repository} from './repository.js'
import type {ResticExit, RunOptions} from './restic.js'
import {FILES, idSchema, streamFile, unfinishedTags, type Contents, type SnapshotRecord} from './snapshots.js'

const summarySchema = z.object({
  snapshot_id: idSchema,
  total_bytes_processed: z.int(),
  total_files_processed: z.int(),
  data_added: z.optional(z.int()),
  files_new: z.int(),
  files_changed: z.int(),
  dirs_new: z.int(),
  dirs_changed: z.int(),
})
/**
 * The prefix of restic's output lines about unchanged files. These lines are skipped, because parsing them would cost
 * as much as the backup itself.
 */
const UNCHANGED = '{"message_type":"verbose_status","action":"unchanged"'
/**
 * With more changed directories than this, list the whole snapshot instead. `restic ls` slows down with many directory
 * arguments, because it compares every entry with each of them.
 */
const MAX_LISTED_DIRECTORIES = 100
/**
 * restic normally runs with a low `GOGC` to save memory. Backing up many small files that way takes a third more CPU,
 * so these options restore Go's default.
 */
export const TREE_WALK_OPTIONS: RunOptions = {variables: {GOGC: '100'}}

export interface WriteContext {
  readonly repository: Repository
  readonly service: string
  readonly label: Label
  readonly fileLists: FileListCache
  /** Command-line options for every restic command that uploads data. */
  readonly transferOptions: readonly string[]
  /** Collects the IDs of new restic snapshots, so that they can be removed if the backup fails. */
  readonly uncommitted: Set<string>
  /**
   * Set if the repository does not allow changing a snapshot's tags later. The snapshot is then created with these
   * tags, instead of with temporary ones.
   */
  readonly finalTags?: readonly string[]
}

/** A snapshot that is not signed yet. */
export interface Draft {
  readonly record: SnapshotRecord
  readonly contents: Contents
  readonly sizeBytes: number
  readonly addedBytes?: number | undefined
  readonly warnings: readonly string[]
  readonly remedies?: Remedies | undefined
  /** Iterates over the files of the snapshot. Throws filesystem errors if the list is on disk. */
  readonly listEntries?: () => Entries
  readonly isSameAsParent?: boolean
  /**
   * False if restic has reported that no file was modified since the parent snapshot. Files may still have been
   * deleted.
   */
  readonly hasModifiedFiles?: boolean
}

interface BackupOutcome extends ResticExit {
  readonly summary: z.infer<typeof summarySchema> | undefined
  /** The directories that contain new or modified files, including all their parent directories. */
  readonly changedDirectories: ReadonlySet<string>
}

/**
 * Backs up local files by letting restic read them directly. Fails with `not-found` if a configured path is missing, or
 * like `Restic.run`.
 * @param parent ID of the snapshot from which restic takes the data of unchanged files. It must have a valid signature,
 * or forged data could end up in the new backup.
 */
export function writeTree(
  writing: WriteContext,
  tree: FileTree,
  parent: string | undefined,
): ResultAsync<Draft, Failure> {
  return safeTry(async function* () {
    const {onUnreadable, stagingFolder} = tree
    const selection = selectionOf(tree, writing.repository)
    const roots = stagingFolder === undefined ? tree.paths : [...tree.paths, METADATA_FOLDER]
    const options = readingOptions(tree, writing.repository)

    yield* requirePaths(tree)
    const base = parent === undefined ? ['--force'] : [`--parent=${parent}`, '--verbose=2']
    const startedAt = Date.now()
    let outcome = yield* backUp(writing, [...base, ...selection], options)
    // The exit code "incomplete" can mean that files were deleted or are unreadable, or that restic's parent snapshot is
    // damaged. If the files do not explain it, assume damage and retry as a full backup.
    const isExplained = skippedFiles(outcome, startedAt)
      .map((skipped) => ![...skipped.values()].includes(undefined))
      .unwrapOr(false)
    const isParentDamaged = parent !== undefined && outcome.code === INCOMPLETE && !isExplained
    const isIncremental = parent !== undefined && !isParentDamaged
    if (isParentDamaged) outcome = yield* backUp(writing, ['--force', ...selection], options)

    yield* requirePaths(tree)
    for (const [file, reason = 'read error'] of yield* skippedFiles(outcome, startedAt)) {
      if (onUnreadable === undefined) return fail('task-failed', `cannot read ${file} (${reason})`)

      onUnreadable(file, reason)
    }

    const {changedDirectories, summary} = outcome
    const {entries, parentLength, record} = yield* listSnapshot(
      writing,
      outcome,
      roots,
      isIncremental ? parent : undefined,
    )
    const hasModifiedFiles = !isIncremental || summary?.files_changed !== 0
    const hasSamePaths =
      summary?.files_new === 0 &&
      parentLength === entries.length &&
      !roots.some((root) => root === '/' || changedDirectories.has(root))
    return ok({
      record,
      contents: {format: FILES},
      sizeBytes: summary?.total_bytes_processed ?? 0,
      addedBytes: summary?.data_added,
      warnings: [],
      listEntries: () => [entries],
      isSameAsParent: hasSamePaths && !hasModifiedFiles,
      hasModifiedFiles,
    })
  })
}

function readingOptions({stagingFolder, view}: FileTree, {folder}: Repository): RunOptions {
  const options = {...TREE_WALK_OPTIONS, ...defined({cwd: stagingFolder})}
  if (view === undefined) return options

  // A link on the way to the repository may be among those that the view forbids.
  const repository = defined({RESTIC_REPOSITORY: folder && realPathOf(folder.path)})
  return {...options, view, variables: {...options.variables, ...repository}}
}

/**
 * Stores a stream in a new restic snapshot, as a single file. Fails with `check-failed` if the stream is a truncated
 * tar archive.
 */
export function writeStream(writing: WriteContext, stream: Stream): ResultAsync<Draft, Failure> {
  return safeTry(async function* () {
    let transfer: Transfer | undefined
    const feed = async (stdin: Writable): Promise<boolean> => {
      transfer = await send(stream, stdin)
      return transfer.result.isOk() && !transfer.isCutOff && transfer.defect === undefined
    }

    const outcome = yield* backUp(writing, ['--force', '--stdin', `--stdin-filename=${streamFile(writing.service)}`], {
      feed,
    })
    if (transfer === undefined) return fail('unexpected', 'restic backup did not start')
    // If restic exited early, report its error instead of the resulting broken pipe. In all other cases, an error from
    // reading the source data takes precedence.
    if (transfer.isCutOff && outcome.failure !== undefined) return err(outcome.failure)

    const warnings = yield* transfer.result
    if (transfer.defect !== undefined) {
      return fail('check-failed', `the archive of ${writing.service} is incomplete: ${transfer.defect}`)
    }

    if (outcome.failure !== undefined) return err(outcome.failure)

    const {entries} = transfer
    return ok({
      record: yield* loadSnapshot(writing, outcome),
      contents: {format: stream.format, ...defined({isOpaque: stream.isOpaque})},
      sizeBytes: entries?.bytes ?? outcome.summary?.total_bytes_processed ?? 0,
      addedBytes: outcome.summary?.data_added,
      warnings,
      ...(entries !== undefined && {listEntries: () => [entries]}),
    })
  })
}

interface Transfer {
  readonly result: Result<readonly string[], Failure>
  /** True if restic closed its input before the whole stream was sent. */
  readonly isCutOff: boolean
  readonly entries: PackedEntries | undefined
  /** Why the stream is not a complete tar archive. */
  readonly defect: string | undefined
}

async function send(stream: Stream, stdin: Writable): Promise<Transfer> {
  const entries = new PackedEntries()
  const hasFiles = stream.format === 'tar' && stream.isOpaque === undefined
  const listing = hasFiles ? new TarListing((entry) => entries.push(entry)) : undefined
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

/**
 * Runs `restic backup`. The snapshot is tagged as unfinished, unless `finalTags` is set. Fails like `Restic.attempt`.
 */
export function backUp(
  writing: WriteContext,
  args: readonly string[],
  options: RunOptions = {},
): ResultAsync<BackupOutcome, Failure> {
  const {label, repository, service, transferOptions, uncommitted} = writing
  let summary: BackupOutcome['summary']
  const changedDirectories = new Set<string>()
  const onLine = (line: string): void => {
    if (line.startsWith(UNCHANGED)) return

    const directory = changedDirectory(line)
    if (directory !== undefined) changedDirectories.add(directory)
    else if (line.includes('"snapshot_id"')) summary = parseJson(line, summarySchema) ?? summary
  }

  const command = [
    'backup',
    '--json',
    ...transferOptions,
    `--time=${new Date(label.time).toISOString().replace('T', ' ').replace('Z', '')}`,
    ...(label.computer === undefined ? [] : [`--host=${label.computer}`]),
    ...(writing.finalTags ?? unfinishedTags(service, label)).flatMap((tag) => ['--tag', tag]),
    ...args,
  ]
  return repository.restic.attempt(command, {...options, onLine}).map((outcome) => {
    if (summary !== undefined) uncommitted.add(summary.snapshot_id)
    return {...outcome, changedDirectories, summary}
  })
}

/**
 * True if only a few directories have changed, and the output of `restic backup` lists them all. Reading just those is
 * faster than listing the whole snapshot.
 */
function hasFewChanges({changedDirectories, summary}: BackupOutcome): boolean {
  const {size} = changedDirectories
  if (summary === undefined || size !== summary.dirs_new + summary.dirs_changed || size > MAX_LISTED_DIRECTORIES) {
    return false
  }

  // Directory names that are not valid UTF-8 cannot be passed to restic as arguments, so they require a full listing of
  // the snapshot.
  return [...changedDirectories].every((directory) => directory !== '' && !directory.includes('\uFFFD'))
}

/**
 * Lists the files of a new snapshot. If the parent snapshot's list is cached, restic only has to list the changed
 * directories. A full listing would take about as long as the incremental backup itself.
 */
function listSnapshot(
  writing: WriteContext,
  outcome: BackupOutcome,
  roots: readonly string[],
  parent?: string,
): ResultAsync<
  {
    readonly record: SnapshotRecord
    readonly entries: PackedEntries
    readonly parentLength: number | undefined
  },
  Failure
> {
  return safeTry(async function* () {
    const {changedDirectories, summary} = outcome
    const known = parent !== undefined && hasFewChanges(outcome) ? await writing.fileLists.read(parent) : undefined
    const unchanged = unchangedSubtrees(known ?? [], changedDirectories)
    const entries = new PackedEntries()
    function onNode(node: Node): void {
      const entry = entryOf(node, roots)
      if (entry !== undefined) entries.push(entry)
      if (node.type === 'dir') for (const below of unchanged.get(node.path) ?? []) entries.push(below)
    }

    const paths = known === undefined ? [] : ['/', ...changedDirectories]
    const record = yield* loadSnapshot(writing, outcome, (id) =>
      listNodes(writing.repository.restic, id, onNode, {paths, isShallow: true}),
    )
    const isReliable = known === undefined || entries.files === summary?.total_files_processed
    return isReliable ? ok({record, entries, parentLength: known?.length}) : listSnapshot(writing, outcome, roots)
  })
}

/**
 * Looks up the full ID and metadata of a new snapshot, because restic 0.14 prints only an 8-digit ID prefix. Call this
 * right after the backup: given time, an attacker could add a snapshot with the same prefix.
 * Fails with `unexpected` if restic reported no snapshot, and with `task-failed` if the snapshot is gone.
 * @param find replaces the lookup, for a caller that lists the snapshot's files anyway
 */
export function loadSnapshot(
  {repository, uncommitted}: WriteContext,
  {summary}: BackupOutcome,
  find = (id: string) => repository.findNew(id),
): ResultAsync<SnapshotRecord, Failure> {
  return safeTry(async function* () {
    if (summary === undefined) return fail('unexpected', 'restic backup returned no result')

    const record = yield* find(summary.snapshot_id)
    if (record === undefined) return fail('task-failed', `the new snapshot ${summary.snapshot_id} has disappeared`)

    uncommitted.delete(summary.snapshot_id)
    uncommitted.add(record.id)
    repository.remember(record)
    return ok(record)
  })
}
