import {compact} from '../../../domain/compact.js'
import type {Guest} from '../../../domain/guest.js'
import {guestsOfJob, type BackupJob} from '../../../domain/job/job.js'
import type {Autopilot} from '../../core/autopilot.js'
import {nameList} from '../../core/settings/notification.js'
import {
  fallbackSetting,
  pinnedSetting,
  removedStorage,
  type StorageSetting,
} from '../../core/settings/storage-setting.js'
import type {FindingDraft} from '../../core/state/catalog-records.js'
import {serviceOfGuest} from './scope.js'

interface StorageFacts {
  readonly guests: readonly Guest[]
  /** The jobs that will run. */
  readonly jobs: readonly BackupJob[]
  /** True only if the cluster certainly has no storage of this name. */
  readonly isRemoved: (storage: string) => boolean
}

/**
 * Compares the storages that the config file names with the cluster. Returns one finding per key: a warning for a
 * removed storage, or a notice for double backups, which can be acknowledged because they may be intended.
 */
export function storageSettingFindings(autopilot: Autopilot, {guests, isRemoved, jobs}: StorageFacts): FindingDraft[] {
  const {backup, copies} = autopilot.settings
  const pinned = []
  for (const guest of guests) {
    const service = serviceOfGuest(autopilot, guest)
    const setting = service && pinnedSetting(backup, service)
    if (service && setting) pinned.push({guest, name: service.name, setting})
  }

  const isSavedTwice = (guest: Guest, storage: string): boolean => {
    const jobStorages = compact(jobs.filter((job) => guestsOfJob(job, [guest]).length > 0).map((job) => job.storage))
    const unplanned = jobStorages.filter((other) => !copies.some((copy) => copy.backup.storage === other))
    return !jobStorages.includes(storage) && unplanned.some((other) => !isRemoved(other))
  }

  const drafts: FindingDraft[] = []
  for (const group of Map.groupBy(pinned, ({setting}) => setting.key).values()) {
    const {setting} = group[0]!
    if (isRemoved(setting.storage)) {
      drafts.push(removedFinding(setting))
      continue
    }

    const names = group.filter(({guest}) => isSavedTwice(guest, setting.storage)).map(({name}) => name)
    if (names.length > 0) drafts.push(doubleBackupFinding(setting, names))
  }

  const fallback = fallbackSetting(backup)
  return fallback !== undefined && isRemoved(fallback.storage) ? [...drafts, removedFinding(fallback)] : drafts
}

function removedFinding(setting: StorageSetting): FindingDraft {
  const {hint, message} = removedStorage(setting)
  return {code: 'storage-setting', subject: setting.key, severity: 'warning', message, advice: hint}
}

function doubleBackupFinding({edit, key, storage}: StorageSetting, names: readonly string[]): FindingDraft {
  return {
    code: 'storage-setting',
    subject: `${key} ${storage}`,
    severity: 'notice',
    message: `${nameList(names.toSorted())}: backed up twice, because ${key} is ${storage}, but a Proxmox job uses another storage`,
    advice: edit,
  }
}
