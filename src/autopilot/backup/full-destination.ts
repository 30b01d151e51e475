import {err, okAsync, type ResultAsync} from 'neverthrow'
import type {Failure} from '../../domain/failure.js'
import {prose, sentences} from '../../domain/text/advice.js'
import type {Autopilot} from '../core/autopilot.js'
import type {Upload, WrittenData} from '../core/drivers/destination.js'
import type {FileSet, Payload} from '../core/drivers/payload.js'
import type {CaptureContext, Captured, Capturer} from '../core/drivers/source.js'
import {toText} from '../core/programs/tar-format.js'
import type {BackupTarget} from '../core/settings/target.js'
import type {FindingCode, Receipt, StoredFinding} from '../core/state/catalog-records.js'
import type {FindingChanges} from './catalog/findings.js'
import {FileTable} from './changes/file-table.js'
import {applyFindings, storeCommand} from './findings.js'

const FILE_LOSSES: readonly FindingCode[] = ['component-empty', 'files-corrupted', 'files-lost']

/** The files of a service whose backup did not fit. Nothing was stored. */
export interface UnstoredFiles extends WrittenData {
  readonly listing: FileTable
  readonly failure: Failure
}

/**
 * Writes a service's data to an upload. If the destination is full, lists the files instead, so that they can still be
 * compared with the last backup: files that ransomware has encrypted are a likely reason why a backup no longer fits.
 * Fails like `Capturer.capture`, and with `no-capacity` if the files cannot be listed either.
 */
export function writeOrList(
  source: Capturer,
  context: CaptureContext,
  upload: Upload,
): ResultAsync<Captured<UnstoredFiles | WrittenData>, Failure> {
  let unstored: UnstoredFiles | undefined
  function write(payload: Payload): ResultAsync<WrittenData, Failure> {
    // The source calls again if files have changed meanwhile. They still would not fit.
    if (unstored !== undefined) return okAsync(unstored)

    return upload.write(payload).orElse((failed) => {
      const {fileSet} = payload
      if (failed.kind !== 'no-capacity' || fileSet === undefined || context.earlier.length === 0) return err(failed)

      return listFiles(fileSet)
        .map((listing) => (unstored = {listing, failure: failed, sizeBytes: 0, warnings: []}))
        .mapErr((unlisted) => withNote(failed, `the files were not checked for losses: ${unlisted.message}`))
    })
  }

  return source
    .capture(context, write)
    .mapErr((failed) => (unstored === undefined ? failed : withNote(unstored.failure, failed.message)))
    .map((captured) => {
      if (unstored === undefined || captured.cleanupFailure === undefined) return captured

      const note = `the service may still be stopped: ${captured.cleanupFailure.message}`
      return {...captured, value: {...unstored, failure: withNote(unstored.failure, note)}}
    })
}

function listFiles(fileSet: FileSet): ResultAsync<FileTable, Failure> {
  const table = new FileTable()
  const listed = fileSet.list(({modifiedAt, path, sizeBytes}) => {
    if (modifiedAt !== undefined) table.addListed({path: toText(path), type: 'file', sizeBytes, modifiedAt})
  })
  return listed.map(() => table.finish())
}

function withNote(failed: Failure, note: string): Failure {
  return {...failed, message: `${failed.message}; ${note}`}
}

/**
 * Opens the findings about the files lost since the last backup, after a new one did not fit. Ends no finding, because
 * only a stored backup can replace a held one. Returns the failure with the loss first, and without the advice to
 * delete backups.
 */
export function reportUnstoredLosses(
  autopilot: Autopilot,
  target: BackupTarget,
  {changes, last}: {readonly changes: FindingChanges; readonly last: Receipt | undefined},
  failed: Failure,
): Failure {
  const recorded = new Set(last?.findings?.map(({id}) => id))
  const isNewLoss = ({acknowledgedAt, code, holds, id}: StoredFinding): boolean =>
    FILE_LOSSES.includes(code) && holds !== undefined && acknowledgedAt === undefined && !recorded.has(id)
  const losses = changes.current.filter(isNewLoss)
  const worst = losses.find(({isCritical}) => isCritical) ?? losses[0]
  if (worst === undefined) return failed

  applyFindings(autopilot, {current: losses, opened: changes.opened.filter(isNewLoss), resolved: []})
  return {
    ...failed,
    message: `${worst.message}. The backup then failed: ${failed.message}`,
    hint: sentences(
      'Do not delete any backups until you have checked these files',
      worst.advice,
      prose`If the change is intended, add disk space and run: ${storeCommand(target)}`,
    ),
  }
}
