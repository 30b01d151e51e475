import {ok, safeTry, type ResultAsync} from 'neverthrow'
import type {AuditFacts} from '../../../domain/audit/facts.js'
import type {Failure} from '../../../domain/failure.js'
import {BackupAuditService} from '../../../services/audit/audit.js'
import type {Autopilot} from '../../core/autopilot.js'
import {isInCluster} from '../../core/settings/target.js'

/** The facts of a home without a Proxmox VE cluster. */
export const NO_CLUSTER: AuditFacts = {
  nowMs: 0,
  guests: [],
  seesAllGuests: true,
  seesAllStorages: true,
  nodes: new Map(),
  storages: [],
  usage: [],
  unlisted: [],
  backups: [],
  skipped: [],
  audited: [],
  testGuests: [],
  reportedAddresses: new Map(),
}

/**
 * Reads the cluster's guests, disks and backups, as the audit does. Returns `NO_CLUSTER` if none is configured. Fails if
 * the API cannot be reached.
 */
export function readCluster(autopilot: Autopilot): ResultAsync<AuditFacts, Failure> {
  return safeTry(async function* () {
    const {monitoring, restoreTests, services} = autopilot.settings
    if (!monitoring.cluster && !services.some((service) => isInCluster(service))) return ok(NO_CLUSTER)

    const pve = yield* await autopilot.cluster()
    const query = {signal: autopilot.signal, templates: true, allAddresses: true, testVmids: restoreTests.vmids}
    return pve.service(BackupAuditService).collect(query)
  })
}
