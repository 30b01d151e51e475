import {ok, safeTry, type ResultAsync} from 'neverthrow'
import {fail, type Failure} from '../../domain/failure.js'
import {homelab, prose} from '../../domain/text/advice.js'
import type {Autopilot} from '../core/autopilot.js'
import type {ServiceSettings} from '../core/settings/settings.js'
import {isInCluster, storesFiles, targetsOf, type BackupTarget} from '../core/settings/target.js'
import type {Backup} from '../core/state/catalog-records.js'
import {heldReplicas} from './catalog/retention.js'
import {shortBackupId} from './catalog/selection.js'
import {knownBackups, targetOf} from './lookup.js'
import {checkProtections, protectedRuns, saveProtections} from './protections.js'
import {scanTarget} from './scan.js'

interface ProtectRequest {
  readonly service: ServiceSettings
  readonly backup: Backup
  readonly isProtected: boolean
  readonly isDryRun: boolean
}

/**
 * Protects a backup and its copies from pruning, or releases them. Returns false if that was already so. Fails with
 * `refused` for a backup that the autopilot does not manage, like `saveProtections`, or if Proxmox refuses its flag. A
 * failure at another destination than the backup's own is only a warning.
 */
export function protectBackup(autopilot: Autopilot, request: ProtectRequest): ResultAsync<boolean, Failure> {
  const {backup, isDryRun, isProtected, service} = request
  const {run} = backup
  const own = targetOf(autopilot, service, backup)
  return safeTry(async function* () {
    yield* checkProtections(autopilot)
    const known = knownBackups(autopilot, own).find(({id}) => id === backup.id)
    if (known === undefined) {
      return fail('refused', `the autopilot does not manage backup ${shortBackupId(backup.id)}, and never deletes it`, {
        hint: prose`To choose another one with --backup, list them: ${homelab`autopilot backup list ${service.name}`}`,
      })
    }

    const isRecorded = protectedRuns(autopilot, service).has(run)
    const isChanged = isProtected ? !isRecorded : known.heldBy?.includes('protected') === true
    if (isDryRun) return ok(isChanged)

    yield* setProxmoxFlag(autopilot, own, request)
    if (isChanged) yield* saveProtections(autopilot, service, {run, isProtected})

    for (const target of targetsOf(autopilot.settings, service).filter(({name}) => name !== own.name)) {
      const flagged = await setProxmoxFlag(autopilot, target, request)
      if (flagged.isOk()) continue

      autopilot.installation.onWarning?.(
        `cannot change the protection in ${target.destination.name}, so repeat this command later: ${flagged.error.message}`,
      )
    }

    return ok(isChanged)
  })
}

/** Does nothing at other destinations than Proxmox storages. A released backup keeps its flag while a finding holds it. */
function setProxmoxFlag(
  autopilot: Autopilot,
  target: BackupTarget,
  {backup, isProtected}: ProtectRequest,
): ResultAsync<void, Failure> {
  const {catalog} = autopilot
  return safeTry(async function* () {
    // Do not contact a disk or repository, which has no flags and may be unplugged.
    const isFileCopy = !target.destination.isPrimary && storesFiles(target.destination.backup)
    if (isFileCopy || !isInCluster(target.service)) return ok()

    const {destination} = yield* scanTarget(autopilot, target, {isNamed: true})
    if (destination.setProtected === undefined) return ok()

    const replicas = catalog.replicas(target)
    const held = catalog.holds(target.service.name).flatMap((hold) => heldReplicas(replicas, hold))
    for (const replica of replicas.filter(({receipt}) => receipt.run === backup.run)) {
      const released = held.includes(replica) ? 'hold' : undefined
      const protection = isProtected ? 'user' : released
      yield* destination.setProtected(replica.receipt, protection !== undefined)
      catalog.save(target, {...replica, protection})
    }

    return ok()
  })
}
