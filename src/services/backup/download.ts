import {createHash} from 'node:crypto'
import {err, ok, safeTry, type Result, type ResultAsync} from 'neverthrow'
import {volumeFileName, noArchivesOn} from '../../domain/backup/archive.js'
import {parseBackupVolume, type Backup} from '../../domain/backup/backup.js'
import {withoutUploadMark} from '../../domain/backup/upload-mark.js'
import {fail, type Failure} from '../../domain/failure.js'
import {formatSize} from '../../domain/text/size.js'
import type {Pve} from '../../repositories/pve.js'
import {transferProgress} from '../file/progress.js'
import {shellOver, withSshHint, type NodePipe} from '../node/node-shell.js'
import {makePlan, type ApplyOptions, type Plan, type TaskResult} from '../operation/plan.js'
import {measureArchive, readFrom} from './archives.js'
import {BackupChangeService} from './change.js'

/** The target of a download on this machine. The data is kept under another name until `commit`. */
export interface LocalArchive {
  readonly path: string
  /** True if there is a file with the final name. */
  readonly exists: boolean
  /** The size of that file, or else of the data that an earlier download has left. */
  readonly storedBytes: number
  /** Undefined if the file system does not report it. */
  readonly freeBytes: number | undefined
  /** The contents of the notes file, if there is one. */
  readonly notes: string | undefined
  /** Reads the first `storedBytes`. */
  readStored(onData: (bytes: Uint8Array) => void): ResultAsync<void, Failure>
  write(bytes: Uint8Array, position: number): Result<void, Failure>
  writeNotes(notes: string): Result<void, Failure>
  /** Gives the data its final name. Fails with `already-exists` if that is taken. */
  commit(): Result<void, Failure>
  discard(): Result<void, Failure>
}

interface DownloadPreview {
  readonly volume: string
  readonly node: string
  readonly path: string
  readonly sizeBytes: number
  /** How much of the archive was already on this machine. */
  readonly resumedBytes: number
  readonly changed: boolean
}

interface DownloadedBackup extends DownloadPreview, TaskResult {
  readonly sha256: string
}

/** The server chooses the name, so it must not be able to name a path, a dotfile, a program or a Windows device. */
const SAFE_NAME = /^vzdump-[\w.-]+\.(?:tar|tgz|vma)(?:\.(?:bz2|gz|lzo|zst))?$/
const CONTINUE = 'To continue the download, run the command again'
const OTHER_FOLDER = 'Choose another folder: --to DIR'

/**
 * Plans to download a backup with its notes. Fails with `not-supported` for Proxmox Backup Server, with `refused` for
 * an unsafe name, with `no-capacity`, with `already-exists`, or like `measureArchive`. Applying the plan fails with
 * `check-failed` if the checksums differ.
 * @param localFile inspects the target for a file name
 */
export function planBackupDownload(
  pve: Pve,
  pipe: NodePipe,
  backup: Backup,
  localFile: (name: string) => Result<LocalArchive, Failure>,
): ResultAsync<Plan<DownloadPreview, DownloadedBackup>, Failure> {
  const {node, storage, volume} = backup
  const name = volumeFileName(volume)
  return safeTry(async function* () {
    if (parseBackupVolume(volume)?.server === true) return err(noArchivesOn(storage))
    if (!SAFE_NAME.test(name)) {
      return fail('refused', `cannot download ${volume}: its name is not that of a vzdump archive`, {
        hint: `Rename it on ${node}, so that it starts with "vzdump-" and has only letters, digits, ".", "-" and "_"`,
      })
    }

    const notes = withoutUploadMark((yield* pve.service(BackupChangeService).show(backup)).notes)
    const {sizeBytes} = yield* measureArchive(shellOver(pipe), backup)
    if (sizeBytes === 0) return fail('not-found', `${volume} is empty or missing on ${node}`)

    const local = yield* localFile(name)
    const {exists, freeBytes = Infinity, path, storedBytes} = local
    if (exists && storedBytes !== sizeBytes) return otherContent(path)

    const neededBytes = sizeBytes - storedBytes
    if (neededBytes > freeBytes) {
      return fail('no-capacity', `${path} needs ${formatSize(neededBytes)}, but ${formatSize(freeBytes)} are free`, {
        hint: OTHER_FOLDER,
        details: {freeBytes, neededBytes},
      })
    }

    const needsNotes = notes !== '' && local.notes === undefined
    const warnings = (local.notes ?? notes) === notes ? [] : [`${path}.notes is kept, but the backup has other notes`]
    const preview = {volume, node, path, sizeBytes, resumedBytes: storedBytes, changed: !exists || needsNotes}
    const apply = (options: ApplyOptions) =>
      safeTry(async function* () {
        const sha256 = yield* receive(pve, pipe, preview, local, options)
        if (needsNotes) yield* local.writeNotes(notes)
        if (!exists) yield* local.commit()
        return ok({...preview, sha256})
      })
    return ok(makePlan<DownloadPreview, DownloadedBackup>({preview, changes: preview.changed, warnings, apply}))
  })
}

/** Downloads the missing bytes, if any, and returns the SHA-256 of the whole file once both sides agree on it. */
function receive(
  pve: Pve,
  pipe: NodePipe,
  download: DownloadPreview,
  local: LocalArchive,
  options: ApplyOptions,
): ResultAsync<string, Failure> {
  const {path, resumedBytes, sizeBytes, volume} = download
  return safeTry(async function* () {
    const hash = createHash('sha256')
    if (resumedBytes > 0) {
      options.onStep?.({text: `verify ${formatSize(resumedBytes)} of ${path}`})
      yield* local.readStored((bytes) => hash.update(bytes))
    }

    const report = transferProgress('download the archive', sizeBytes - resumedBytes, options, pve.clock)
    let position = resumedBytes
    const onOutput = (bytes: Uint8Array): Result<void, Failure> => {
      if (position + bytes.length > sizeBytes) return fail('check-failed', `it has more than ${sizeBytes} bytes`)
      return local.write(bytes, position).map(() => {
        hash.update(bytes)
        position += bytes.length
        report(position - resumedBytes)
      })
    }

    const read = await readFrom(pipe, download, resumedBytes, {onOutput, signal: options.signal})
    if (options.signal?.aborted === true && !local.exists) {
      return fail('interrupted', `interrupted; the data so far is kept in ${path}.part`, {hint: CONTINUE})
    }

    if (read.isErr() && read.error.kind !== 'check-failed') {
      return err({
        ...read.error,
        message: `cannot download ${volume}: ${read.error.message}`,
        hint: withSshHint(read.error.hint, CONTINUE),
      })
    }

    if (read.isOk() && position === sizeBytes && hash.digest('hex') === read.value) return read
    if (local.exists) return otherContent(path)

    yield* local.discard()
    return fail('check-failed', `the download of ${volume} has the wrong checksum, and was deleted`, {
      hint: 'Run the command again',
    })
  })
}

function otherContent(path: string): Result<never, Failure> {
  return fail('already-exists', `${path} already exists with other content`, {hint: OTHER_FOLDER})
}
