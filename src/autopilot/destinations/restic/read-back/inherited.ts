/**
 * The data that a repository had before the autopilot first used it. restic does not store a file again that it already
 * has, so any new backup may depend on that data, and none is verified until all of it has been read.
 */

import {okAsync, type ResultAsync} from 'neverthrow'
import type {Failure} from '../../../../domain/failure.js'
import {ignoreFailure} from '../../../../domain/minor-failure.js'
import {homelab, prose} from '../../../../domain/text/advice.js'
import {formatSize} from '../../../../domain/text/size.js'
import {dailyShare} from '../../../backup/catalog/read-back.js'
import type {UnreadData} from '../../../core/drivers/destination.js'
import type {SigningKey} from '../../signing.js'
import {storedBytes, type CheckedRepository} from '../inspect.js'
import {isExternal, trustOf, type SnapshotRecord} from '../snapshots.js'
import {listPacks} from './packs.js'

/**
 * Records the inherited packs, once for each repository. A repository counts as ours if it has only snapshots of an
 * autopilot, and this installation has checked it before or has signed one of them. Fails like `Restic.run`.
 */
export function recordInherited(
  checked: CheckedRepository,
  snapshots: readonly SnapshotRecord[],
  key: SigningKey | undefined,
): ResultAsync<void, Failure> {
  const {memory, repository} = checked
  if (memory.inherited !== undefined) return okAsync()

  const wasUsed = memory.checkDay !== undefined || snapshots.some((snapshot) => trustOf(snapshot, key) === 'signed')
  if (wasUsed && !snapshots.some(isExternal)) return okAsync(memory.inherit([]))

  return listPacks(checked).map((packs) => {
    memory.inherit(packs)
    // Whatever the owner's script adds from now on is read back like our own uploads.
    if (repository.folder === undefined && !memory.knowsPacks) memory.setReadPacks(packs)
  })
}

/**
 * Describes the inherited data that has not been read, or returns undefined if there is none.
 * @param hasBackups true if the service has backups here. Only then is the repository measured, once, because that is slow.
 */
export async function unreadData(
  checked: CheckedRepository,
  service: string,
  hasBackups: boolean,
): Promise<UnreadData | undefined> {
  const {destination, memory, repository} = checked
  if (!memory.hasUnreadData) return undefined
  if (hasBackups && memory.inherited!.sizeBytes === undefined) {
    ignoreFailure(
      await storedBytes(checked).map((bytes) => memory.setInheritedSize(bytes)),
      'only the message needs it',
    )
  }

  const {packCount, sizeBytes, unread} = memory.inherited!
  const percent = Math.floor(100 - (100 * unread.reduce((sum, count) => sum + count, 0)) / packCount)
  const verify = homelab`autopilot backup verify ${service} ${destination.isPrimary ? [] : ['--from', destination.name]}`
  const size = sizeBytes === undefined ? '' : ` (${formatSize(sizeBytes)})`
  const advice = prose`To read the whole repository now${size}: ${verify}`
  const reason = prose`the backup may use earlier data in ${repository.name}, of which ${percent}% has been read. ${advice}`
  // The next backup reads a local repository, whatever the budget.
  const share = repository.folder === undefined ? dailyShare(destination.backup.readBack, sizeBytes ?? 0) : 1
  return {reason: String(reason), advice, ...(share > 0 && {cycleDays: Math.round(1 / share)})}
}
