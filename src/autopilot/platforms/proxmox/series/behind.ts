/** Keeps one warning in the ledger for each series that has fallen behind. */

import {compact} from '../../../../domain/compact.js'
import {hasReason, type Failure} from '../../../../domain/failure.js'
import {homelab} from '../../../../domain/text/advice.js'
import {shortList} from '../../../../domain/text/lines.js'
import {GRACE_SECONDS} from '../../../backup/catalog/schedule.js'
import {nextStep} from '../../../core/alert.js'
import type {Autopilot} from '../../../core/autopilot.js'
import {monitored} from '../../../core/settings/monitored.js'
import type {NextStep} from '../../../core/settings/notification.js'
import {StoredValue, type ValueStore} from '../../../core/state/stored-value.js'
import {recovered} from '../../../problems/ledger.js'
import type {Report} from '../../../problems/problem.js'
import type {Subject} from '../../../problems/subject.js'

/** A snapshot that a series did not take on schedule. */
export interface Miss {
  /** The guest's name or VMID. Empty if the series could not start at all. */
  readonly guest: string
  readonly failure: Failure
}

/** For each series, the guests that its last round has missed, and since when in ms since 1970. */
const MISSED = new StoredValue<readonly (readonly [guest: string, since: number])[]>('series-missed')

const MAX_NAMES = 4

/**
 * Records the misses of a round. As with backups, a series is behind once it has missed a guest twice in a row. A long
 * backup gets more time, because it would otherwise cause a warning every night.
 */
export function recordRound({ledger, state, timing}: Autopilot, series: string, misses: readonly Miss[]): void {
  const subject: Subject = {kind: 'snapshots', key: series, name: `snapshots ${series}`}
  const now = timing.now()
  state.transaction(() => {
    const before = new Map(MISSED.get(state, series))
    const wasBehind = ledger.find(subject) !== undefined
    const behind = misses.filter(({failure, guest}) => {
      // A round that could not start has missed every guest.
      const since = guest === '' ? [...before.values()][0] : (before.get(guest) ?? before.get(''))
      if (since === undefined) return false
      return wasBehind || !hasReason(failure, ['backup-job']) || now - since >= GRACE_SECONDS * 1000
    })
    const missed = misses.map(({guest}) => [guest, before.get(guest) ?? now] as const)
    if (missed.length === 0) MISSED.delete(state, series)
    else MISSED.set(state, series, missed)

    const reports = behind.length === 0 ? [] : [reportOf(subject, behind)]
    ledger.report([subject], reports, recovered('the series takes its snapshots again'))
  })
}

/** Returns since when a series has missed a guest, in ms since 1970. Undefined if its last round did not. */
export function missedSince(state: ValueStore, series: string, guest: string): number | undefined {
  const missed = new Map(MISSED.get(state, series))
  return missed.get(guest) ?? missed.get('')
}

/** Names the guests with the reason why each was missed. */
export function missesText(all: readonly Miss[]): string {
  const reasons = [...Map.groupBy(all, ({failure}) => failure.message)].map(([message, misses]) => {
    const guests = misses.map(({guest}) => guest).filter((guest) => guest !== '')
    const namesItself = guests.every((guest) => message.startsWith(`${guest} (`))
    return namesItself ? message : `${shortList(guests, MAX_NAMES)}: ${message}`
  })
  return shortList(reasons, MAX_NAMES)
}

function reportOf(subject: Subject, behind: readonly Miss[]): Report {
  const failures = behind.map(({failure}) => failure)
  const causes = compact(failures.map((failure) => outageOf(failure)))
  return {
    subject,
    code: 'cluster_problem',
    title: 'behind schedule',
    text: `the series is behind schedule: ${missesText(behind)}`,
    nextStep: stepFor(failures),
    ...(causes.length === failures.length && {causes}),
  }
}

function outageOf({details, kind}: Failure): Subject | undefined {
  if (kind === 'unreachable') return monitored('api')
  return kind === 'node-offline' && details?.node !== undefined ? monitored('node', details.node) : undefined
}

function stepFor(failures: readonly Failure[]): NextStep {
  const storage = failures.find((failure) => hasReason(failure, ['storage-full']))?.details?.storage
  if (storage !== undefined) return nextStep('To see what uses the space', homelab`proxmox storage usage ${storage}`)
  if (failures.some(({kind}) => kind === 'permission')) {
    return nextStep('To see the missing privileges', homelab`autopilot validate --online`)
  }

  return failures.some(({kind}) => kind === 'not-found' || kind === 'not-supported')
    ? nextStep('To change its guests', homelab`autopilot edit`)
    : nextStep('To see more', homelab`doctor`)
}
