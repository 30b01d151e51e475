import {ok, safeTry, type ResultAsync} from 'neverthrow'
import type {AuditFacts, Lookup} from '../../../domain/audit/facts.js'
import {serverOfStorage} from '../../../domain/audit/whereabouts.js'
import {compact} from '../../../domain/compact.js'
import type {Failure} from '../../../domain/failure.js'
import {parseIp} from '../../../domain/text/ip-address.js'
import {BackupAuditService} from '../../../services/audit/audit.js'
import type {Autopilot} from '../../core/autopilot.js'
import {hostLocation} from '../../core/settings/location.js'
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

/** Adds what the names of the storages' servers and of `hosts` resolve to. A name without an answer is left out. */
export async function withLookups(
  {installation}: Autopilot,
  facts: AuditFacts,
  hosts: readonly string[],
): Promise<AuditFacts> {
  const servers = compact(facts.storages.map(({storage}) => serverOfStorage(storage, facts)))
  const names = [...new Set([...hosts, ...servers])].filter((name) => parseIp(name) === undefined)

  const lookups = new Map<string, Lookup>()
  async function lookUp(name: string): Promise<void> {
    const addresses = (await installation.addressesOf?.(name)) ?? []
    const privateAddresses = addresses.filter((address) => !hostLocation(address).isElsewhere)
    if (addresses.length > 0) lookups.set(name, {privateAddresses, isPublic: privateAddresses.length === 0})
  }

  await Promise.all(names.map(lookUp))
  return {...facts, lookups}
}
