import {ok, type Result} from 'neverthrow'
import {fail, type Failure} from '../../domain/failure.js'
import {homelab, prose, sentences, type Prose} from '../../domain/text/advice.js'
import type {BundleContent} from '../core/drivers/source.js'
import type {Component} from '../core/settings/component.js'
import {CLUSTER_EXPORT} from '../core/settings/target.js'
import type {Receipt} from '../core/state/catalog-records.js'

/**
 * Name of the metadata entry that lists the guests in a recovery bundle. Its `identity` field holds their VMIDs,
 * separated by spaces.
 */
const GUESTS = 'guests'
const REASON = 'lost-guests'

export const LOST_GUESTS_STEP = prose`To restore those guests: ${homelab`autopilot recover`}. If they are no longer needed: ${homelab`autopilot backup run ${CLUSTER_EXPORT}`}`

export function guestComponents({vmids}: BundleContent): Component[] {
  return vmids.bundled.length === 0 ? [] : [{name: GUESTS, identity: vmids.bundled.join(' ')}]
}

/**
 * Fails with `refused` if many guests in the previous recovery bundle no longer exist. After a disaster, a new bundle
 * would omit those guests, and they would never be recovered.
 * @param isOwn true if this installation has stored a bundle at the destination before. If false, even one missing
 * guest fails the check.
 */
export function checkNoLostGuests(
  previous: Receipt | undefined,
  {vmids}: BundleContent,
  isOwn: boolean,
): Result<void, Failure> {
  const before = previous?.components?.find(({name}) => name === GUESTS)?.identity?.split(' ') ?? []
  const lost = before.map(Number).filter((vmid) => !vmids.existing.includes(vmid))
  const tolerated = isOwn ? Math.max(1, before.length / 2) : 0
  if (lost.length <= tolerated) return ok()

  const message = `the previous recovery bundle (config backup) is kept, because it lists guests that are missing from the cluster (${lost.join(', ')})`
  return fail('refused', message, {hint: LOST_GUESTS_STEP, details: {reason: REASON}})
}

/** Returns the warning for a recovery bundle that was not stored. It has advice only if the user has to decide. */
export function bundleWarning(failed: Failure): Prose {
  return sentences(failed.message, isLostGuests(failed) && failed.hint)
}

export function isLostGuests({details}: Failure): boolean {
  return details?.reason === REASON
}
