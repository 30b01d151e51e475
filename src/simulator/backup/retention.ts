import {die} from '../kernel/pve-error.js'
import {volumeKey, type PropertyRecord, type StorageRecord, type VolumeRecord} from '../kernel/state.js'
import type {World} from '../kernel/world.js'
import {requireDeletePrivilege} from '../storage/access.js'
import {checkActivation} from '../storage/activation.js'
import {freeVolume, hasContent, volumesOn} from '../storage/volumes.js'
import {type KeepOptions, parseKeep, type PruneCandidate, pruneMarks} from './prune.js'

const STANDARD_NAME =
  /:backup\/vzdump-(lxc|openvz|qemu)-(\d+)-\d{4}_\d\d_\d\d-\d\d_\d\d_\d\d\.(?:tgz|(?:tar|vma)(?:\.(?:gz|lzo|zst|bz2))?)$/
const PBS_NAME = /:backup\/(ct|vm)\/(\d+)\//

interface Selection {
  readonly node: string
  readonly vmid?: number | undefined
  readonly type?: string | undefined
}

/** The guest of a backup, from the archive's name. */
export function backupOwner(volid: string): {readonly type: string; readonly vmid: number} | undefined {
  const standard = STANDARD_NAME.exec(volid)
  if (standard) return {type: standard[1]!, vmid: Number(standard[2])}

  const pbs = PBS_NAME.exec(volid)
  return pbs ? {type: pbs[1] === 'vm' ? 'qemu' : 'lxc', vmid: Number(pbs[2])} : undefined
}

/**
 * Applies the retention policy to the backups of a storage, or only shows its effect. Returns one entry with a mark for each
 * backup.
 * @param keep undefined: the rules of the storage
 * @throws PveError 500 if the storage holds no backups or has no rule
 */
export function pruneStorage(
  world: World,
  storage: StorageRecord,
  keep: KeepOptions | undefined,
  selection: Selection,
): readonly PropertyRecord[] {
  const id = storage.storage
  if (!hasContent(storage, 'backup')) die(`storage '${id}' does not support backups`)

  requireDeletePrivilege(storage)
  const rules = keep ?? configuredKeep(storage) ?? die(`no prune-backups options configured for storage '${id}'`)
  checkActivation(storage, selection.node)
  const entries = volumesOn(world, storage, selection.node)
    .filter(({content}) => content === 'backup')
    .map((volume) => ({volume, owner: backupOwner(volume.volid)}))
    .filter(({volume, owner}) => selection.vmid === undefined || (owner?.vmid ?? volume.vmid) === selection.vmid)
    .filter(({owner}) => selection.type === undefined || (owner?.type ?? 'unknown') === selection.type)
  const marks = pruneMarks(
    entries.map(({volume, owner}) => candidate(volume, owner)),
    rules,
    world.node(selection.node).timezone,
  )
  return entries.map(({volume, owner}) => ({
    volid: volume.volid,
    ctime: volume.ctime,
    type: owner?.type ?? 'unknown',
    mark: marks.get(volume.volid)!,
    ...((owner?.vmid ?? volume.vmid) !== undefined && {vmid: owner?.vmid ?? volume.vmid!}),
  }))
}

/** Properties of a new backup that decide whether it is allowed. */
interface Addition {
  /** True if old backups are pruned afterwards. */
  readonly prunes: boolean
  readonly isProtected: boolean
  /** True if the caller may protect any number of backups, unless the storage has a limit. */
  readonly isUnlimited: boolean
}

/**
 * Checks that another backup of a guest is allowed on a storage.
 * @throws PveError 500 if it has the maximum number of backups and none is pruned, or the maximum number of protected ones
 */
export function checkLimits(
  world: World,
  storage: StorageRecord,
  keep: KeepOptions | undefined,
  {node, vmid, type}: Required<Selection>,
  {prunes, isProtected, isUnlimited}: Addition,
): void {
  const {all = false, ...rules} = keep ?? {}
  const limit = all ? 0 : Object.values(rules).reduce((sum, count) => sum + count, 0)
  const backups = volumesOn(world, storage, node).filter(
    (volume) =>
      volume.content === 'backup' && volume.vmid === vmid && (backupOwner(volume.volid)?.type ?? type) === type,
  )
  const protectedCount = backups.filter((volume) => volume.protected).length
  if (isProtected) {
    const most = Number(storage.config['max-protected-backups'] ?? (isUnlimited ? -1 : 5))
    if (most > -1 && protectedCount >= most) {
      die(`The number of protected backups per guest is limited to ${most} on storage '${storage.storage}'`)
    }
  } else if (!prunes && limit > 0 && backups.length - protectedCount >= limit) {
    die(
      `There is a max backup limit of ${limit} enforced by the target storage or the vzdump parameters. Either increase the limit or delete old backups.`,
    )
  }
}

/** Deletes the backups that the retention policy has marked, and logs each. */
export function removeMarked(
  world: World,
  entries: readonly PropertyRecord[],
  node: string,
  log: (line: string) => void,
): number {
  const doomed = entries.filter(({mark}) => mark === 'remove')
  for (const {volid} of doomed) {
    log(`removing backup '${volid}'`)
    if (!freeVolume(world, volumeKey({volid: String(volid), node}))) {
      freeVolume(world, volumeKey({volid: String(volid)}))
    }
  }

  return doomed.length
}

/** The rules in a storage's configuration. */
function configuredKeep({config}: StorageRecord): KeepOptions | undefined {
  if (config['prune-backups'] !== undefined) return parseKeep(String(config['prune-backups']))
  return config['maxfiles'] === undefined ? undefined : fromMaxfiles(Number(config['maxfiles']))
}

/** Converts the obsolete option `maxfiles`. */
export function fromMaxfiles(count: number): KeepOptions {
  return count === 0 ? {all: true} : {last: count}
}

function candidate(volume: VolumeRecord, owner: ReturnType<typeof backupOwner>): PruneCandidate {
  return {
    volid: volume.volid,
    ctime: volume.ctime,
    ...(owner && {group: `${owner.type}/${owner.vmid}`}),
    ...(volume.protected && {protected: true}),
  }
}
