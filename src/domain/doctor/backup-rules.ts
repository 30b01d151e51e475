import {isByAutopilot} from '../backup/autopilot-mark.js'
import {isUsable} from '../backup/coverage.js'
import {isSafetyCopy} from '../backup/safety-copy.js'
import {guestArgumentFor, type Guest} from '../guest.js'
import {guestsOfJob, type BackupJob, type ReplicationRun} from '../job/job.js'
import type {JobRun} from '../job/last-run.js'
import {naturalOrder} from '../text/natural-order.js'
import {isInFuture} from '../time/clock.js'
import {formatDuration} from '../time/duration.js'
import {proxmox, type Diagnosis} from './finding.js'
import type {ListedVolume, StorageOnNode} from './storage-rules.js'

/** Maximum age of the newest backup. A weekly backup stays within it. */
const MAX_DAYS = 8
const DAY_MS = 24 * 60 * 60 * 1000

export interface BackupFacts {
  /** All guests of the cluster. */
  readonly guests: readonly Guest[]
  /** Names of the nodes to check. */
  readonly nodes: ReadonlySet<string>
  /** Must list only backups that are verified to belong to the current guest with that VMID. */
  readonly storages: readonly StorageOnNode[]
  /** VMIDs whose backups could not be verified. It is unknown whether these guests have one. */
  readonly unverified?: ReadonlySet<number>
  readonly jobs: readonly BackupJob[]
  readonly nowMs: number
  /** True for guests whose backups are watched elsewhere. */
  isCovered?(guest: Guest): boolean
}

/**
 * Reports guests that have no backup, only an old backup, or no backup job. Templates need no backup, and guests that
 * the autopilot backs up need no job.
 */
export function backupFindings({guests: all, jobs, nodes, nowMs, storages, ...facts}: BackupFacts): Diagnosis[] {
  const guests = all.filter(({template}) => !template)
  const places = storages.filter(({content}) => content.includes('backup'))
  const checked = guests.filter((guest) => nodes.has(guest.node) && facts.isCovered?.(guest) !== true)
  const ages = new Map(
    checked
      .filter(({node, vmid}) => isComplete(places, node) && facts.unverified?.has(vmid) !== true)
      .map((guest) => [guest, ageMs(guest, places, nowMs)]),
  )
  const lacking = (test: (age: number | undefined) => boolean) =>
    [...ages].flatMap(([guest, age]) => (test(age) ? [guest] : []))
  const problem = (
    some: readonly Guest[],
    about: Pick<Diagnosis, 'evidence' | 'message'>,
    words: readonly string[],
    options: readonly string[] = [],
  ): Diagnosis[] => {
    if (some.length === 0) return []
    const names = some.map((guest) => guestArgumentFor(guest, all))
    const storage = bestStorage(places, new Set(some.map(({node}) => node)))
    const selection = some.length === guests.length ? ['--all'] : names
    return [
      {
        severity: 'warning',
        subject: names.join(', '),
        ...about,
        ...(storage !== undefined && {
          fix: proxmox(...words, ...selection, '--storage', storage, ...options),
        }),
      },
    ]
  }

  const none = lacking((age) => age === undefined)
  const old = lacking((age) => age !== undefined && age > MAX_DAYS * DAY_MS)
  const oldest = Math.max(...old.map((guest) => ages.get(guest) ?? 0))
  const isInJob = (guest: Guest) =>
    jobs.some((job) => job.enabled && guestsOfJob(job, [guest]).length > 0) ||
    (ageMs(guest, places, nowMs, ({notes}) => isByAutopilot(notes)) ?? Infinity) <= MAX_DAYS * DAY_MS
  const searched = [...new Set(places.map(({storage}) => storage))].sort(naturalOrder)
  return [
    ...problem(none, {message: 'no backup', evidence: `searched ${searched.join(', ')}`}, ['backup', 'run']),
    ...problem(
      old,
      {
        message: `no backup in the last ${MAX_DAYS} days`,
        evidence: `the oldest is from ${formatDuration(oldest / 1000)} ago`,
      },
      ['backup', 'run'],
    ),
    ...problem(
      checked.filter((guest) => !isInJob(guest)),
      {message: 'not in a backup job', evidence: `${jobs.filter(({enabled}) => enabled).length} enabled jobs`},
      ['job', 'create'],
      ['--schedule', '02:00', '--keep-daily', '7', '--keep-weekly', '4'],
    ),
  ]
}

/** Jobs whose last run failed. */
export function jobFindings(
  jobs: readonly {readonly id: string; readonly enabled: boolean; readonly lastRun?: JobRun}[],
): Diagnosis[] {
  return jobs.flatMap(({enabled, id, lastRun}) =>
    enabled && lastRun?.state === 'failed'
      ? [
          {
            severity: 'error',
            subject: id,
            message: 'the last run of this backup job failed',
            evidence: `started at ${lastRun.startedAt}, ${lastRun.upids.join(', ')}`,
            fix: proxmox('job', 'run', id),
          },
        ]
      : [],
  )
}

/** Guests whose copy on another node is out of date. */
export function replicationFindings(
  runs: readonly ReplicationRun[],
  guests: readonly Guest[],
  nowMs: number,
): Diagnosis[] {
  return runs.flatMap(({error, failures, id, node, syncedAt, target, vmid}): Diagnosis[] => {
    if (failures === 0 && error === undefined) return []
    const guest = guests.find((candidate) => candidate.vmid === vmid)
    const age = syncedAt === undefined ? 'never copied' : `last copied ${formatDuration((nowMs - syncedAt) / 1000)} ago`
    return [
      {
        severity: 'error',
        subject: guest === undefined ? String(vmid) : guestArgumentFor(guest, guests),
        message: `replication to ${target} fails`,
        evidence: [error, age].filter(Boolean).join('; '),
        fix: proxmox('api', 'post', `/nodes/${node}/replication/${id}/schedule_now`),
      },
    ]
  })
}

/** A backup that has the VMID and type of a guest. It may still belong to another guest. */
export interface BackupCandidate {
  readonly node: string
  readonly volume: string
  /** ISO 8601. */
  readonly time: string
  readonly listed: ListedVolume
}

/** Returns the intact backups with the VMID and type of a guest, newest first. Backups dated in the future are omitted. */
export function backupCandidates(
  {type, vmid}: Guest,
  storages: readonly StorageOnNode[],
  nowMs: number,
): BackupCandidate[] {
  return storages
    .flatMap(({node, volumes = []}) =>
      volumes
        .filter((listed) => listed.vmid === vmid && listed.guestType === type && isGood(listed))
        .map((listed) => ({node, volume: listed.volume, time: listed.createdAt ?? '', listed})),
    )
    .filter(({time}) => time !== '' && !isInFuture(Date.parse(time), nowMs))
    .sort((a, b) => Date.parse(b.time) - Date.parse(a.time))
}

/** Age of the newest backup. */
function ageMs(
  guest: Guest,
  places: readonly StorageOnNode[],
  nowMs: number,
  counts: (volume: ListedVolume) => boolean = () => true,
): number | undefined {
  const newest = backupCandidates(guest, places, nowMs).find(({listed}) => counts(listed))
  return newest === undefined ? undefined : nowMs - Date.parse(newest.time)
}

function isGood({content, notes, verification, volume, ...rest}: ListedVolume): boolean {
  return (
    content === 'backup' &&
    !isSafetyCopy(volume, notes) &&
    isUsable({...rest, ...(verification !== undefined && {verified: verification === 'ok'})})
  )
}

/** True if all storages that can hold backups of a node's guests could be listed. */
function isComplete(places: readonly StorageOnNode[], node: string): boolean {
  return places.every(
    (place) =>
      (!place.shared && place.node !== node) ||
      places.some(
        (entry) =>
          entry.storage === place.storage && entry.volumes !== undefined && (entry.shared || entry.node === node),
      ),
  )
}

/** The best storage for backups from all these nodes: a backup server, else shared storage, else the one with the most free space. */
function bestStorage(places: readonly StorageOnNode[], nodes: ReadonlySet<string>): string | undefined {
  const able = places.filter(({available, node}) => available && nodes.has(node))
  const rank = ({shared, type}: StorageOnNode) => (type === 'pbs' ? 2 : shared ? 1 : 0)
  const free = ({totalBytes = 0, usedBytes = 0}: StorageOnNode) => totalBytes - usedBytes
  return able
    .filter(({storage}) => able.filter((entry) => entry.storage === storage).length === nodes.size)
    .sort((a, b) => rank(b) - rank(a) || free(b) - free(a))[0]?.storage
}
