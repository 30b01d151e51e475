/** Finds the data of a service that its backup does not contain, and whether the owner intended that. */

import type {AuditFacts, GuestConfig} from '../../../domain/audit/facts.js'
import {parseIgnoreRule} from '../../../domain/audit/ignore.js'
import {isWaived, partsOf} from '../../../domain/audit/parts.js'
import {parseSavedConfig} from '../../../domain/backup/saved-config.js'
import {volumeLabel} from '../../../domain/backup/volume-text.js'
import {defined} from '../../../domain/defined.js'
import type {Guest} from '../../../domain/guest.js'
import {isPart, isWaived as isComponentWaived} from '../../backup/catalog/parts.js'
import type {Autopilot} from '../../core/autopilot.js'
import {isImage} from '../../core/settings/stored-messages.js'
import type {Bundle, BundledGuest} from '../bundle/bundle.js'
import {NO_CLUSTER} from '../survival/cluster-map.js'
import type {LostPart, UnsavedPart} from './cluster/types.js'
import {pathsWithData} from './hosts.js'
import {movedPath} from './moves.js'
import type {ServiceBackup} from './paths.js'
import type {Split} from './types.js'

interface Waivers extends Pick<Bundle, 'auditIgnore'> {
  /** The service's `not_backed_up`. */
  readonly notBackedUp?: readonly string[] | undefined
}

/** Lists the disks, mounts, controllers and paths of a guest that its backup does not contain. They may have survived. */
export function unsavedParts(bundled: BundledGuest, waivers: Waivers): UnsavedPart[] {
  const {controllers = [], excludedPaths = [], node, savedConfig, type, vmid} = bundled
  const {values} = parseSavedConfig(savedConfig)
  const tags = values['tags']?.split(/[;, ]/) ?? []
  const named = defined({name: values[type === 'qemu' ? 'name' : 'hostname']})
  const guest: Guest = {vmid, type, node, tags, status: 'stopped', template: false, ...named}
  const lxc = values['lxc.mount.entry']?.split('\n').map((line) => ['lxc.mount.entry', line])
  const config: GuestConfig = {...values, lxc}
  const {auditIgnore = [], notBackedUp = []} = waivers
  const ignore = auditIgnore.flatMap((text) => parseIgnoreRule(text).unwrapOr([]))

  const parts = partsOf({guest, config, controllers, backups: [], foreign: []}, factsWithJob(excludedPaths))
  return parts.flatMap((part): UnsavedPart[] => {
    const {disk, folder, name, omission} = part
    if (omission === undefined) return []

    const volume = disk?.volume ?? folder ?? name
    return [
      {
        name: volume === name ? name : volumeLabel({key: name, volume}),
        reason: omission.reason,
        ...(name in values ? {key: name} : defined({path: folder})),
        ...(isWaived(part, notBackedUp, ignore) && {isIntended: true}),
      },
    ]
  })
}

/** The old cluster is gone. For the audit, one working job stands for those that made the backup. */
function factsWithJob(excludedPaths: readonly string[]): AuditFacts {
  const storage = 'backup'
  const job = {id: storage, enabled: true, all: true, exclude: [], schedule: 'daily', storage, options: {}}
  return {
    ...NO_CLUSTER,
    jobs: [{...job, mode: 'snapshot', excludedPaths}],
    storages: [{storage, type: 'dir', content: ['backup'], enabled: true, shared: false, options: {}}],
  }
}

/**
 * Lists the components that the backup of a files service leaves out, unless they exist on its host. If the host cannot
 * be inspected, they all count as lost.
 */
export async function lostComponents(
  autopilot: Autopilot,
  {backup, service}: ServiceBackup,
  split: Split | undefined,
): Promise<LostPart[]> {
  // The restore itself fails if it cannot get an image.
  const leftOut = (backup.components ?? []).filter(
    (component) => component.leftOut !== undefined && isPart(component, service) && !isImage(component),
  )
  const pathOf = (name: string): string => movedPath(name, split?.moves ?? {})
  const paths = leftOut.map(({name}) => pathOf(name)).filter((path) => path.startsWith('/'))
  const present = await pathsWithData(autopilot, service, paths).unwrapOr<string[]>([])
  return leftOut
    .filter(({name}) => !present.includes(pathOf(name)))
    .map((component) => ({
      name: component.name,
      reason: component.leftOut ?? '',
      ...(isComponentWaived(component, service) && {isIntended: true}),
    }))
}

/** True if a part that the owner has not waived does not come back. */
export function isPartial({lost = []}: {readonly lost?: readonly LostPart[] | undefined}): boolean {
  return lost.some(({isIntended}) => isIntended !== true)
}
