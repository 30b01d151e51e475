/** Finds the parts of guests that the config file accounts for, although the backups of those guests leave them out. */

import type {AuditFacts} from '../../../domain/audit/facts.js'
import type {IgnoreRule} from '../../../domain/audit/ignore.js'
import {waiverRules, type OmittedPart} from '../../../domain/audit/omissions.js'
import {isWaived, type GuestPart} from '../../../domain/audit/parts.js'
import {guestsAt, nodeAt} from '../../../domain/audit/whereabouts.js'
import {compact} from '../../../domain/compact.js'
import type {Guest} from '../../../domain/guest.js'
import {patternTest} from '../../core/programs/exclude-patterns.js'
import {isWithin} from '../../core/programs/paths.js'
import type {Component} from '../../core/settings/component.js'
import {machineOf} from '../../core/settings/location.js'
import type {AutopilotSettings, ServiceSettings} from '../../core/settings/settings.js'
import {isInCluster} from '../../core/settings/target.js'
import {pathsOf} from '../changes/components.js'
import {isGuest} from './scope.js'

/** Returns the components of a service's newest backup, if they are known. */
type ComponentsOf = (service: ServiceSettings) => readonly Component[] | undefined

/** Returns the ignore rules for the parts that `accountsFor` is true of. */
export function waiversOf(settings: AutopilotSettings, facts: AuditFacts, componentsOf?: ComponentsOf): IgnoreRule[] {
  return waiverRules(facts, (part, {guest}) => accountsFor(settings, facts, {guest, part}, componentsOf))
}

/**
 * True if `not_backed_up` or `except` waives a part, or if another service backs up its whole folder. That service
 * answers for its own backups.
 */
export function accountsFor(
  {guests, services}: AutopilotSettings,
  facts: AuditFacts,
  {guest, part}: {readonly guest: Guest; readonly part: OmittedPart},
  componentsOf?: ComponentsOf,
): boolean {
  const own = services.filter((service) => isGuest(service, guest))
  if (own.some(({notBackedUp = []}) => isWaived(part, notBackedUp, []))) return true
  if (guests?.isLeftOut(guest) === true && !own.some(({backup}) => backup)) return true

  return services.some((other) => {
    const folder = other.backup && !isInCluster(other) ? folderSeenBy(other, part, guest, facts) : undefined
    return folder !== undefined && selectsFolder(other, componentsOf?.(other), folder)
  })
}

/** Returns the path at which a service on the node, or in the guest, sees a mount of a guest. */
export function folderSeenBy(
  service: ServiceSettings,
  {folder, mountPath, whereabouts}: GuestPart,
  guest: Guest,
  facts: AuditFacts,
): string | undefined {
  const machine = machineOf(service)
  if (guestsAt(machine, facts).some((host) => host.guest === guest)) return mountPath

  // A share is mounted on every node.
  const node = nodeAt(machine, facts)
  return node === guest.node || (node !== undefined && whereabouts.servers.length > 0) ? folder : undefined
}

/** True if the backups of a service take a whole folder. Only a backup tells the mounts of a Docker service. */
export function selectsFolder(
  {compose, exclude, paths}: ServiceSettings,
  components: readonly Component[] | undefined,
  folder: string,
): boolean {
  const saved = components?.filter(({leftOut}) => leftOut === undefined).flatMap((component) => pathsOf(component))
  const roots = compact([...paths, compose, ...(saved ?? [])])
  const path = folder.replace(/(.)\/+$/, '$1')
  return roots.some((root) => isWithin(path, root)) && !patternTest(exclude, roots)(path)
}
