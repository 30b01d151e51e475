import {ok, type Result} from 'neverthrow'
import {readDisk} from '../../domain/device/disks.js'
import type {FailureReason} from '../../domain/failure-details.js'
import {fail, hasReason, type Failure} from '../../domain/failure.js'
import {readFileVolume} from '../../domain/file/file.js'
import {isoDrives} from '../../domain/restore-test/adapt.js'
import type {Pve} from '../../repositories/pve.js'
import {NodeStorageRepository} from '../../repositories/storage/node-storages.js'
import type {PlacedRestore} from './restore-request.js'

/** The failure reasons for a storage that a node does not have. Proxmox VE checks the login's privileges first. */
const NO_STORAGE: readonly FailureReason[] = ['storage-disabled', 'storage-not-on-node', 'storage-unknown']

/**
 * Plans to eject the ISO and seed images that the node lacks. Proxmox VE restores such a VM, but cannot start it. Fails
 * with `refused` for a live restore, which starts the VM before its drives can be changed.
 */
export async function withMissingIsos(pve: Pve, placed: PlacedRestore): Promise<Result<PlacedRestore, Failure>> {
  const {node, plan, request, type} = placed
  // A test guest loses all its ISO images.
  if (request.isIsolatedLater === true) return ok(placed)

  const drivesToEject: string[] = []
  const warnings = [...placed.warnings]
  for (const key of isoDrives(type, plan.saved.values)) {
    const {volume} = readDisk(type, key, plan.saved.values[key] ?? '')
    if (!(await isIsoMissing(pve, node, volume))) continue

    const reason = `${volume} does not exist on ${node}`
    if (request.live) {
      return fail('refused', `cannot start the VM during its restore: ${reason}`, {
        hint: 'Use --start instead of --live, so that the image is ejected first',
        details: {node, volume},
      })
    }

    drivesToEject.push(key)
    warnings.push(`${reason}, so it will be ejected from ${key}`)
  }

  return ok({...placed, drivesToEject, warnings})
}

/** True only if the node is known to lack an ISO image. A storage that is offline or forbidden may still hold it. */
export async function isIsoMissing(pve: Pve, node: string, volume: string): Promise<boolean> {
  const file = readFileVolume(volume)
  if (file?.content !== 'iso') return false

  const listed = await pve.repository(NodeStorageRepository).volumes(node, file.storage, {content: 'iso'})
  if (listed.isErr()) return hasReason(listed.error, NO_STORAGE)
  return !listed.value.some((stored) => stored.volume === volume)
}
