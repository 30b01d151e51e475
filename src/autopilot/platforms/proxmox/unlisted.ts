import type {Result} from 'neverthrow'
import type {Failure} from '../../../domain/failure.js'
import type {Guest} from '../../../domain/guest.js'
import {isNameUnknown} from '../../../domain/guest/nameless.js'
import {Inventory} from '../../../services/lookup/inventory.js'
import type {Autopilot} from '../../core/autopilot.js'
import {isListedAs} from '../../core/settings/known-guest.js'
import {isInCluster} from '../../core/settings/target.js'
import {withoutTestGuests} from './test-guests.js'

/**
 * Returns the guests that the config file does not list, except templates and test guests. Fails with the connection or
 * API failure if the cluster cannot be read.
 */
export async function unlistedGuests(autopilot: Autopilot): Promise<Result<readonly Guest[], Failure>> {
  const {restoreTests, services, skipped} = autopilot.settings
  const listed = [...services, ...skipped].filter((service) => isInCluster(service))
  return (await autopilot.cluster()).asyncAndThen((pve) =>
    pve
      .repository(Inventory)
      .current({})
      .map(({guests}) => {
        const unlisted = guests.filter(
          (guest) => !isNameUnknown(guest) && !guest.template && !listed.some((service) => isListedAs(service, guest)),
        )
        return withoutTestGuests(pve, unlisted, restoreTests.vmids, [], () => true)
      }),
  )
}
