import {failure, hasReason, type Failure} from '../../../../domain/failure.js'
import {findGuestsByName, guestNameOrId, type Guest} from '../../../../domain/guest.js'
import {nextScheduled} from '../../../../domain/time/schedule.js'
import type {Pve} from '../../../../repositories/pve.js'
import {listSnapshots} from '../../../../services/snapshot/shared.js'
import type {Autopilot} from '../../../core/autopilot.js'
import type {SnapshotSeries} from '../../../core/settings/series.js'
import {checkNotPaused} from '../../../core/state/pause.js'
import {recordRound, type Miss} from './behind.js'
import {guestsOfSeries} from './guests.js'
import {rotateSnapshots} from './take.js'

const RETRY_MS = 2 * 60_000
/** How long a round waits for busy guests, unless the next round is due earlier. */
const MAX_WAIT_MS = 3_600_000

/** What a round has done with each guest so far, by VMID. `unable` is a guest that never could take snapshots. */
type Outcomes = Map<number, Miss | 'taken' | 'unable'>

/** Takes the snapshots of the series that the daemon's scheduler starts. */
export class SeriesRounds {
  private readonly running = new Set<string>()
  /** Series take turns, because two that are due together would find each other's lock on a guest. */
  private turn: Promise<unknown> = Promise.resolve()

  /** @param log writes a line to the daemon's log */
  constructor(
    private readonly autopilot: Autopilot,
    private readonly log: (text: string) => void,
  ) {}

  /** Takes one snapshot of each guest of a series. A busy guest is tried again, so a nightly backup costs it none. */
  async run({name, schedule}: SnapshotSeries, signal: AbortSignal): Promise<void> {
    if (this.running.has(name)) return

    const {settings, timing} = this.autopilot
    const nextMs = (nextScheduled(schedule, timing.now() / 1000, settings.timeZone) ?? Infinity) * 1000
    const retries = Math.floor(Math.min(MAX_WAIT_MS, nextMs - timing.now()) / RETRY_MS)
    const outcomes: Outcomes = new Map()
    this.running.add(name)
    try {
      for (let retry = 0; ; retry++) {
        const attempt = this.turn.then(() => this.attempt(name, outcomes, signal))
        this.turn = Promise.allSettled([attempt])
        const misses = await attempt
        if (misses === undefined || signal.aborted) return

        const hasTime = retry < retries && timing.now() + 2 * RETRY_MS <= nextMs
        if (!hasTime || !misses.some(isBusy)) return this.finish(name, misses)

        await timing.sleep(RETRY_MS, signal)
      }
    } finally {
      this.running.delete(name)
    }
  }

  private finish(name: string, misses: readonly Miss[]): void {
    for (const {failure: failed, guest} of misses) {
      this.log(`snapshots ${name}: skipped${guest === '' ? '' : ` ${guest}`}: ${failed.message}`)
    }

    recordRound(this.autopilot, name, misses)
  }

  /** Handles the guests that are left, and returns all misses of the round. Undefined if the round is called off. */
  private async attempt(name: string, outcomes: Outcomes, signal: AbortSignal): Promise<Miss[] | undefined> {
    // The series may have been changed or removed while the round was waiting.
    const autopilot = this.autopilot.fresh()
    const {installation, settings, timing} = autopilot
    const series = settings.snapshotSeries?.find((candidate) => candidate.name === name)
    if (series === undefined || signal.aborted) return undefined
    if (checkNotPaused(installation.stateFolder, timing.now()).isErr()) return undefined

    const pve = await autopilot.cluster()
    if (pve.isErr()) return [{guest: '', failure: pve.error}]

    const found = await guestsOfSeries(pve.value, settings, series)
    if (found.isErr()) return [{guest: '', failure: found.error}]

    const {guests, unknown} = found.value
    for (const guest of guests) {
      const before = outcomes.get(guest.vmid)
      if (signal.aborted || (before !== undefined && (typeof before === 'string' || !isBusy(before)))) continue

      const rotated = await rotateSnapshots(autopilot, pve.value, guest, series)
      if (rotated.isOk()) {
        const {deleted, taken} = rotated.value
        const deletion = deleted.length === 0 ? '' : `, deleted ${deleted.join(', ')}`
        this.log(`snapshots ${name}: took ${taken} of ${guestNameOrId(guest)}${deletion}`)
        outcomes.set(guest.vmid, 'taken')
      } else {
        const isUnable = await neverCould(pve.value, guest, series, rotated.error)
        outcomes.set(guest.vmid, isUnable ? 'unable' : {guest: guestNameOrId(guest), failure: rotated.error})
      }
    }

    const all = guests.map(({vmid}) => outcomes.get(vmid))
    const misses = [
      ...all.filter((outcome) => typeof outcome === 'object'),
      ...unknown.map((guest) => ({guest, failure: failure('not-found', 'no such guest')})),
    ]
    if (misses.length > 0 || all.includes('taken')) return misses
    return [
      {
        guest: '',
        failure: failure('not-found', `no guest that can take snapshots matches ${series.guests.join(', ')}`),
      },
    ]
  }
}

function isBusy({failure: {kind}}: Miss): boolean {
  return kind === 'locked'
}

/**
 * True for a guest that only `all` or a selector has brought in, and whose disks have never allowed snapshots. It would
 * keep the warning open forever.
 */
async function neverCould(pve: Pve, guest: Guest, series: SnapshotSeries, failed: Failure): Promise<boolean> {
  if (!hasReason(failed, ['storage-feature'])) return false
  if (series.guests.some((text) => findGuestsByName([guest], text).length > 0)) return false

  const listed = await listSnapshots(pve, guest)
  return listed.isOk() && !listed.value.snapshots.some((snapshot) => snapshot.series === series.name)
}
