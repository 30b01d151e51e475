import {defined} from '../../domain/defined.js'
import type {StorageDefinition} from '../../domain/storage/definition.js'
import type {StorageValues} from '../../domain/storage/new-storage.js'
import {homelab, prose, type Prose} from '../../domain/text/advice.js'
import {normalizeFingerprint} from '../../domain/text/fingerprint.js'
import {storageSettingFindings} from '../backup/audit/storage-settings.js'
import type {Autopilot} from '../core/autopilot.js'
import type {BackupSettings} from '../core/settings/settings.js'
import {storageAt, storageOn} from '../destinations/proxmox/storage-choice.js'
import {ClusterReads} from '../platforms/proxmox/reads.js'

/** A Proxmox storage that the config file describes by its server or path. */
export interface DeclaredStorage {
  readonly type: 'dir' | 'pbs'
  readonly values: StorageValues
  /** The name of the storage, if the cluster has it. */
  readonly existing: string | undefined
}

/** Returns the storages for guest backups. A backup server overrides the paths, as it does in `backupStorage`. */
export function declaredStorages(
  backup: BackupSettings,
  definitions: readonly StorageDefinition[] = [],
): DeclaredStorage[] {
  const {isShared, nodePaths, server, serverLogin} = backup
  if (server !== undefined) {
    const {password: _, ...login} = serverLogin ?? {}
    return [{type: 'pbs', values: {...server, ...login}, existing: storageOn(definitions, server)}]
  }

  const directory = (path: string, values: StorageValues): DeclaredStorage => ({
    type: 'dir',
    values: {path, ...values},
    existing: storageAt(definitions, path),
  })
  const nodesByPath = Map.groupBy(Object.keys(nodePaths), (node) => nodePaths[node]!)
  const perNode = [...nodesByPath]
    .filter(([path]) => path !== backup.path)
    .map(([path, nodes]) => directory(path, {nodes: nodes.join(',')}))
  return backup.path === undefined ? perNode : [directory(backup.path, defined({shared: isShared})), ...perNode]
}

/**
 * Returns a warning for each difference between the config file and the cluster's name or existing storages. Returns
 * none for an unreachable cluster, which the callers report themselves.
 */
export async function clusterDifferences(autopilot: Autopilot): Promise<Prose[]> {
  const {backup, clusterName} = autopilot.settings
  if (clusterName === undefined && declaredStorages(backup).length === 0) return []

  const pve = await autopilot.cluster()
  if (pve.isErr()) return []

  const reads = ClusterReads.of(pve.value)
  const definitions = await reads.definitions().unwrapOr([])
  const warnings = declaredStorages(backup, definitions).flatMap(({existing, values}) =>
    definitions
      .filter(({storage}) => storage === existing)
      .flatMap((definition) => storageDifferences(definition, values)),
  )
  if (clusterName === undefined) return warnings

  const name = (await reads.status().unwrapOr(undefined))?.cluster?.name ?? clusterName
  if (name !== clusterName) warnings.push(`hypervisor.cluster.name is ${clusterName}, but the cluster is named ${name}`)
  return warnings
}

/** Returns a warning for each key that names a removed storage, or causes double backups. None if the cluster is unreachable. */
export async function storageSettingWarnings(autopilot: Autopilot, batch: object): Promise<Prose[]> {
  const {backup, monitoring, services} = autopilot.settings
  if (!monitoring.cluster) return []

  const pve = await autopilot.cluster()
  if (pve.isErr()) return []

  const reads = ClusterReads.of(pve.value, batch)
  const removed = new Set<string>()
  for (const name of [backup.storage, backup.fallbackStorage, ...services.map(({storage}) => storage)]) {
    if (name !== undefined && (await reads.isRemoved(name))) removed.add(name)
  }

  const {guests} = await reads.resources().unwrapOr({guests: []})
  const jobs = await reads.scheduledJobs().unwrapOr([])
  const drafts = storageSettingFindings(autopilot, {guests, jobs, isRemoved: (name) => removed.has(name)})
  return drafts.map(({advice, message}) => prose`${message}. ${advice}`)
}

function storageDifferences({options, shared, storage}: StorageDefinition, values: StorageValues): Prose[] {
  const actual = {
    port: options['port'] ?? 8007,
    username: options['username'] ?? 'root@pam',
    fingerprint: normalizeFingerprint(String(options['fingerprint'])) ?? 'none',
    shared,
  }
  return Object.entries(actual)
    .filter(([key, value]) => key in values && String(values[key]) !== String(value))
    .map(
      ([key, value]) =>
        prose`storage ${storage} has ${key} ${String(value)}, but the config file has ${String(values[key])}. Backups use the settings of the storage: ${homelab`proxmox storage show ${storage}`}`,
    )
}
