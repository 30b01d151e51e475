import {err, ok, okAsync, ResultAsync, safeTry, type Err, type Result} from 'neverthrow'
import {compact} from '../../../../domain/compact.js'
import {defined} from '../../../../domain/defined.js'
import {fail, type Failure} from '../../../../domain/failure.js'
import {LIMITS} from '../../../../domain/limits.js'
import {ignoreFailure, warnOnFailure} from '../../../../domain/minor-failure.js'
import {withCleanup, type ListedFile, type Payload} from '../../../core/drivers/payload.js'
import {isMedia, MEDIA_PATTERNS} from '../../../core/media.js'
import {volatileTest} from '../../../core/programs/exclude-patterns.js'
import {isWithin} from '../../../core/programs/paths.js'
import type {Programs} from '../../../core/programs/program.js'
import {toBytes, toText, type ByteString} from '../../../core/programs/tar-format.js'
import type {ServiceSettings} from '../../../core/settings/settings.js'
import {writableMounts, writersOf} from '../../databases/containers.js'
import {interruptionOf, whileInterrupted, type Interruption, type StopRecord} from '../../databases/interruption.js'
import {Shell} from '../../databases/shell.js'
import {isThisContainer} from '../../docker/this-container.js'
import {NEW_STAGE} from '../databases.js'
import {fileSet, stateOf, type FileSetSelection} from '../file-set/file-set.js'
import type {PathProblem} from '../kind.js'
import {changedPaths, movedFolders, RECENT_BYTES, recentPaths, type LiveFiles} from './changes.js'
import {copyFiles, payloadAt, type Instant} from './copy.js'
import {flushRecentFiles} from './mapped-files.js'
import {tornStores} from './torn-stores.js'

const PAUSE_SECONDS = 30
/** More than this could hardly be copied within the time limit. */
const MAX_COPY_BYTES = 4 * 2 ** 30
const MAX_ATTEMPTS = 3
const MAX_NAMED_FILES = 5
/** The approximate memory that a listed file takes in addition to its path. */
const LISTED_FILE_BYTES = 400
/** Proxmox VE rewrites status files here every few seconds. The database behind this folder is copied consistently. */
const CLUSTER_FILES = '/etc/pve'

const FREE_BYTES = 'echo $(($(stat -f -c "%a * %S" "$1")))'
const HEALTHY = 'docker ps --quiet --no-trunc --filter health=healthy'
/** Docker calls a paused container unhealthy until its next health check. This script waits for that check. */
const AWAIT_HEALTH = `for _ in $(seq 330); do
  docker inspect --format '{{if .State.Running}}{{.State.Health.Status}}{{end}}' "$@" | grep -q unhealthy || break
  sleep 1
done`

interface BusyFiles {
  readonly service: ServiceSettings
  /** The files to back up, without the databases that were dumped or copied. */
  readonly selection: FileSetSelection
  /** Reads the same files from their original place. */
  readonly payload: Payload
  /** A folder on the host for copies. It is created if needed, and removed afterwards. */
  readonly folder: string
  /** Returns the IDs of the containers that belong to the service. Absent without Docker. */
  readonly containers: (() => ResultAsync<readonly string[], Failure>) | undefined
  /** Called before each pause, so that monitoring does not report it. */
  readonly beforePause: () => void
  /** See `InterruptionOptions.onPaused`. */
  readonly onPaused?: (() => void) | undefined
  readonly stops: StopRecord
  readonly programs: Programs
}

export interface ConsistentRead<T> {
  readonly value: T
  /** Names the files that may be inconsistent. */
  readonly warnings: readonly string[]
  /** The folders that were moved during the last attempt, by their former paths. Their files may be missing. */
  readonly moved?: readonly string[]
  /** The stores that may be inconsistent. */
  readonly torn?: readonly PathProblem[]
  /** Set if a container might still be paused. */
  readonly cleanupFailure?: Failure
}

/**
 * Passes the state that a service's files had at one instant to `use`, as if the power had failed then. If files are
 * changing, pauses their containers if any, and copies those files first. If another file changes or a folder is
 * moved while `use` runs, calls `use` again, and only its last result counts. Returns a warning if no attempt was
 * consistent. Fails like `use`.
 */
export function readConsistently<T>(
  files: BusyFiles,
  use: (payload: Payload) => ResultAsync<T, Failure>,
): ResultAsync<ConsistentRead<T>, Failure> {
  const reader = new ConsistentReader(files)
  return withCleanup(
    safeTry(() => reader.read(use)),
    () => reader.close(),
  )
}

type Steps<T> = AsyncGenerator<Err<never, Failure>, Result<T, Failure>>

interface CopiedInstant extends Instant {
  /** The paths that changed during the copy. */
  readonly torn: readonly ByteString[]
  readonly tornStores: readonly PathProblem[]
}

class ConsistentReader {
  private readonly host: Shell
  private readonly isWatched: (path: ByteString) => boolean
  /** The paths that have been seen to change during this backup. */
  private readonly changing = new Set<ByteString>()
  /** The changing files that do not fit into the copy. They are read from their original place. */
  private readonly tooLarge = new Set<ByteString>()
  /** The containers that were healthy before they were paused. */
  private readonly healthy = new Set<string>()
  private hasFolder = false
  private cleanupFailure: Failure | undefined

  constructor(private readonly files: BusyFiles) {
    const {programs, selection, service} = files
    this.host = new Shell(programs, service.host, undefined)
    const isVolatile = volatileTest([CLUSTER_FILES, ...(service.volatile ?? [])], selection.paths)
    this.isWatched = (path) => !isMedia(path) && !isVolatile(toText(path))
  }

  async *read<T>(use: (payload: Payload) => ResultAsync<T, Failure>): Steps<ConsistentRead<T>> {
    const {containers, payload, programs, selection} = this.files
    const done = (
      value: T,
      warnings: readonly string[],
      moved: readonly ByteString[] = [],
      torn: readonly PathProblem[] = [],
    ) =>
      ok({
        value,
        warnings,
        ...(moved.length > 0 && {moved: moved.map((path) => toText(path))}),
        ...(torn.length > 0 && {torn}),
        ...defined({cleanupFailure: this.cleanupFailure}),
      })
    const unchecked = (value: T, {message}: Failure) => done(value, [`files were not checked for changes: ${message}`])

    // Containers are often busy, so watch them first instead of reading their files in vain.
    const first = await this.listWatched().andThen((listing) =>
      containers ? this.observe(listing) : this.flush(listing).map(() => listing),
    )
    if (first.isErr() && first.error.kind === 'unreachable') return err(first.error)
    if (first.isErr()) return unchecked(yield* use(payload), first.error)

    let before = first.value
    let needsCopy = this.changing.size > 0
    for (let attempt = 1; ; attempt++) {
      const captured = needsCopy ? await safeTry(() => this.capture(before)) : undefined
      const obstacle = captured?.isErr() === true ? captured.error : undefined
      const instant = captured?.unwrapOr(undefined)
      const value = yield* use(instant === undefined ? payload : payloadAt(instant, selection, programs))

      const after = await this.listWatched()
      if (after.isErr()) return after.error.kind === 'unreachable' ? err(after.error) : unchecked(value, after.error)

      const changed = this.recordChanges(instant?.listing ?? before, after.value)
      const missed = instant === undefined ? changed : changed.filter((path) => isReadLive(path, instant))
      const moved = movedFolders(instant?.listing ?? before, after.value, this.isWatched).filter(
        (folder) => instant === undefined || hasLiveFiles(folder, instant),
      )
      const isFinal = moved.length === 0 && missed.every((path) => this.tooLarge.has(path))
      if (isFinal || obstacle !== undefined || attempt === MAX_ATTEMPTS) {
        const live = tornStores({before: instant?.listing ?? before, after: after.value, paths: missed})
        const warnings = inconsistencyWarnings([...(instant?.torn ?? []), ...missed], obstacle)
        return done(value, warnings, moved, [...(instant?.tornStores ?? []), ...live])
      }

      // Only a folder was moved. That needs neither a pause nor a copy.
      if (missed.length === 0) {
        before = after.value
        continue
      }

      // A copy makes restic use the mirror from then on. Files that have come to rest are simply read again.
      const mayReadAgain = attempt === 1 && containers === undefined
      before = mayReadAgain ? await this.observe(after.value).unwrapOr(after.value) : after.value
      needsCopy = !mayReadAgain || this.recordChanges(after.value, before).length > 0
    }
  }

  async close(): Promise<void> {
    if (this.hasFolder) {
      const removed = await this.host.uninterruptible().run('rm -rf -- "$1"', {args: [this.files.folder]})
      warnOnFailure(removed, `delete ${this.files.folder}`, this.host.programs)
    }

    if (this.healthy.size > 0 && this.cleanupFailure === undefined) {
      ignoreFailure(
        await this.host.run(AWAIT_HEALTH, {args: [...this.healthy]}),
        'the containers run again, and their health does not affect the backup',
      )
    }
  }

  /** Watches the files for a second, and returns their latest listing. */
  private observe(before: LiveFiles): ResultAsync<LiveFiles, Failure> {
    return this.flush(before)
      .andThen(() => this.host.run('sleep 1'))
      .andThen(() => this.listWatched())
      .andTee((after) => this.recordChanges(before, after))
  }

  /** After this, a later listing also shows the writes through `mmap`. */
  private flush(listing: LiveFiles): ResultAsync<void, never> {
    const {programs, selection} = this.files
    const watched = [...listing.values()].filter(({path}) => this.isWatched(path))
    return ResultAsync.fromSafePromise(flushRecentFiles(watched, selection, programs))
  }

  /** Lists the files without media, which is fast even for a large library. */
  private listWatched(): ResultAsync<LiveFiles, Failure> {
    const {programs, selection} = this.files
    const paths = selection.paths.filter((path) => !isMedia(path))
    if (paths.length === 0) return okAsync(new Map())

    const exclude = [...selection.exclude, ...MEDIA_PATTERNS]
    // The upload reports unreadable files.
    return this.list(programs, {...selection, paths, exclude, staged: undefined, onUnreadable() {}})
  }

  private list(programs: Programs, selection = this.files.selection): ResultAsync<LiveFiles, Failure> {
    const {folder} = this.files
    const listing = new Map<ByteString, ListedFile>()
    let bytes = 0
    const listed = fileSet(selection, programs).list((file) => {
      bytes += file.path.length + LISTED_FILE_BYTES
      if (bytes > LIMITS.consistencyListingBytes) throw new Error('there are too many files')
      if (!isWithin(file.path, folder)) listing.set(file.path, file)
    })
    return listed.map(() => listing)
  }

  private recordChanges(before: LiveFiles, after: LiveFiles): ByteString[] {
    const changed = changedPaths(before, after, this.isWatched)
    for (const path of changed) this.changing.add(path)
    return changed
  }

  /** Copies the changing files, during a pause if possible. */
  private async *capture(before: LiveFiles): Steps<CopiedInstant> {
    const {folder, programs} = this.files
    const host = this.host
    this.hasFolder = true
    yield* host.run(NEW_STAGE, {args: [folder]})
    const freeBytes = Number(yield* host.run(FREE_BYTES, {args: [folder]}))
    let budget = Math.min(MAX_COPY_BYTES, freeBytes / 2 - RECENT_BYTES)
    if (budget <= 0) return fail('no-capacity', '/var/tmp has no space for a copy')

    // Take the smallest files first, so that one large download does not leave a store beside it unprotected.
    const changing = compact([...this.changing].map((path) => before.get(path)))
    for (const {path, sizeBytes} of changing.sort((a, b) => a.sizeBytes - b.sizeBytes)) {
      budget -= sizeBytes
      if (budget < 0) this.tooLarge.add(path)
    }

    const interruption = yield* this.interruption()
    if (interruption === undefined) {
      let instant = yield* this.copy(before, programs, {isPaused: false})
      for (let attempt = 1; attempt < MAX_ATTEMPTS && instant.torn.length > 0; attempt++) {
        instant = yield* this.copy(instant.listing, programs, {isPaused: false})
      }

      return ok(instant)
    }

    const healthy = interruption.kind === 'containers' ? yield* host.run(HEALTHY) : ''
    for (const id of interruption.targets) if (healthy.includes(id)) this.healthy.add(id)

    const {beforePause, onPaused, stops} = this.files
    beforePause()
    const pause = {...interruption, limitSeconds: PAUSE_SECONDS}
    const onNotResumed = (failed: Failure): void => void (this.cleanupFailure = failed)
    const copy = () => programs.within(PAUSE_SECONDS * 1000, (limited) => this.copy(before, limited, {isPaused: true}))
    return await whileInterrupted(pause, host, {onNotResumed, onPaused, stops}, () => new ResultAsync(copy()))
  }

  private copy(
    before: LiveFiles,
    programs: Programs,
    {isPaused}: {readonly isPaused: boolean},
  ): ResultAsync<CopiedInstant, Failure> {
    const {folder, selection} = this.files
    return safeTry(
      async function* (this: ConsistentReader) {
        const listing = yield* this.list(programs)
        this.recordChanges(before, listing)
        // A paused program writes nothing, and a flush would only prolong the pause.
        if (!isPaused) yield* this.flush(listing)

        const others = [...listing.values()].filter(
          ({fingerprint, path}) => fingerprint !== undefined && !this.changing.has(path) && !isMedia(path),
        )
        const recent = recentPaths(others).filter((path) => this.isWatched(path))
        const instant = {listing, copied: new Set([...this.toCopy(), ...recent]), folder}
        yield* copyFiles(instant, selection, programs)

        // List again even during a pause, because a process outside the containers may write too.
        const after = yield* this.list(programs)
        const torn = this.recordChanges(listing, after)
        return ok({...instant, torn, tornStores: tornStores({before: listing, after, paths: torn})})
      }.bind(this),
    )
  }

  private toCopy(): ByteString[] {
    return [...this.changing].filter((path) => !this.tooLarge.has(path))
  }

  /**
   * Finds the containers that can write to a path with changing files. Without the `consistency` setting, only the
   * service's own containers may be paused, and no systemd unit.
   */
  private interruption(): ResultAsync<Interruption | undefined, Failure> {
    const {containers, selection, service} = this.files
    const isAutomatic = service.consistency === undefined
    if (isAutomatic && (containers === undefined || service.autoPause === false)) return okAsync(undefined)

    const changing = this.toCopy()
    const hasChanges = (folder: string) => changing.some((path) => isWithin(path, toBytes(folder)))
    const roots = selection.paths.filter((root) => hasChanges(root))
    const writers = ResultAsync.combine(roots.map((root) => writersOf(root, this.host)))
    const ownIds = containers?.() ?? okAsync<readonly string[]>([])
    return ResultAsync.combine([ownIds, writers, writableMounts(this.host)]).map(([own, found, mounts]) => {
      // A container that mounts only other parts of a project's folder, such as its database, keeps running.
      const running = found
        .flat()
        .filter(
          ({id, path}) =>
            path !== undefined || mounts.some(({container, Source}) => container.id === id && hasChanges(Source)),
        )
        .filter(({id}) => (!isAutomatic || own.includes(id)) && !isThisContainer(id))
      return interruptionOf(isAutomatic ? {consistency: 'pause'} : service, running)
    })
  }
}

/** True if a change after the instant affects the backup, because the file existed then and was not copied. */
function isReadLive(path: ByteString, {copied, listing}: Instant): boolean {
  const file = listing.get(path)
  return file !== undefined && !copied.has(path) && !stateOf(file).isDirectory
}

function hasLiveFiles(folder: ByteString, instant: Instant): boolean {
  return [...instant.listing.keys()].some((path) => isWithin(path, folder) && isReadLive(path, instant))
}

function inconsistencyWarnings(paths: readonly ByteString[], obstacle: Failure | undefined): string[] {
  const sorted = [...new Set(paths)].sort()
  if (sorted.length === 0) return []

  const names = sorted.slice(0, MAX_NAMED_FILES).map((path) => toText(path))
  const more = sorted.length > names.length ? ` and ${sorted.length - names.length} more` : ''
  const reason = obstacle === undefined ? '' : ` (${obstacle.message})`
  return [`possibly inconsistent files, which kept changing during the backup${reason}: ${names.join(', ')}${more}`]
}
