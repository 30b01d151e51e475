import {err, ok, safeTry, type ResultAsync} from 'neverthrow'
import type {Backup} from '../../domain/backup/backup.js'
import type {RestoreKind, RestoreTarget} from '../../domain/backup/restore-plan.js'
import {passedThroughDisks, riskySettings, virtualPorts} from '../../domain/backup/root-settings.js'
import type {SavedConfig} from '../../domain/backup/saved-config.js'
import {linesToAttach, neededVolumes, type VolumeFate} from '../../domain/backup/volume-fates.js'
import type {ClusterResources} from '../../domain/cluster/resources.js'
import {defined} from '../../domain/defined.js'
import {readDisk} from '../../domain/device/disks.js'
import {failure, type Failure} from '../../domain/failure.js'
import {homelab, prose} from '../../domain/text/advice.js'
import {GIB} from '../../domain/units.js'
import type {Pve} from '../../repositories/pve.js'
import {isRootLogin} from '../node/node-shell.js'
import type {PlacedRestore, PreparedRestore, GuestRestoreRequest} from './restore-request.js'
import {restoreRoute, withoutKeys} from './restore-route.js'

/** Storage types on which a container volume can be a folder without a size limit. */
const WITH_SUBVOLUMES = new Set(['btrfs', 'dir', 'nfs', 'zfspool'])
/**
 * Matches stable device paths. A name such as /dev/sdb can refer to another disk after a reboot, or on other hardware.
 */
const STABLE_NAME = /^\/dev\/disk\/by-(?:id|partuuid|uuid)\/[^/]+$/

const RUNS_ON_NODE = /^(?:args|hookscript|lxc\.hook\.[\w-]+|lxc\.include):/

/** Fills in the defaults of a request. */
export function targetFor(
  {keepMounts, keepNetwork, name, recovery, settings}: GuestRestoreRequest,
  kind: RestoreKind,
  {sizeBytes = 0}: Backup,
  {storages}: ClusterResources,
): RestoreTarget {
  // Twice the size of the archive leaves space for the file system, and for the guest to run.
  const estimate = recovery && Math.max(8, Math.ceil((2 * sizeBytes) / GIB)) * GIB
  return {
    ...settings,
    ...defined({name}),
    kind,
    keepNetwork: keepNetwork ?? kind !== 'copy',
    keepMounts: keepMounts ?? kind !== 'copy',
    mayMoveDisks: recovery !== undefined,
    unlimitedSize: (target) =>
      storages.some(({storage, type = ''}) => storage === target && WITH_SUBVOLUMES.has(type)) ? 0 : estimate,
  }
}

/**
 * Decides whether a restore goes through the API or over SSH. Fails with `permission` or `refused` if neither would work.
 * @param saved the complete configuration in the backup
 */
export function withRoute(pve: Pve, placed: PlacedRestore, saved: SavedConfig): ResultAsync<PreparedRestore, Failure> {
  const {backup, kind, node, plan, request, target, type} = placed
  const keepsMounts = request.keepMounts ?? kind !== 'copy'
  const dropped = request.recovery?.without ?? []
  return safeTry(async function* () {
    const needed = neededVolumes(placed.volumes)
    const volumeOf = ([key, value]: [string, string]): string => readDisk(type, key, value).volume
    const isAttachedNow = (disk: [string, string]): boolean => needed.some(({volume}) => volume === volumeOf(disk))
    const isSafe = (disk: [string, string]): boolean =>
      STABLE_NAME.test(volumeOf(disk)) && !needed.some(({key}) => key === disk[0])

    // A disk that the VM has now keeps its current slot and options.
    const attach = Object.fromEntries(
      Object.entries(plan.attach).filter((disk) => !isAttachedNow(disk) && isSafe(disk)),
    )
    const detached = Object.entries(type === 'qemu' ? passedThroughDisks(plan.saved.values) : {}).filter(
      (disk) => !(disk[0] in attach) && !isAttachedNow(disk),
    )
    const physical = Object.entries(attach).map(([key, line]): VolumeFate => ({
      volume: volumeOf([key, line]),
      fate: 'attached',
      key,
      line,
    }))
    const volumes = [...placed.volumes, ...physical]
    const parameters = {...virtualPorts(saved.values, dropped), ...plan.parameters}
    const unwanted = [
      ...detached.map(([key]) => key),
      ...plan.leftOut.map(({key}) => key),
      ...(keepsMounts ? [] : ['lxc']),
    ]
    const route = yield* restoreRoute(pve, type, {values: withoutKeys(saved.values, unwanted)}, node, request.ssh, {
      parameters,
      attach: linesToAttach(volumes),
      volume: backup.volume,
      without: dropped,
      // A test guest is deleted again, and counts as unconfirmed if it does not boot without them.
      needsInitOptions: request.isIsolatedLater !== true,
      ...defined({vmid: target?.vmid ?? request.vmid}),
    })
    if (route.via === 'refused') return err(route.failure)

    const rawMount = keepsMounts ? undefined : Object.keys(saved.values).find((key) => key.startsWith('lxc.mount'))
    const hasRawOptions = Object.keys(saved.values).some((key) => key.startsWith('lxc.'))
    // A restore as root cannot omit raw LXC options.
    const keepsRawOptions = hasRawOptions && (route.via === 'ssh' || (await isRootLogin(pve)))
    if (rawMount !== undefined && !request.isIsolatedLater && keepsRawOptions) return err(sharedMount(rawMount, saved))

    const warnings = detached.map(
      ([key, value]) => `${key} (${readDisk(type, key, value).volume} of the node) will not be attached`,
    )
    const programs = route.via === 'ssh' ? route.nodeAccess.filter((line) => RUNS_ON_NODE.test(line)) : []
    warnings.push(...programs.map((line) => `this setting from the backup runs as root on ${node}: ${line}`))
    const omitted = [...unwanted, ...dropped].filter((key) => key !== 'lxc' || !keepsRawOptions)
    const nodeAccess = riskySettings(type, withoutKeys(saved.values, omitted))
    return ok({
      ...placed,
      plan: {...plan, parameters, attach},
      volumes,
      route,
      nodeAccess,
      warnings: [...placed.warnings, ...warnings],
    })
  })
}

/** Refuses a raw LXC option that mounts a directory of the node. A restore as root cannot omit such options. */
function sharedMount(key: string, {values}: SavedConfig): Failure {
  const value = values[key] ?? ''
  return failure('refused', `the container mounts a directory of its node with a raw LXC option: ${key}: ${value}`, {
    hint: prose`Restore it with an API token, which leaves such options out. To keep them: ${homelab`proxmox backup restore VOLUME --as NAME --keep-mounts`}`,
    details: {reason: 'raw-mount', key, value},
  })
}
