/** Keeps a new guest from running before the firewall rules of its file exist. */

import {ok, type Result} from 'neverthrow'
import {fail, type Failure} from '../../../domain/failure.js'
import {isOn} from '../../../domain/resource/fields.js'
import {CLUSTER_FIREWALL, GUEST_FIREWALL} from '../../../domain/resource/firewall/format.js'
import type {Change} from '../../../domain/resource/resource.js'
import type {PlanContext} from '../kind.js'

function firewallChange({changes}: PlanContext, id: string): Change | undefined {
  return changes.find((change) => change.kind === GUEST_FIREWALL.format.kind && change.id === id)
}

/** Returns the change of a new guest's own firewall, if the guest is started. */
export function firewallBeforeStart({desired, id}: Change, context: PlanContext): Change | undefined {
  const {start, state} = desired.document
  const isStarted = isOn(start) || state === 'running' || desired.userData !== undefined
  return isStarted ? firewallChange(context, GUEST_FIREWALL.idOf(id)) : undefined
}

/** Fails with `refused` if the guest's rules may need changes of the cluster's firewall, which a plan makes last. */
export function checkFirewallIsReady(change: Change, context: PlanContext): Result<void, Failure> {
  if (!firewallBeforeStart(change, context) || !firewallChange(context, CLUSTER_FIREWALL)) return ok()
  return fail('refused', "it would start before the changes of the cluster's firewall, which its own rules may need", {
    hint: "Apply the file of the cluster's firewall first",
  })
}
