/** Builds the facts of an audit. The default is a healthy cluster at noon UTC, whose nightly job ran ten hours ago. */

import type {AuditedJob, AuditFacts, GuestFacts, InspectedBackup} from '../../../src/domain/audit/facts.js'
import {readBackupLog} from '../../../src/domain/backup/log.js'
import type {Guest} from '../../../src/domain/guest.js'
import type {BackupTask} from '../../../src/domain/job/last-run.js'
import type {Matcher} from '../../../src/domain/job/notifications.js'
import type {StorageDefinition} from '../../../src/domain/storage/definition.js'

/** A Saturday. */
const NOW_MS = Date.parse('2026-01-10T12:00:00Z')
export const ROOT_BYTES = 1e11
export const CONFIG = {scsi0: 'local-lvm:vm-100-disk-0,size=8G'}
export const WEB: Guest = {
  vmid: 100,
  name: 'web',
  type: 'qemu',
  node: 'pve1',
  status: 'running',
  template: false,
  tags: [],
}

export const hoursAgo = (hours: number): string => new Date(NOW_MS - hours * 3_600_000).toISOString()

export function backup(ageHours = 10, changes: Partial<InspectedBackup> = {}): InspectedBackup {
  return {
    volume: `nas:backup/vzdump-qemu-100-${ageHours}.vma.zst`,
    vmid: 100,
    type: 'qemu',
    time: hoursAgo(ageHours),
    sizeBytes: 1e9,
    protected: false,
    storage: 'nas',
    node: 'pve1',
    shared: true,
    ...changes,
  }
}

export function task(ageHours: number, changes: Partial<BackupTask> = {}): BackupTask {
  const startedAt = hoursAgo(ageHours)
  return {upid: 'UPID:pve1', node: 'pve1', type: 'vzdump', user: 'root@pam', state: 'ok', startedAt, ...changes}
}

/** The log of a backup of VM 100, which succeeds unless these lines say otherwise. */
export function logOf(...lines: string[]) {
  return readBackupLog(['INFO: Starting Backup of VM 100 (qemu)', 'INFO: Finished Backup of VM 100', ...lines])
}

/** Differences from the healthy cluster. The facts of a guest apply to every guest. */
export interface Scenario extends Partial<Omit<GuestFacts, 'guest'>> {
  readonly guests?: readonly Partial<Guest>[]
  readonly jobs?: readonly Partial<AuditedJob>[]
  /** The runs of every job. */
  readonly runs?: readonly BackupTask[]
  readonly otherTasks?: readonly BackupTask[]
  readonly nas?: Partial<StorageDefinition> & {readonly totalBytes?: number; readonly usedBytes?: number}
  readonly matcher?: Partial<Matcher>
  readonly cluster?: Partial<AuditFacts>
}

export function auditFacts(scenario: Scenario = {}): AuditFacts {
  const {
    backups = [backup(), backup(34)],
    cluster,
    guests: guestChanges = [{}],
    jobs = [{}],
    matcher,
    nas,
    otherTasks = [],
    runs = [task(10, {log: logOf()})],
    ...subject
  } = scenario
  const guests = guestChanges.map((changes, index) => ({...WEB, vmid: 100 + index, ...changes}))
  const auditedJobs = jobs.map((changes): AuditedJob => ({
    id: 'nightly',
    enabled: true,
    schedule: '02:00',
    all: changes.vmids === undefined && changes.pool === undefined,
    exclude: [],
    storage: 'nas',
    mode: 'snapshot',
    keep: {daily: 7},
    options: {},
    ...changes,
  }))
  const common = {content: ['backup'], enabled: true, options: {}}
  const storages = [
    {...common, storage: 'local', type: 'dir', shared: false, totalBytes: ROOT_BYTES, options: {path: '/var/lib/vz'}},
    {...common, storage: 'nas', type: 'nfs', shared: true, totalBytes: 1e12, ...nas},
  ]
  const history = {
    timeZone: 'UTC',
    tasks: [...runs, ...otherTasks],
    runs: new Map(auditedJobs.map(({id}) => [id, runs])),
  }
  const matchAll: Matcher = {
    mode: 'all',
    isInverted: false,
    severities: [],
    fields: [],
    hasCalendar: false,
    targets: ['mail'],
  }
  return {
    nowMs: NOW_MS,
    guests,
    seesAllGuests: true,
    seesAllStorages: true,
    nodes: new Map([['pve1', {isOnline: true, rootBytes: ROOT_BYTES, history}]]),
    jobs: auditedJobs,
    storages,
    usage: storages.map((storage) => ({...storage, node: 'pve1', available: storage.enabled})),
    unlisted: [],
    backups,
    notifications: {matchers: [{...matchAll, ...matcher}], targets: new Set(['mail'])},
    skipped: [],
    reportedAddresses: new Map(),
    testGuests: [],
    audited: guests.map((guest) => ({guest, config: CONFIG, backups, foreign: [], controllers: [], ...subject})),
    ...cluster,
  }
}
