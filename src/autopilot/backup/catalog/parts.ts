/** Which components of a service that is no Proxmox guest are parts, and which of those are waived. */

import {isWithin} from '../../core/programs/paths.js'
import type {Component} from '../../core/settings/component.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import {isPassedThroughDevice} from '../../core/settings/stored-messages.js'

type Waivers = Pick<ServiceSettings, 'excludedMounts' | 'notBackedUp'>

/** Our own backups and secrets are left out by design, and nobody has to waive them. */
export function isPart(component: Component, {excludedMounts = [], notBackedUp = []}: Waivers): boolean {
  const {isIntended, leftOut, name} = component
  if (leftOut === undefined) return true
  return isIntended ? [...excludedMounts, ...notBackedUp].includes(name) : !isPassedThroughDevice(component)
}

/** True if the owner has said that a component needs no backup. */
export function isWaived({containerPath, isIntended, name}: Component, {notBackedUp = []}: Waivers): boolean {
  if (isIntended === true || notBackedUp.includes(name)) return true
  return (
    containerPath !== undefined && notBackedUp.some((entry) => entry.startsWith('/') && isWithin(containerPath, entry))
  )
}

/** The entry in `not_backed_up` that waives a component. Updates read the same entry. */
export function waiverFor({containerPath, name}: Component): string {
  return containerPath ?? name
}

/** The parts that a backup names as left out, and that nobody has waived. */
export function unsavedParts(components: readonly Component[], waivers: Waivers): Component[] {
  return components.filter(
    (component) => component.leftOut !== undefined && isPart(component, waivers) && !isWaived(component, waivers),
  )
}
