import {ok, safeTry, type ResultAsync} from 'neverthrow'
import {fail, hasReason, type Failure} from '../../../domain/failure.js'
import {findGuestsByName, guestLabel, guestNameOrId, type Guest} from '../../../domain/guest.js'
import {PlaceIndex, snapshotMigrationBlocker} from '../../../domain/placement/reach.js'
import {homelab, prose, type Prose} from '../../../domain/text/advice.js'
import {counted, shortList} from '../../../domain/text/lines.js'
import type {Pve} from '../../../repositories/pve.js'
import {PlacementFactsService} from '../../../services/placement/facts.js'
import type {Autopilot} from '../../core/autopilot.js'
import type {SnapshotSeries} from '../../core/settings/series.js'
import {guestsOfSeries} from '../../platforms/proxmox/series/guests.js'
import {checkPoolSpace} from '../../platforms/proxmox/series/obstacles.js'
import {planSeriesSnapshot} from '../../platforms/proxmox/series/take.js'

const MAX_NAMES = 8

/**
 * Checks a new series without taking a snapshot, and returns a sentence about its guests. Fails with `not-found` for an
 * unknown guest, and if no guest could get a snapshot.
 */
export function trySeries(
  autopilot: Autopilot,
  series: SnapshotSeries,
  warnings: Prose[],
): ResultAsync<string, Failure> {
  const hint = prose`To list the guests: ${homelab`proxmox cluster resources`}`
  return safeTry(async function* () {
    const pve = yield* await autopilot.cluster()
    const {guests, unknown} = yield* guestsOfSeries(pve, autopilot.settings, series)
    if (unknown.length > 0) return fail('not-found', `--guests: no guest is named ${unknown.join(', ')}`, {hint})

    const able: Guest[] = []
    for (const guest of guests) {
      const plan = await planSeriesSnapshot(pve, guest, series, autopilot.timing.now())
      if (plan.isErr() && hasReason(plan.error, ['storage-feature'])) {
        const isNamed = series.guests.some((text) => findGuestsByName([guest], text).length > 0)
        const effect = isNamed ? 'The series will warn until you fix that, or leave it out' : 'The series skips it'
        warnings.push(`${plan.error.message}. ${effect}`)
        continue
      }

      able.push(guest)
      const space = await checkPoolSpace(pve, guest)
      if (space.isErr()) warnings.push(`${guestLabel(guest)} is skipped while ${space.error.message}`)
    }

    if (able.length === 0) {
      return fail('not-found', `--guests: no guest that can take snapshots matches ${series.guests.join(', ')}`, {hint})
    }

    warnings.push(...(yield* migrationWarnings(pve, able)))
    const names = shortList(able.map(guestNameOrId), MAX_NAMES)
    return ok(`the daemon will keep ${counted(series.keep, 'snapshot')} of ${names}`)
  })
}

function migrationWarnings(pve: Pve, guests: readonly Guest[]): ResultAsync<string[], Failure> {
  const isIncluded = ({vmid}: Pick<Guest, 'vmid'>): boolean => guests.some((guest) => guest.vmid === vmid)
  return pve
    .service(PlacementFactsService)
    .read(isIncluded)
    .map((facts) => {
      const index = new PlaceIndex(facts)
      const tied = facts.guests.filter((guest) => {
        if (!isIncluded(guest) || guest.needs === undefined) return false
        return snapshotMigrationBlocker({...guest, needs: {...guest.needs, snapshots: true}}, index) !== undefined
      })
      if (tied.length === 0 || facts.nodes.length < 2) return []

      const names = shortList(tied.map(guestNameOrId), MAX_NAMES)
      return [
        `snapshots on local storage block the migration of ${names}. migrate, node drain and upgrade-nodes will offer to delete those of the series`,
      ]
    })
}
