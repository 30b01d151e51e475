/** Keeps a restore to a folder from filling the disk. */

import {ok, okAsync, type ResultAsync} from 'neverthrow'
import {fail, type Failure} from '../../../domain/failure.js'
import {counted} from '../../../domain/text/lines.js'
import {formatSize} from '../../../domain/text/size.js'
import type {RestoreRequest} from '../../core/drivers/restorer.js'
import {toBytes} from '../../core/programs/tar-format.js'
import {queryScript, quote, type Host} from './in-place/host.js'
import {SPACE} from './in-place/staging.js'

/** The rest of the free space is left for directories and for other programs. */
const USABLE_SHARE = 0.95
/** On average, a file wastes half of its last block. */
const SLACK_BYTES = 2048
/** A write can fail although a few blocks are still free. */
const FULL_DISK_BYTES = 2 ** 20

type Wanted = Pick<RestoreRequest, 'backup'> &
  Partial<Pick<RestoreRequest, 'isResumed' | 'overcommit'>> & {
    readonly part?: {readonly files: number; readonly sizeBytes: number}
  }

/** Fails with `no-capacity` if the recorded size or number of the files is too large for the disk of a folder. */
export function checkFolderSpace(site: Host, folder: string, wanted: Wanted): ResultAsync<void, Failure> {
  const {backup, isResumed, overcommit, part} = wanted
  // An interrupted restore has passed this check, and its leftovers now use some of the space.
  if (overcommit || isResumed) return okAsync()

  const files = part?.files ?? (backup.components ?? []).reduce((sum, component) => sum + (component.files ?? 0), 0)
  const neededBytes = ((part ?? backup).sizeBytes + files * SLACK_BYTES) / USABLE_SHARE
  const where = site.host === undefined ? folder : `${folder} on ${site.host.destination}`
  const hint =
    'Choose a folder on a larger disk, or restore fewer files with --path. If the files need less space, as sparse disk images do, add --overcommit'
  return measureFree(site, folder).andThen(({bytes, inodes}) => {
    if (neededBytes > bytes) {
      const message = `the restore needs ${formatSize(neededBytes)} in ${where}, but only ${formatSize(bytes)} are free`
      return fail('no-capacity', message, {hint})
    }

    if (files <= inodes * USABLE_SHARE) return ok()

    const message = `the restore has ${counted(files, 'file')}, but ${where} has only ${counted(inodes, 'free inode')}`
    return fail('no-capacity', message, {hint})
  })
}

/** True if the disk of a folder has run out of space or inodes. */
export function isDiskFull(site: Host, folder: string): Promise<boolean> {
  return measureFree(site, folder)
    .map(({bytes, inodes}) => bytes < FULL_DISK_BYTES || inodes === 0)
    .unwrapOr(false)
}

/** Measures the free space for a folder. An amount that cannot be measured is infinite, so that it does not prevent a restore. */
export function measureFree(site: Host, folder: string): ResultAsync<{bytes: number; inodes: number}, never> {
  return queryScript(site, 'measure the free space', [SPACE, `space ${quote(toBytes(folder))}`])
    .orElse(() => ok(['']))
    .map(([record = '']) => {
      const [, blocks, , available = 0, blockBytes = 0, inodes, freeInodes = 0] = record.split(' ').map(Number)
      return {bytes: blocks ? available * blockBytes : Infinity, inodes: inodes ? freeInodes : Infinity}
    })
}
