import {memoizeWeakly} from '../../../domain/memoize.js'
import {formatSizeMismatch} from '../../../domain/text/size.js'
import type {Damage, Measurement, Observation, Receipt, Replica, Condition} from '../../core/state/catalog-records.js'

interface Assessment {
  readonly condition: Exclude<Condition, 'stale'>
  /** Why the backup is not ok. */
  readonly reason?: string
  /** Set if the backup is in a damaged repository, but may itself be intact. */
  readonly isUncertain?: true
  /** Set if the backup was modified or temporarily missing since it was last read. */
  readonly hasChanged?: true
  /** Set if the backup is unverified only because its repository has earlier data that has not been read yet. */
  readonly usesUnreadData?: true
  /** True if the backup must be read to find out whether it is intact. */
  readonly needsRead: boolean
  /** When the backup was last read, in ms since 1970; 0 for never. */
  readonly readAt: number
  /** The verification result that determined the backup's condition, such as a failed checksum comparison. */
  readonly cause?: Observation
}

export interface Verdict extends Assessment {
  readonly evidence: readonly Observation[]
}

/**
 * If a backup has not been seen at its destination for this long, it becomes unverified. The daemon lists the
 * destinations four times an hour.
 */
const MAX_SCAN_AGE_MS = 3_600_000

/**
 * Decides whether a stored backup is ok. No other function decides this, so that status, alerts, retention and restores
 * always agree.
 * @param offlineMs how long the destination may be offline as planned, such as a USB disk that is connected once a week
 */
export function verdict(replica: Replica, now: number, offlineMs = 0): Verdict {
  const assessment = assess(replica)
  const seen = replica.observations.findLast(({kind}) => kind === 'scanned')
  const failed = replica.observations.findLast((observation) => observation.kind === 'scan-failed')
  const evidence = [assessment.cause, seen, failed].filter((observation) => observation !== undefined)

  const age = now - (seen?.at ?? Number.NEGATIVE_INFINITY)
  const isCurrent = failed === undefined ? age < MAX_SCAN_AGE_MS : failed.isOffline && age < offlineMs
  if (isCurrent || !isUsable(assessment)) return {...assessment, evidence}

  const {usesUnreadData: _, ...unseen} = assessment
  return {
    ...unseen,
    evidence,
    condition: 'unverified',
    reason: failed?.message ?? 'the autopilot has not recently checked that the backup still exists',
  }
}

/**
 * True if nothing is known to be wrong with a backup, so that it may be restored or copied. Unverified backups qualify,
 * because restores and copies verify the data as they read it.
 */
export function isUsable({condition}: Pick<Assessment, 'condition'>): boolean {
  return condition === 'ok' || condition === 'unverified'
}

/**
 * True if a backup was stored and read back, and is unchanged. Storing it again would gain nothing, even if it is not
 * `ok` yet because of the earlier data in its repository.
 */
export function isStored(replica: Replica): boolean {
  const {condition, usesUnreadData} = assess(replica)
  return condition === 'ok' || usesUnreadData === true
}

/**
 * Returns what was wrong with a backup's contents when it was made, such as an unmounted disk, or undefined. The
 * components are checked too, because backups of version 0.1.0 omit acknowledged findings.
 */
export function problemOf({components = [], findings = []}: Receipt): string | undefined {
  const finding = findings.find(({severity}) => severity === 'problem')
  return finding?.message ?? components.find(({problem}) => problem !== undefined)?.problem
}

/**
 * Derives the condition of a backup from its check results, regardless of their age. A damaged backup counts as intact
 * again only after a read that matches its recorded size and checksum, or after a restore test if it was stored wrong.
 */
export function assess(replica: Replica): Assessment {
  return assessOnce(replica)
}

const assessOnce = memoizeWeakly(assessAnew)

function assessAnew({observations, receipt}: Replica): Assessment {
  let data: Assessment = {
    condition: 'unverified',
    reason: `backup ${receipt.id} has not been verified yet`,
    needsRead: true,
    readAt: 0,
  }
  let fingerprint: string | undefined
  let missing: Observation | undefined
  let listedDamage: Damage | undefined
  let storedWrong: Assessment | undefined

  for (const observation of observations) {
    if (observation.kind === 'scanned' || observation.kind === 'scan-failed') continue
    if (observation.kind === 'missing') {
      missing = observation
      continue
    }

    if (observation.kind === 'restored') {
      storedWrong = undefined
      data = {condition: 'ok', needsRead: false, readAt: observation.at, cause: observation}
      continue
    }

    if (observation.kind === 'listed') {
      const isRewritten = fingerprint !== undefined && fingerprint !== observation.fingerprint
      // A damaged backup can become intact again. Backups in a deduplicating repository share data, so a later backup
      // may supply the missing pieces.
      const isRepaired = data.condition === 'damaged' && listedDamage !== undefined
      data = afterListing(data, receipt, observation, isRewritten || isRepaired || missing !== undefined)
      listedDamage = observation.damage
      missing = undefined
    } else {
      data = afterRead(data, receipt, observation)
    }

    if (observation.kind !== 'damaged') fingerprint = observation.fingerprint
    // No check of size or checksum clears wrong contents, not even after other damage has come and gone.
    if (wrongContentsFoundAt(data) !== undefined) storedWrong = data
    else if (storedWrong && data.condition !== 'damaged') data = {...storedWrong, needsRead: false, readAt: data.readAt}
  }

  const {readAt} = data
  if (missing) return {condition: 'missing', reason: `${receipt.id} is gone`, needsRead: false, readAt, cause: missing}

  const unread = observations.findLast((observation) => observation.kind === 'scanned')?.unread
  if (unread === undefined || data.condition !== 'ok') return data
  return {...data, condition: 'unverified', reason: unread, usesUnreadData: true}
}

/**
 * Returns the newest intact backup to base an incremental backup on. Incremental backups share data, so once wrong
 * contents are found in one, all backups made up to then are ruled out.
 */
export function intactParent(newestFirst: readonly Replica[]): Receipt | undefined {
  const since = Math.max(0, ...newestFirst.map((replica) => wrongContentsFoundAt(assess(replica)) ?? 0))
  return newestFirst.find((replica) => isStored(replica) && replica.receipt.time >= since)?.receipt
}

function wrongContentsFoundAt({cause}: Assessment): number | undefined {
  return cause?.kind === 'damaged' && cause.isStoredWrong === true ? cause.at : undefined
}

type Of<Kind> = Extract<Observation, {readonly kind: Kind}>

function afterListing(before: Assessment, receipt: Receipt, listed: Of<'listed'>, isRewritten: boolean): Assessment {
  const {readAt} = before
  const damage = listed.damage ?? mismatch(receipt, listed)
  if (damage !== undefined) return damaged(damage, listed, readAt)
  if (before.condition === 'damaged') {
    const mayBeRepaired = isRewritten || before.cause?.kind === 'listed'
    return {...before, needsRead: before.needsRead || mayBeRepaired}
  }

  const wasNeverRead = before.condition === 'unverified' && !before.hasChanged
  if (!isRewritten || wasNeverRead) return before

  const reason = `backup ${receipt.id} has changed since it was verified`
  return {condition: 'unverified', hasChanged: true, reason, needsRead: true, readAt, cause: listed}
}

function afterRead(before: Assessment, receipt: Receipt, read: Of<'damaged' | 'read'>): Assessment {
  const damage = read.kind === 'damaged' ? read : mismatch(receipt, read)
  if (damage !== undefined) return damaged(damage, read, read.at)

  // Some verifications compare only the size, because the Proxmox storage API has no checksums. Passing such a check
  // must not clear damage that a checksum test found earlier.
  const isPartial = read.kind === 'read' && read.checksum === undefined && receipt.checksum !== undefined
  if (isPartial && before.condition === 'damaged') return {...before, needsRead: false, readAt: read.at}
  return {condition: 'ok', needsRead: false, readAt: read.at, cause: read}
}

function damaged(damage: NonNullable<Of<'listed'>['damage']>, cause: Observation, readAt: number): Assessment {
  const {isUncertain, message} = damage
  return {condition: 'damaged', reason: message, needsRead: false, readAt, cause, ...(isUncertain && {isUncertain})}
}

function mismatch(receipt: Receipt, {checksum, sizeBytes}: Measurement): {readonly message: string} | undefined {
  const {id} = receipt
  if (checksum !== undefined && receipt.checksum !== undefined && checksum !== receipt.checksum) {
    return {message: `${id} was replaced by another backup with the same ID`}
  }

  return sizeBytes === undefined || sizeBytes === receipt.sizeBytes
    ? undefined
    : {message: `backup ${id} has ${formatSizeMismatch(sizeBytes, receipt.sizeBytes)}`}
}
