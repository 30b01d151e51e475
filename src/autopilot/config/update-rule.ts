/** The part of `updates.services: all` that the config file alone decides. `proxmox/update-obstacles.ts` has the rest. */

import type {KnownGuest} from '../core/settings/known-guest.js'
import type {ServiceSettings} from '../core/settings/settings.js'
import {isInCluster} from '../core/settings/target.js'
import {EXCEPTED, type UpdateRule, type UpdateWaits} from '../core/settings/update.js'

/** Gives the guests and Compose projects that have no `update` key a strategy, unless they are excepted. */
export function withUpdateRule(
  services: readonly ServiceSettings[],
  rule: UpdateRule | undefined,
  waits: UpdateWaits,
): ServiceSettings[] {
  const defaults = {...waits, isByRule: true, restart: false, snapshot: true} as const
  return services.map((service): ServiceSettings => {
    const isCovered = isInCluster(service) || service.compose !== undefined
    if (rule === undefined || service.update !== undefined || service.isGone || !isCovered) return service
    if (isExcepted(service, rule)) return {...service, whyNotUpdated: EXCEPTED}

    // Rolling back the update of one service would also undo that of the other.
    const twins = services.filter(({vmid}) => vmid !== undefined && vmid === service.vmid).filter(({isGone}) => !isGone)
    const owner = twins.find((twin) => twin.update !== undefined || isExcepted(twin, rule)) ?? twins[0] ?? service
    if (owner !== service) return {...service, whyNotUpdated: `it is the same guest as ${owner.name}`}
    return {...service, update: {...defaults, strategy: isInCluster(service) ? 'detected' : 'compose'}}
  })
}

function isExcepted({guestName, name, vmid}: ServiceSettings, {except}: UpdateRule): boolean {
  return except.some((text) => text === name || text === guestName || (vmid !== undefined && text === String(vmid)))
}

/** Warns about each name in `updates.except` that matches nothing, because a typo would let its service be updated. */
export function unusedUpdateExcept(
  {except}: UpdateRule,
  services: readonly {readonly name: string}[],
  guests: readonly KnownGuest[],
): string[] {
  const names = new Set([...services, ...guests].map(({name}) => name))
  return except
    .filter((text) => !/^\d+$|[=~]/.test(text) && !names.has(text))
    .map((text) => `updates.except lists ${text}, but no service has that name`)
}
