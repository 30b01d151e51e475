import type {Result} from 'neverthrow'

import type {Backup} from '../../domain/backup/backup.js'
import {vmCreationTime} from '../../domain/backup/coverage.js'
import {parseSavedConfig} from '../../domain/backup/saved-config.js'
import {defined} from '../../domain/defined.js'
import {isOutcomeUnknown, type Failure} from '../../domain/failure.js'
import type {GuestType} from '../../domain/guest.js'
import {isSameGuest} from '../../domain/guest/identity.js'
import {BackupRepository} from '../../repositories/storage/backups.js'
import {Service} from '../service.js'

export interface OwnBackup<B> {
  /** The newest backup that is verified to belong to the guest. */
  readonly newest?: B
  /** Newer backups that belong to another guest. */
  readonly foreign: readonly B[]
  /** Why the owner of a newer backup is unknown. */
  readonly unverified?: Failure
}

/** Distinguishes a guest's backups from those of deleted guests, and of guests on other servers, with the same VMID. */
export class BackupOwnerService extends Service {
  private readonly backups = this.pve.repository(BackupRepository)

  /**
   * Reads the configuration in each backup until one belongs to the guest. That usually takes one request.
   * @param config the current configuration of the guest; without it, no backup can be verified
   * @param candidates backups with the VMID and type of the guest, newest first
   */
  async newest<B extends Pick<Backup, 'node' | 'time' | 'volume'>>(
    type: GuestType,
    config: Result<Readonly<Record<string, unknown>>, Failure>,
    candidates: readonly B[],
  ): Promise<OwnBackup<B>> {
    const foreign: B[] = []
    if (config.isErr()) return {foreign, ...(candidates.length > 0 && {unverified: config.error})}
    let unverified: Failure | undefined
    for (const backup of candidates.filter(({time}) => Date.parse(time) >= vmCreationTime(config.value))) {
      const saved = await this.backups.config(backup.node, backup.volume)
      if (saved.isErr()) {
        unverified ??= saved.error
        // Stop if the server does not respond: every further request would also time out.
        if (isOutcomeUnknown(saved.error)) break
      } else if (isSameGuest(type, config.value, parseSavedConfig(saved.value).values)) {
        return {newest: backup, foreign, ...defined({unverified})}
      } else {
        foreign.push(backup)
      }
    }

    return {foreign, ...defined({unverified})}
  }
}
