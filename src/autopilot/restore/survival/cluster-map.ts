import {ok, safeTry, type ResultAsync} from 'neverthrow'
import type {AuditFacts, GuestFacts} from '../../../domain/audit/facts.js'
import {compact} from '../../../domain/compact.js'
import {listGuestDisks} from '../../../domain/device/disks.js'
import type {Failure} from '../../../domain/failure.js'
import type {Guest} from '../../../domain/guest.js'
import type {StorageDefinition} from '../../../domain/storage/definition.js'
import {BackupAuditService} from '../../../services/audit/audit.js'
import type {Autopilot} from '../../core/autopilot.js'
import {isInCluster} from '../../core/settings/target.js'

/** The locations of the guests, disks and backups in the Proxmox VE cluster. */
export interface ClusterMap {
  readonly nodes: readonly string[]
  readonly guests: readonly Guest[]
  readonly storages: readonly StorageDefinition[]
  /** The node of each backup, by volume ID. */
  readonly backups: ReadonlyMap<string, string>
  /** The configuration of each guest, except for guests whose node does not answer. */
  readonly configs: ReadonlyMap<Guest, GuestConfig>
  /** The input of the audit's rules. Absent without a cluster. */
  readonly facts?: AuditFacts
}

interface GuestConfig {
  /** The storages that hold the guest's disks. */
  readonly storages: readonly string[]
  readonly addresses: readonly string[]
}

export const NO_CLUSTER: ClusterMap = {nodes: [], guests: [], storages: [], backups: new Map(), configs: new Map()}

/**
 * Reads the locations of the cluster's guests, disks and backups. Returns an empty map if no cluster is configured.
 * Fails if the API cannot be reached.
 */
export function readClusterMap(autopilot: Autopilot): ResultAsync<ClusterMap, Failure> {
  return safeTry(async function* () {
    const {monitoring, services} = autopilot.settings
    if (!monitoring.cluster && !services.some((service) => isInCluster(service))) return ok(NO_CLUSTER)

    const pve = yield* await autopilot.cluster()
    const facts = yield* pve.service(BackupAuditService).collect({signal: autopilot.signal, templates: true})
    const {audited, backups, guests, nodes, storages} = facts
    return ok({
      facts,
      nodes: [...nodes.keys()],
      guests,
      storages,
      backups: new Map(backups.map(({node, volume}) => [volume, node])),
      configs: new Map(audited.flatMap(configEntry)),
    })
  })
}

function configEntry({config, guest}: GuestFacts): (readonly [Guest, GuestConfig])[] {
  if (config === undefined) return []

  const now = Object.fromEntries(Object.entries(config).map(([key, value]) => [key, String(value)]))
  const storages = compact(listGuestDisks(guest.type, {now, next: now}).map(({storage}) => storage))
  const addresses = Object.values(now).flatMap((value) =>
    [...value.matchAll(/\bip6?=([\d.]+|[\da-f:]+)/gi)].flatMap(([, ip = '']) => ip),
  )
  return [[guest, {storages, addresses}]]
}
