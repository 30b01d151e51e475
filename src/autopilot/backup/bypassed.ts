/** The notice that holds the newest backup after a recovery has used an older one. */

import * as z from 'zod/mini'
import {homelab, prose} from '../../domain/text/advice.js'
import type {Autopilot} from '../core/autopilot.js'
import {KnownIds} from '../core/known-ids.js'
import {folderHost, suggestedFolder} from '../core/settings/host-folder.js'
import type {ServiceSettings} from '../core/settings/settings.js'
import {isInCluster} from '../core/settings/target.js'
import type {Backup, FindingDraft, Hold} from '../core/state/catalog-records.js'
import {reconcile} from './catalog/findings.js'
import {isNewer, shortBackupId} from './catalog/selection.js'
import {holdOf} from './changes/wording.js'
import {applyFindings} from './findings.js'

/** The newest backup of a service, which a recovery did not use. */
export interface Bypassed {
  readonly id: string
  readonly holds: readonly Hold[]
  /** The run of the older backup, once it has been restored as a whole. */
  readonly restored?: string | undefined
}

/** No receipt has the notice until the next backup, and those on a Proxmox storage never do. */
const BYPASSED = new KnownIds<(Bypassed & {readonly at: number})[]>(
  'bypassed-backups',
  z.array(
    z.object({
      id: z.string(),
      holds: z.array(z.object({run: z.string(), time: z.number()})),
      restored: z.optional(z.string()),
      at: z.number(),
    }),
  ),
)

/** Returns the backups to hold if a recovery uses `chosen`. Undefined unless that is older than `newest`. */
export function findBypassed(newest: Backup, chosen: Hold): Bypassed | undefined {
  if (!isNewer(newest, chosen)) return undefined

  // Going back can end a finding, although its held backup has newer data too.
  const held = (newest.findings ?? []).flatMap(({holds = []}) => holds)
  return {id: newest.id, holds: [holdOf(newest), ...held.filter((hold) => isNewer(hold, chosen))]}
}

/**
 * Opens the notices about bypassed backups that the state database lacks, and stops tracking the acknowledged ones.
 * @param added the backup that a recovery has just bypassed
 */
export function holdBypassed(autopilot: Autopilot, service: ServiceSettings, added?: Bypassed): void {
  const {catalog, timing} = autopilot
  const key = storageKey(autopilot, service.name)
  const known = BYPASSED.get(autopilot, key)
  const all = added === undefined ? known : [...(known ?? []), {...added, at: timing.now()}]
  if (all === undefined) return

  const findNotice = ({id}: Bypassed) =>
    catalog.findings(service.name).find(({code, subject}) => code === 'backup-bypassed' && subject === id)
  const open = all.filter((bypassed) => findNotice(bypassed)?.acknowledgedAt === undefined)
  BYPASSED.set(autopilot, key, open)

  for (const bypassed of open) {
    if (findNotice(bypassed) !== undefined) continue

    // With its original time, the notice gets the same ID as in the receipts.
    applyFindings(
      autopilot,
      reconcile([], {service: service.name}, [bypassNotice(autopilot, service, bypassed)], bypassed.at),
    )
  }
}

/** Returns the run of the backup that a recovery has restored in place of `newest`, if there is one. */
export function restoredInstead(autopilot: Autopilot, newest: Backup): string | undefined {
  const known = BYPASSED.get(autopilot, storageKey(autopilot, newest.service))
  return known?.findLast(({holds}) => holds[0]?.run === newest.run)?.restored
}

/** Several config files may share the config folder. */
function storageKey({settings}: Autopilot, service: string): string {
  return `${service} ${settings.file}`
}

function bypassNotice(autopilot: Autopilot, service: ServiceSettings, {holds, id}: Bypassed): FindingDraft {
  const backup = shortBackupId(id)
  const host = service.host && folderHost(service, autopilot.drivers.source(service).capabilities)
  const target = isInCluster(service) ? [] : ['--to', suggestedFolder(host, service.paths, `${service.name}-newer`)]
  const command = homelab`autopilot restore ${service.name} --backup ${backup} ${target}`
  return {
    code: 'backup-bypassed',
    subject: id,
    severity: 'notice',
    message: `a recovery used an older backup, so newer data may exist only in backup ${backup}`,
    advice: prose`To get the newer data, run: ${command}`,
    holds,
  }
}
