import {okAsync, ResultAsync} from 'neverthrow'
import {parseStorageId} from '../../domain/device/disks.js'
import type {Failure} from '../../domain/failure.js'
import {attachedSeed, seedFileName} from '../../domain/guest-config/seed-volume.js'
import type {GuestOnNode} from '../../domain/guest.js'
import {readOrigin} from '../../domain/guest/origin.js'
import {homelab, prose, type Advice} from '../../domain/text/advice.js'
import {VolumeFileRepository} from '../../repositories/storage/files.js'
import {NodeStorageRepository} from '../../repositories/storage/node-storages.js'
import {retryIfLost} from '../operation/repeat.js'
import type {WaitOptions} from '../operation/wait-options.js'
import {Service} from '../service.js'
import {TaskService} from '../task/tasks.js'

/** Finds and deletes cloud-init seed images. They may hold secrets, and Proxmox VE does not delete them with their VM. */
export class SeedImages extends Service {
  private readonly storages = this.pve.repository(NodeStorageRepository)
  private readonly files = this.pve.repository(VolumeFileRepository)
  private readonly tasks = this.pve.service(TaskService)

  /** The volume IDs of a VM's own seed images. Sends requests only for a VM whose creation was interrupted. */
  async find({node, type, vmid}: GuestOnNode, config: Readonly<Record<string, unknown>>): Promise<string[]> {
    if (type === 'lxc') return []

    const attached = attachedSeed(config)
    if (attached?.vmid === vmid) return [attached.volume]
    if (readOrigin(config['description'], vmid)?.unfinished?.firstBoot === undefined) return []

    // The image exists before it is attached, and after it was ejected.
    const found: string[] = []
    for (const {active, storage} of await this.storages.list(node, ['iso']).unwrapOr([])) {
      if (!active) continue

      const seed = `${storage}:iso/${seedFileName(vmid, config)}`
      const volumes = await this.storages.volumes(node, storage, {content: 'iso'}).unwrapOr([])
      if (volumes.some(({volume}) => volume === seed)) found.push(seed)
    }

    return found
  }

  /** Fails like the request or its task, with the command that deletes the image as the hint. */
  delete(node: string, volumes: readonly string[], options: WaitOptions): ResultAsync<unknown, Failure> {
    const deletions = volumes.map((volume) =>
      retryIfLost(() => this.files.delete(node, parseStorageId(volume) ?? '', volume))
        .andThen((upid) =>
          upid === undefined ? okAsync() : this.tasks.waitOk(upid, 'deletion of the seed image', options),
        )
        .mapErr((failed) => ({
          ...failed,
          message: `the seed image ${volume} remains: ${failed.message}`,
          hint: prose`To delete it: ${seedDeleteCommand(node, volume)}`,
        })),
    )
    return ResultAsync.combine(deletions)
  }
}

export function seedDeleteCommand(node: string, volume: string): Advice {
  return homelab`proxmox iso delete ${volume} --node ${node}`
}
