/** Question 4: is the backup this guest's, and is it intact? */

import type {Backup} from '../backup/backup.js'
import {hasReason} from '../failure.js'
import {homelab, prose} from '../text/advice.js'
import {formatSize} from '../text/size.js'
import {isInFuture} from '../time/clock.js'
import {DAY_MS} from '../time/duration.js'
import {workingJobs} from './coverage.js'
import {storageNamed, timeOf, type AuditFacts, type GuestFacts, type InspectedBackup} from './facts.js'
import {backUpNow, problem, warning, type Fault} from './finding.js'
import {madeElsewhere} from './lifetime.js'
import {hasOtherKey, storagesInUse} from './survival.js'

/** With a weekly verify job, a backup server that has backups of this age has verified some. */
const FIRST_VERIFICATION_MS = 6 * DAY_MS
/** A monthly verify job stays within this time. */
const NEXT_VERIFICATION_MS = 32 * DAY_MS
/** The usual size of a backup is the median of this many earlier ones. */
const SIZE_SAMPLES = 5

export function integrityFaults(subject: GuestFacts, facts: AuditFacts): Fault[] {
  const byStorage = Map.groupBy(subject.backups, ({storage}) => storage)
  const faults = storagesInUse(subject, facts).flatMap((storage) => {
    const [newest, ...older] = byStorage.get(storage) ?? []
    const foreign = foreignFault(subject, storage, newest, facts)
    if (newest === undefined) return [foreign]
    return [
      // Another guest's backups would distort the usual size.
      foreign ?? sizeFault(newest, older),
      damageFault(newest, older, facts),
      verificationFault(storage, [newest, ...older], facts),
      checksumFault(newest, subject, facts),
    ]
  })
  return [...faults, futureFault(subject, facts)].filter((fault) => fault !== undefined)
}

function foreignFault(
  {foreign}: GuestFacts,
  storage: string,
  own: Backup | undefined,
  facts: AuditFacts,
): Fault | undefined {
  const others = foreign.filter((backup) => backup.storage === storage)
  const [newest] = others
  if (newest === undefined) return undefined
  if ((own !== undefined && timeOf(newest) > timeOf(own)) || madeElsewhere(facts)(newest)) {
    const reason = `another cluster writes backups with the same VMID to ${storage}, so each can prune the other's`
    return warning('vmid-shared', reason, {advice: 'Give each cluster its own folder or namespace.'})
  }

  if (others.some((backup) => backup.protected)) return undefined
  return warning(
    'vmid-reused',
    `${storage} has backups of an earlier guest with this VMID, which new backups will replace`,
    {
      advice: 'Protect the last one if you still need it.',
      fix: () => homelab`proxmox backup protect ${newest.volume}`,
    },
  )
}

function damageFault(newest: InspectedBackup, older: readonly Backup[], facts: AuditFacts): Fault | undefined {
  const {storage, unreadable, verified, volume} = newest
  const advice = `Check the disks of ${storage}.`
  const remedy = {advice, fix: backUpNow(storage), volume}
  if (verified === false) {
    return problem('backup-damaged', `the newest backup on ${storage} failed verification`, remedy)
  }

  if (unreadable !== undefined && !hasOtherKey(newest, facts)) {
    if (!hasReason(unreadable, ['archive-damaged'])) {
      return warning('not-checked', unreadable.message.replace(newest.volume, `on ${storage}`))
    }

    return problem('backup-damaged', `the newest backup on ${storage} is damaged: ${unreadable.message}`, remedy)
  }

  const damaged = older.find((backup) => backup.verified === false)
  if (damaged === undefined) return undefined
  return warning('older-backup-damaged', `older backups on ${storage} failed verification`, {
    advice,
    volume: damaged.volume,
  })
}

function verificationFault(storage: string, backups: readonly Backup[], facts: AuditFacts): Fault | undefined {
  if (storageNamed(facts, storage)?.type !== 'pbs' || backups.some(({detailsHidden}) => detailsHidden)) return undefined

  const lastVerified = backups.findIndex(({verified}) => verified !== undefined)
  const waiting = lastVerified === -1 ? backups.at(-1) : backups[lastVerified - 1]
  if (waiting === undefined) return undefined

  const hasVerified = facts.backups.some((backup) => backup.storage === storage && backup.verified !== undefined)
  const waitedMs = facts.nowMs - timeOf(waiting)
  // With a short retention, no backup gets old. The task history then shows how long backups have been made.
  const isNever = waitedMs > FIRST_VERIFICATION_MS || (waitedMs > DAY_MS && hasOldRuns(facts))
  if (hasVerified ? waitedMs <= NEXT_VERIFICATION_MS : !isNever) return undefined

  const reason = `${storage} does not verify its backups, so damage would go unnoticed`
  return warning('not-verified', reason, {advice: 'Add a verify job to the datastore in Proxmox Backup Server.'})
}

function hasOldRuns({nodes, nowMs}: AuditFacts): boolean {
  const tasks = [...nodes.values()].flatMap(({history}) => history?.tasks ?? [])
  return tasks.some(({startedAt, type}) => type === 'vzdump' && nowMs - Date.parse(startedAt) > NEXT_VERIFICATION_MS)
}

function sizeFault({format, sizeBytes, storage, volume}: Backup, older: readonly Backup[]): Fault | undefined {
  // For a VM, a backup server lists the size of the disks, whatever they contain.
  if (sizeBytes === undefined || format === 'pbs-vm') return undefined

  const sizes = older
    .filter((backup) => backup.format === format)
    .slice(0, SIZE_SAMPLES)
    .map((backup) => backup.sizeBytes ?? 0)
  const usual = sizes.sort((a, b) => a - b)[Math.floor(sizes.length / 2)] ?? 0
  if (sizeBytes >= usual / 2) return undefined

  const reason = `the newest backup on ${storage} has ${formatSize(sizeBytes)} instead of the usual ${formatSize(usual)}`
  const advice = prose`Unless you deleted data on purpose, protect an older backup, and run "${homelab`proxmox backup test`}".`
  return (sizeBytes < usual / 10 ? problem : warning)('backup-shrank', reason, {advice, volume})
}

/** Only the compression format has a checksum of the data. An uncompressed archive restores a flipped bit without an error. */
function checksumFault({storage, volume}: Backup, {guest}: GuestFacts, facts: AuditFacts): Fault | undefined {
  if (!/\.(?:tar|vma)$/.test(volume)) return undefined

  const job = workingJobs(guest, facts).find(
    (candidate) => candidate.storage === storage && (candidate.compress ?? '0') === '0',
  )
  const reason = `the newest backup on ${storage} is uncompressed, so it has no checksum that would reveal damage`
  return warning('no-checksum', reason, {
    fix: job === undefined ? backUpNow(storage) : () => homelab`proxmox job set ${job.id} --compress zstd`,
  })
}

function futureFault({guest}: GuestFacts, {backups, nowMs}: AuditFacts): Fault | undefined {
  const newest = backups.find(({type, vmid}) => vmid === guest.vmid && type === guest.type)
  if (newest === undefined || !isInFuture(timeOf(newest), nowMs)) return undefined

  const reason = `a backup on ${newest.storage} is dated in the future, so its age is unknown`
  return warning('not-checked', reason, {advice: 'Check the clocks and time zones of the nodes.'})
}
