import {ok, safeTry, type ResultAsync} from 'neverthrow'
import type {Failure} from '../../../../domain/failure.js'
import {guestNameOrId, type Guest} from '../../../../domain/guest.js'
import type {Snapshot} from '../../../../domain/snapshot/snapshot.js'
import {listSnapshots} from '../../../../services/snapshot/shared.js'
import type {Autopilot} from '../../../core/autopilot.js'
import type {SnapshotSeries} from '../../../core/settings/series.js'
import {missedSince} from './behind.js'
import {guestsOfSeries} from './guests.js'
import {seriesStep} from './rounds.js'

/** What one series has done for one guest. */
export interface GuestSeries extends SnapshotSeries {
  /** Newest first. */
  readonly snapshots: readonly Snapshot[]
  /** Set if the last round took no snapshot of the guest. `since` is in ms since 1970. */
  readonly missed?: {readonly since: number; readonly reason: string} | undefined
}

/** Returns the series that cover a guest. Passes on the failures of API requests. */
export function seriesOfGuest(autopilot: Autopilot, guest: Guest): ResultAsync<GuestSeries[], Failure> {
  const {settings, state} = autopilot
  return safeTry(async function* () {
    const pve = yield* await autopilot.cluster()
    const {snapshots} = yield* listSnapshots(pve, guest)
    const found: GuestSeries[] = []
    for (const series of settings.snapshotSeries ?? []) {
      const {guests} = yield* guestsOfSeries(pve, settings, series)
      if (!guests.some(({vmid}) => vmid === guest.vmid)) continue

      const since = missedSince(state, series.name, guestNameOrId(guest))
      const rounds = state.stepsOf(seriesStep(series).name, 2, ['snapshots'])
      const reason = rounds.find(({outcome}) => outcome === 'failed')?.result?.message ?? 'the reason is unknown'
      found.push({
        ...series,
        snapshots: snapshots.filter((snapshot) => snapshot.series === series.name).toReversed(),
        missed: since === undefined ? undefined : {since, reason},
      })
    }

    return ok(found)
  })
}
