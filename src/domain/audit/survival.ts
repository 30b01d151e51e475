/** Question 5: would the backup survive the event that destroys the guest? */

import type {Backup} from '../backup/backup.js'
import {keepsLess} from '../backup/retention-change.js'
import {formatRetention, KEEP_RULES, keepsAll, type KeepRule} from '../backup/retention.js'
import {compact} from '../compact.js'
import type {Guest} from '../guest.js'
import {homelab} from '../text/advice.js'
import {runsPerDay} from '../time/calendar-event.js'
import {savedDisks} from './contents.js'
import {workingJobs} from './coverage.js'
import {storageNamed, type AuditedJob, type AuditFacts, type GuestFacts} from './facts.js'
import {backUpNow, problem, warning, type Fault} from './finding.js'
import {NEARLY_FULL, scheduleBackups, SUGGESTED_RETENTION} from './remedies.js'
import {isUnmounted, whereIsStorage, type Whereabouts} from './whereabouts.js'

const RULE_DAYS: Record<KeepRule, number> = {last: 0, hourly: 1 / 24, daily: 1, weekly: 7, monthly: 30, yearly: 365}
const FINGERPRINT = /^[\da-f]{2}(?::[\da-f]{2})+$/i

/** The storages of the guest's scheduled backups and of its newest backup. Leftovers on other storages are not judged. */
export function storagesInUse({backups, guest, service}: GuestFacts, facts: AuditFacts): string[] {
  const own = facts.storages.filter(({storage}) => storage === service?.storage)
  return [...new Set([...workingJobs(guest, facts), ...own, ...backups.slice(0, 1)].map(({storage}) => storage))]
}

/** True if the backup is encrypted, and its storage has a different key or none. */
export function hasOtherKey(backup: Backup, facts: AuditFacts): boolean {
  const options = storageNamed(facts, backup.storage)?.options
  return options !== undefined && lacksKeyOf(backup, options)
}

/** Like `hasOtherKey`, for a storage with these options. */
export function lacksKeyOf(
  {encrypted, keyFingerprint = ''}: Pick<Backup, 'encrypted' | 'keyFingerprint'>,
  options: Readonly<Record<string, unknown>>,
): boolean {
  if (encrypted !== true) return false
  if (options['encryption-key'] === undefined) return true

  const [current, used] = [String(options['encryption-key']).toLowerCase(), keyFingerprint.toLowerCase()]
  // A fingerprint can be shortened, or be just `1`.
  return FINGERPRINT.test(current) && FINGERPRINT.test(used) && !current.startsWith(used) && !used.startsWith(current)
}

export function survivalFaults(subject: GuestFacts, facts: AuditFacts): Fault[] {
  const {guest} = subject
  const jobs = workingJobs(guest, facts)
  const storages = storagesInUse(subject, facts)
  const unmounted = compact(storages.map((storage) => mountFault(storage, guest, facts)))
  return [
    ...(unmounted.length > 0 ? unmounted : locationFaults(storages, subject, facts)),
    ...storages.flatMap((storage) => keyFaults(storage, subject, facts)),
    ...compact(jobs.map(({storage}) => spaceFault(storage, subject, facts))),
    ...retentionFaults(jobs),
  ]
}

function mountFault(name: string, {node}: Guest, facts: AuditFacts): Fault | undefined {
  const storage = storageNamed(facts, name)
  if (storage === undefined || !isUnmounted(storage, node, facts)) return undefined
  return warning(
    'not-mounted',
    `backups on ${name} land on the node's system disk, because nothing is mounted at ${storage.options['path']}`,
    {
      advice:
        'Mount the disk or share. Then set the storage option is_mountpoint, so that backups fail when it is missing.',
    },
  )
}

function locationFaults(storages: readonly string[], subject: GuestFacts, facts: AuditFacts): Fault[] {
  const {guest} = subject
  if (storages.length === 0) return []

  const places = storages.map((storage) => whereIsStorage(storage, guest.node, facts))
  const isKnown = storages.every((storage) => storageNamed(facts, storage) !== undefined)
  if (!isKnown || !places.every(({nodes}) => nodes.includes(guest.node))) {
    return sameStorageFaults(storages, places, subject, facts)
  }

  const names = storages.join(' and ')
  const remedy = scheduleBackups(guest, facts)
  if (places.every(({guests}) => guests.includes(guest))) {
    return [problem('stored-in-itself', `runs the server of ${names}, which holds its only backups`, remedy)]
  }

  return [warning('same-node', `backed up only to ${names}, which would be lost together with the node`, remedy)]
}

function sameStorageFaults(
  storages: readonly string[],
  places: readonly Whereabouts[],
  {config = {}, guest}: GuestFacts,
  facts: AuditFacts,
): Fault[] {
  function holdsAllBackups(name: string): boolean {
    // Each node has its own instance of a local storage.
    const {nodes: needed} = whereIsStorage(name, guest.node, facts)
    return places.every((place) => place.storages.includes(name) && needed.every((node) => place.nodes.includes(node)))
  }

  if (!savedDisks(guest.type, config).some(({storage}) => storage !== undefined && holdsAllBackups(storage))) return []

  const reason = `backed up only to ${storages.join(' and ')}, whose server also holds the original disks`
  const advice =
    'Add a job that writes to another machine. If the server already copies its backups elsewhere, ignore this finding.'
  return [warning('same-storage', reason, {advice})]
}

function keyFaults(name: string, subject: GuestFacts, facts: AuditFacts): Fault[] {
  const faults: Fault[] = []
  const {options = {}} = storageNamed(facts, name) ?? {}
  const file = `/etc/pve/priv/storage/${name}.enc`
  const backups = subject.backups.filter(({storage}) => storage === name)
  const firstLocked = backups.findIndex((backup) => hasOtherKey(backup, facts))
  const advice = `Find the earlier key, and keep it safe. It may still be in ${file}.old.`
  const lacksKey = 'a key that the storage no longer has'
  if (firstLocked === 0) {
    faults.push(
      problem('key-mismatch', `the newest backup on ${name} needs ${lacksKey}`, {advice, fix: backUpNow(name)}),
    )
  }

  if (firstLocked > 0) faults.push(warning('key-mismatch', `older backups on ${name} need ${lacksKey}`, {advice}))
  if (options['encryption-key'] !== undefined && options['master-pubkey'] === undefined) {
    faults.push(
      warning(
        'key-only-on-nodes',
        `backups on ${name} are encrypted, and the nodes may have the only copy of the key`,
        {
          advice: `Keep a copy of ${file} outside the cluster. Then ignore this finding.`,
        },
      ),
    )
  }

  return faults
}

function spaceFault(name: string, {backups, guest}: GuestFacts, facts: AuditFacts): Fault | undefined {
  const usage = facts.usage.find(({node, storage}) => storage === name && node === guest.node)
  const {shared, totalBytes = 0, type, usedBytes = 0} = usage ?? {}
  if (totalBytes === 0) return undefined

  // vzdump prunes after it has written the new archive. A backup server stores only what has changed.
  const neededBytes = type === 'pbs' ? 0 : (backups.find(({storage}) => storage === name)?.sizeBytes ?? 0)
  if (usedBytes < totalBytes * NEARLY_FULL && usedBytes + neededBytes <= totalBytes) return undefined

  const reason = `storage ${shared ? name : `${name} on ${guest.node}`} is ${Math.floor((100 * usedBytes) / totalBytes)}% full, so the next backup may not fit`
  return warning('storage-nearly-full', reason, {advice: 'Free some space, or keep fewer backups.'})
}

function retentionFaults(jobs: readonly AuditedJob[]): Fault[] {
  const prunes = ({keep = {}, options}: AuditedJob) => !keepsAll(keep) && String(options['remove']) !== '0'
  const keepsOne = (job: AuditedJob) =>
    prunes(job) && !job.protected && KEEP_RULES.reduce((sum, rule) => sum + (job.keep?.[rule] ?? 0), 0) === 1
  if (jobs.every(keepsOne)) {
    return jobs.map((job) =>
      warning(
        'keeps-one-backup',
        `job ${job.id} keeps one backup, so the next run after any damage replaces the last good one`,
        {
          fix: () => homelab`proxmox job set ${job.id} ${SUGGESTED_RETENTION}`,
        },
      ),
    )
  }

  // Retention ignores which job made a backup. If jobs prune each other's, the one with the shortest history does the harm.
  for (const job of jobs.filter(prunes).toSorted((a, b) => historyDays(a) - historyDays(b))) {
    const {id, keep = {}, storage} = job
    const keepsMore = (other: AuditedJob) => !prunes(other) || keepsLess(keep, other.keep ?? {})
    const victim = jobs.find((other) => other.storage === storage && !other.protected && keepsMore(other))
    if (victim === undefined) continue

    // Jobs that prune each other's backups are one cause, so the first conflict is enough.
    const reason = `job ${id} also prunes the backups of job ${victim.id} on ${storage}, by its own rule ${formatRetention(keep)}`
    return [warning('retention-conflict', reason, {advice: 'Give both jobs the same retention, or separate storages.'})]
  }

  return []
}

/** Roughly how far back the backups of a job reach under its own policy. */
function historyDays({keep = {}, schedule}: AuditedJob): number {
  const daysBetweenRuns = 1 / runsPerDay(schedule)
  return KEEP_RULES.reduce((days, rule) => days + (keep[rule] ?? 0) * Math.max(RULE_DAYS[rule], daysBetweenRuns), 0)
}
