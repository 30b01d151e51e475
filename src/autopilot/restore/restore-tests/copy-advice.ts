import {homelab, prose, type Prose} from '../../../domain/text/advice.js'
import {newestIntact} from '../../backup/lookup.js'
import type {Autopilot} from '../../core/autopilot.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import {copyTargets, isActive, isInCluster, storesFiles} from '../../core/settings/target.js'
import {StoredValue} from '../../core/state/stored-value.js'

/** Set for each destination whose test has been recommended. */
const RECOMMENDED = new StoredValue<true>('copy-test-recommended')

/**
 * Recommends a test of the guests at a folder or repository, because scheduled tests never download them. Returns
 * undefined if there is no guest among the services, and after the first time for a destination.
 */
export function recommendCopyTest(
  {state}: Pick<Autopilot, 'state'>,
  destination: string,
  services: readonly ServiceSettings[],
): Prose | undefined {
  const guest = services.find((service) => isInCluster(service))
  if (guest === undefined || RECOMMENDED.get(state, destination)) return undefined

  RECOMMENDED.set(state, destination, true)
  return prose`scheduled restore tests do not download guests from ${destination}. Test a copy once: ${homelab`autopilot backup test ${guest.name} --from ${destination}`}`
}

/** Returns `recommendCopyTest` for the destinations that have a copy, such as those added by editing the config file. */
export function recommendCopyTests(autopilot: Autopilot): Prose[] {
  const {settings} = autopilot
  return copyTargets(settings, settings.services)
    .filter(isActive)
    .filter((target) => storesFiles(target.destination.backup) && newestIntact(autopilot, target) !== undefined)
    .flatMap(({destination, service}) => recommendCopyTest(autopilot, destination.name, [service]) ?? [])
}
