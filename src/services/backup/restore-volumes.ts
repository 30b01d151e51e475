import {err, ok, type Result, type ResultAsync} from 'neverthrow'
import {originalVmid} from '../../domain/backup/backup.js'
import {excludedDisks} from '../../domain/backup/coverage.js'
import {neededVolumes, volumeFates, type StoredVolume, type VolumeFate} from '../../domain/backup/volume-fates.js'
import {survivorWarning, volumeLabel} from '../../domain/backup/volume-text.js'
import {ownerOf} from '../../domain/device/deletion.js'
import {isCloudInitVolume, listGuestDisks, parseStorageId, readDisk} from '../../domain/device/disks.js'
import {fail, type Failure} from '../../domain/failure.js'
import type {GuestSettings} from '../../domain/guest-config/pending.js'
import type {Guest} from '../../domain/guest.js'
import {prose, runOn, sentences} from '../../domain/text/advice.js'
import {AccessRepository} from '../../repositories/access/access.js'
import {ConfigRepository} from '../../repositories/guest/config.js'
import {NodeStorageRepository} from '../../repositories/storage/node-storages.js'
import type {WaitOptions} from '../operation/wait-options.js'
import {Service} from '../service.js'
import {TaskService} from '../task/tasks.js'
import type {PlacedRestore, PreparedRestore, GuestRestoreRequest} from './restore-request.js'
import {SurvivorSearch, type Survivor} from './survivors.js'

type Restore = Pick<PreparedRestore, 'backup' | 'kind' | 'request' | 'resources' | 'type'>
type Values = Readonly<Record<string, string>>

/** What is known about the volumes of a restore before its node is chosen. */
export interface VolumeSurvey {
  readonly volumes: readonly VolumeFate[]
  /** The volumes of a lost guest that its backup leaves out. */
  readonly survivors: readonly Survivor[]
}

/** Decides what a restore does to the volumes that exist. They are read first, because a restore reuses free names. */
export class RestoreVolumes extends Service {
  readonly #search = this.pve.service(SurvivorSearch)

  /**
   * Fails only if the guest cannot be read.
   * @param values the configuration in the backup
   * @param target the guest that is overwritten
   */
  survey(restore: Restore, values: Values, target: Guest | undefined): ResultAsync<VolumeSurvey, Failure> {
    return this.steps<VolumeSurvey>(async function* () {
      const {backup, request, resources, type} = restore
      if (request.done !== undefined) {
        return ok({volumes: request.earlierVolumes ?? fatesOf(restore, values, []), survivors: []})
      }

      const wanted = {type, values, vmid: vmidOf(restore)}
      if (target !== undefined) {
        const current = yield* this.pve.repository(ConfigRepository).settings(target)
        // A failed restore leaves a VM without disks, which says nothing about the disks that its owner wants.
        const isEmpty = listGuestDisks(type, current).length === 0
        const vacant = Object.fromEntries(Object.entries(values).filter(([key]) => !(key in current.next)))
        const found = await this.#search.leftOut({...wanted, values: vacant}, resources, target.node)
        const known = found.filter(({volume}) => isEmpty || ownerOf(volume) === target.vmid)
        const volumes = fatesOf(restore, values, await this.#search.on(target.node, wanted, known), current)
        return ok({volumes: isEmpty ? withEarlierDisks(volumes, request, values) : volumes, survivors: []})
      }

      const isLost = request.vmid === originalVmid(backup) && request.isIsolatedLater !== true
      const node = backup.shared ? request.node : backup.node
      const survivors = isLost ? await this.#search.leftOut(wanted, resources, node) : []
      return ok({volumes: fatesOf(restore, values, survivors), survivors})
    })
  }

  /**
   * Completes a survey with the volumes on the chosen node. Fails with `refused` for a live restore that would start
   * the VM without one of its disks.
   */
  async onNode(placed: PlacedRestore, survey: VolumeSurvey): Promise<Result<readonly VolumeFate[], Failure>> {
    const {node, plan, request, type} = placed
    const {done, isIsolatedLater, live, vmid} = request
    const {values} = plan.saved

    let {volumes} = survey
    if (vmid !== undefined && done === undefined && isIsolatedLater !== true) {
      volumes = fatesOf(placed, values, await this.#search.on(node, {type, values, vmid}, survey.survivors))
    }

    const needed = neededVolumes(volumes).map((volume) => volumeLabel(volume))
    if (!live || needed.length === 0) return ok(volumes)
    return fail('refused', `cannot start the VM during its restore: it would lack ${needed.join(', ')}`, {
      hint: 'Use --start instead of --live, so that its disks are attached first',
    })
  }

  /** Warns if the login may overwrite a guest, but may not attach its volumes afterwards. */
  async privilegeWarnings({vmid}: Guest, volumes: readonly VolumeFate[]): Promise<string[]> {
    const needed = neededVolumes(volumes).filter(({volume}) => parseStorageId(volume) !== undefined)
    if (needed.length === 0) return []

    const path = `/vms/${vmid}`
    const permissions = await this.pve.repository(AccessRepository).permissions(path)
    if (permissions.isErr() || Object.hasOwn(permissions.value[path] ?? {}, 'VM.Config.Disk')) return []

    const labels = needed.map((volume) => volumeLabel(volume)).join(', ')
    return [`the guest will stay stopped: the login needs VM.Config.Disk on ${path} to attach ${labels}`]
  }

  /** True if a VM that is restored under a free VMID might get existing volumes, which its deletion would erase. */
  async wouldAdopt({backup, node, plan, resources, type}: PreparedRestore, vmid: number): Promise<boolean> {
    const wanted = {type, values: plan.saved.values, vmid}
    const survivors = vmid === originalVmid(backup) ? await this.#search.leftOut(wanted, resources, node) : []
    return survivors.length > 0 || (await this.#search.on(node, wanted, [])).length > 0
  }

  /** Deletes a surviving cloud-init drive whose fixed name the restore needs. The drive has no data of its own. */
  async freeCloudInit({node, plan, volumes}: PreparedRestore, options: WaitOptions): Promise<Result<void, Failure>> {
    const drives = Object.entries(plan.saved.values).map(([key, value]) => readDisk('qemu', key, value))
    const saved = drives.find(({volume}) => isCloudInitVolume(volume))
    if (saved === undefined) return ok()

    // On any other storage, Proxmox VE deletes the old drive itself.
    const storage = String(plan.parameters['storage'] ?? saved.storage)
    for (const {fate, volume} of volumes) {
      if (fate !== 'erased' || !isCloudInitVolume(volume) || parseStorageId(volume) !== storage) continue

      const deleted = await this.steps(async function* () {
        const upid = yield* this.pve.repository(NodeStorageRepository).delete(node, storage, volume)
        if (upid !== undefined) yield* this.pve.service(TaskService).waitOk(upid, `deletion of ${volume}`, options)
        return ok()
      })
      if (deleted.isErr()) return err(cloudInitInTheWay(node, volume, deleted.error))
    }

    return ok()
  }
}

/** Warns about the volumes that Proxmox VE has added to a restored VM, although no list showed them. */
export function unplannedDisks({type, volumes}: PreparedRestore, config: Readonly<Record<string, unknown>>): string[] {
  return Object.entries(config)
    .filter(([key]) => key.startsWith('unused'))
    .map(([key, value]) => readDisk(type, key, String(value)).volume)
    .filter((volume) => !volumes.some((planned) => planned.volume === volume && planned.fate !== 'missing'))
    .map((volume) => survivorWarning(type, volume))
}

function vmidOf({backup, request}: Restore): number {
  return request.vmid ?? originalVmid(backup) ?? 0
}

function fatesOf(
  restore: Restore,
  target: Values,
  found: readonly StoredVolume[],
  current?: GuestSettings,
): VolumeFate[] {
  // A killed attempt may have left an incomplete disk under the name of a volume that was gone.
  const earlier = restore.request.earlierVolumes ?? []
  const gone = earlier.filter(({fate, reason}) => fate === 'missing' && reason === undefined)
  const stored = found.filter(({volume}) => !gone.some((other) => other.volume === volume))
  return volumeFates({operation: 'restore', type: restore.type, vmid: vmidOf(restore), current, target, stored})
}

/** Plans to attach the disks that a VM had before a failed attempt removed them from its configuration. */
function withEarlierDisks(fates: readonly VolumeFate[], request: GuestRestoreRequest, target: Values): VolumeFate[] {
  const {earlierVolumes = [], isRollback} = request
  const leftOut = excludedDisks('qemu', target)
  // A rollback attaches exactly what the safety copy leaves out.
  const isWanted = ({fate, key, line, volume}: VolumeFate): boolean =>
    isRollback
      ? line !== undefined && leftOut.some((disk) => disk.key === key && disk.volume === volume)
      : fate === 'attached'
  const earlier = earlierVolumes.filter((disk) => isWanted(disk))

  const others = fates.filter(({key, volume}) => !earlier.some((disk) => disk.key === key || disk.volume === volume))
  return [...others, ...earlier.map(({reason: _reason, ...disk}): VolumeFate => ({...disk, fate: 'attached'}))]
}

function cloudInitInTheWay(node: string, volume: string, cause: Failure): Failure {
  const free = runOn('node', node)`pvesm free ${volume}`
  return {
    kind: cause.kind,
    message: `nothing was restored, because the old cloud-init drive is in the way: ${cause.message}`,
    hint: sentences(cause.hint, prose`The drive holds no data. To delete it, run on ${node}: ${free}`),
  }
}
