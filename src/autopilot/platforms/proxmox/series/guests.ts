import {ok, safeTry, type ResultAsync} from 'neverthrow'
import {DEPLOYED_TAG} from '../../../../domain/backup/autopilot-disk.js'
import type {Failure} from '../../../../domain/failure.js'
import {byVmid, findGuestsByName, type Guest} from '../../../../domain/guest.js'
import type {Pve} from '../../../../repositories/pve.js'
import {Visibility} from '../../../../services/access/visibility.js'
import {Inventory} from '../../../../services/lookup/inventory.js'
import {parseExcept} from '../../../core/settings/known-guest.js'
import {ALL_GUESTS, type SnapshotSeries} from '../../../core/settings/series.js'
import type {AutopilotSettings} from '../../../core/settings/settings.js'
import {withoutTestGuests} from '../test-guests.js'

interface SeriesGuests {
  readonly guests: readonly Guest[]
  /** The names and VMIDs in the series that no guest has. */
  readonly unknown: readonly string[]
}

/**
 * Returns the guests of a series. Templates and the guests of restore tests never belong to one. Neither does the
 * autopilot's container, whose snapshots would hold on to deleted backups.
 */
export function guestsOfSeries(
  pve: Pve,
  {except = [], restoreTests}: AutopilotSettings,
  series: SnapshotSeries,
): ResultAsync<SeriesGuests, Failure> {
  return safeTry(async function* () {
    const {guests: all} = yield* pve.repository(Inventory).current({})
    const hasAll = series.guests.includes(ALL_GUESTS)
    const listed = series.guests.filter((text) => text !== ALL_GUESTS)
    const excluded = hasAll ? except.map(String) : []
    yield* pve.service(Visibility).checkSelectors([...listed, ...excluded], all)

    const isListed = yield* parseExcept(listed)
    const isExcluded = yield* parseExcept(excluded)
    const selected = all
      .filter(({tags, template}) => !template && !tags.includes(DEPLOYED_TAG))
      .filter((guest) => isListed(guest) || (hasAll && !isExcluded(guest)))
    return ok({
      guests: await withoutTestGuests(pve, selected.sort(byVmid), restoreTests.vmids),
      unknown: listed.filter((text) => !/[=~]/.test(text) && findGuestsByName(all, text).length === 0),
    })
  })
}
