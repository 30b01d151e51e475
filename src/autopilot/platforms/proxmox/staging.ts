import {ok, safeTry, type Result, type ResultAsync} from 'neverthrow'
import {ARCHIVE_NAME, FILE_STORAGES} from '../../../domain/backup/archive.js'
import {fail, type Failure} from '../../../domain/failure.js'
import {nodeCommand} from '../../../domain/shell/node-commands.js'
import type {StorageDefinition} from '../../../domain/storage/definition.js'
import {enableContentHint} from '../../../domain/storage/enable-content.js'
import {NodeStorageRepository} from '../../../repositories/storage/node-storages.js'
import {StorageRepository} from '../../../repositories/storage/storages.js'
import {writeArchive} from '../../../services/backup/archives.js'
import {BackupChangeService} from '../../../services/backup/change.js'
import {BackupInventoryService} from '../../../services/backup/find.js'
import {Inventory} from '../../../services/lookup/inventory.js'
import {StorageCheck} from '../../../services/storage/check.js'
import type {Autopilot} from '../../core/autopilot.js'
import type {Payload} from '../../core/drivers/payload.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import type {Receipt} from '../../core/state/catalog-records.js'
import {pipeInto} from '../files/unpack.js'
import {checkEnabled, isDeployed} from './deployed.js'
import {ClusterReads} from './reads.js'
import {nodeShell, onNode, runOnNode} from './volume-files.js'

// Proxmox VE restores only from its own storages, so a copy from any other destination is first sent to a node.
// The node compresses it, because an uncompressed archive takes two to three times the space.

const REMOVAL_MS = 600_000
/** zstd may compress an archive slightly worse than vzdump did with zstd or gzip. It does better than lzo. */
const RECOMPRESSION_MARGIN = 1.05

/** The file name of the original vzdump archive, before it was copied to another destination. */
interface ArchiveName {
  readonly vmid: number
  /**
   * File names to try when uploading a backup archive, in order of preference. If the original name is taken, the
   * alternatives change the seconds in its timestamp.
   */
  readonly candidates: readonly string[]
}

/**
 * Validates the archive name in a backup's metadata. It is untrusted, because anyone with write access to the
 * destination can change it. Fails with `refused`.
 */
export function archiveNameOf(service: ServiceSettings, {id, volume = ''}: Receipt): Result<ArchiveName, Failure> {
  const [, start, type, vmid, seconds] = ARCHIVE_NAME.exec(volume) ?? []
  if (type !== (service.type === 'lxc' ? 'lxc' : 'qemu')) {
    return fail(
      'refused',
      `cannot restore ${id}: the file name does not match the Proxmox VE archive names for this guest type`,
    )
  }

  const candidates = Array.from({length: 59}, (_, index) => {
    const later = String((Number(seconds) + 1 + index) % 60).padStart(2, '0')
    return `${start}${later}.${type === 'lxc' ? 'tar' : 'vma'}.zst`
  })
  return ok({vmid: Number(vmid), candidates})
}

interface StagingOptions {
  /** The node that must be able to access the uploaded archive. By default, any node will do. */
  readonly node?: string | undefined
  /**
   * Called with the new volume's ID before the upload starts, so that an interrupted restore can find the volume later.
   * The volume does not appear on the storage until the upload is complete.
   */
  onChosen?(volume: string): void
}

/**
 * Fails with `permission` if the autopilot runs in its own container, and may not upload this service's backups to the
 * cluster.
 */
export function checkUploadEnabled(autopilot: Autopilot, service: ServiceSettings): Promise<Result<void, Failure>> {
  return checkEnabled(autopilot, 'restore_as_root', service, 'restore a copy of')
}

/**
 * Uploads a backup from another destination to a Proxmox storage, and returns its volume ID. The caller deletes the
 * upload with `unstage`. Fails with `not-supported` if the backup cannot be streamed, and with `already-exists` if no
 * file name is free. Also returns the failures of `checkUploadEnabled`, `archiveNameOf`, `uploadStorage` and
 * `onNode`.
 */
export function stage(
  autopilot: Autopilot,
  service: ServiceSettings,
  copy: Receipt,
  {stream}: Payload,
  options: StagingOptions = {},
): ResultAsync<string, Failure> {
  return safeTry(async function* () {
    if (stream === undefined) {
      return fail('not-supported', `cannot send ${copy.id} to the cluster: the backup cannot be read as an archive`)
    }

    yield* await checkUploadEnabled(autopilot, service)
    const {candidates} = yield* archiveNameOf(service, copy)
    const {node, storage, volumes} = yield* uploadStorage(autopilot, copy, options.node)
    // Upload the archive under an unused name. Otherwise, it would overwrite an existing backup, and the cleanup after
    // the restore would then delete that file.
    const volume = candidates.map((name) => `${storage}:backup/${name}`).find((id) => !volumes.includes(id))
    if (volume === undefined) {
      return fail('already-exists', `storage ${storage} has no unused file name for the upload of ${copy.id}`)
    }

    options.onChosen?.(volume)
    const archive = {node, volume}
    const receiver = nodeCommand('startCompressedUpload', volume)
    yield* writeArchive(nodeShell(autopilot), archive, {
      send: () => onNode(autopilot, node, receiver).andThen((program) => pipeInto(stream, program, autopilot.programs)),
      finish: () => runOnNode(autopilot, node, nodeCommand('finishUpload', volume)),
      onWarning: (text) => autopilot.installation.onWarning?.(text),
    })
    return ok(volume)
  })
}

/**
 * Deletes an archive that was uploaded to a Proxmox storage for a restore. Fails with `not-found` if it is gone, or
 * with the failure of the deletion.
 */
export function unstage(autopilot: Autopilot, volume: string): ResultAsync<unknown, Failure> {
  return safeTry(async function* () {
    const pve = yield* await autopilot.cluster()
    const found = yield* pve.service(BackupInventoryService).find(volume)
    return pve.service(BackupChangeService).delete(found, autopilot.installation.waitOptions(REMOVAL_MS))
  })
}

interface UploadStorage {
  readonly storage: string
  readonly node: string
  /** The volume IDs of the backups that are already on the Proxmox storage. */
  readonly volumes: readonly string[]
}

/** Returns the space for a copy's upload, from the size of its original archive. The exact size is known only later. */
function uploadBytes({sizeBytes, volume = ''}: Receipt): number {
  return /\.(?:gz|tgz|zst)$/.test(volume) ? Math.ceil(sizeBytes * RECOMPRESSION_MARGIN) : sizeBytes
}

/**
 * Finds a Proxmox storage to which a backup can be uploaded for a restore. It must respond and have enough free space.
 * The configured backup storage is tried first. Reads nothing of the copy, so plans use it too. Fails with
 * `no-capacity` if the storages are too small, and with `not-found` if there is none.
 * @param only the node that must be able to access the storage
 */
export function uploadStorage(autopilot: Autopilot, copy: Receipt, only?: string): ResultAsync<UploadStorage, Failure> {
  const bytes = uploadBytes(copy)
  const {backup} = autopilot.settings
  const preferred = backup.storage ?? backup.fallbackStorage
  const rank = ({storage}: StorageDefinition): number => (storage === preferred ? 0 : 1)
  return safeTry(async function* () {
    const pve = yield* await autopilot.cluster()
    const storages = (yield* pve.repository(StorageRepository).list())
      .filter(({content, enabled, type}) => enabled && content.includes('backup') && FILE_STORAGES.has(type))
      .sort((a, b) => rank(a) - rank(b))
    const {nodes, storages: onNodes} = yield* pve.repository(Inventory).resources()
    const online = nodes
      .filter(({node, status}) => status === 'online' && node === (only ?? node))
      .map(({node}) => node)

    const [isLimited, reads] = [await isDeployed(autopilot), ClusterReads.of(pve)]
    const problems: Failure[] = []
    for (const {nodes: allowed, storage} of storages) {
      // In its own container, the autopilot has a restricted API token. Upload only to storages that this token can
      // access, or the archive would be invisible to it.
      const isGranted =
        !isLimited || (yield* reads.privileges(`/storage/${storage}`)).includes('Datastore.AllocateSpace')
      if (!isGranted) continue

      for (const node of online.filter((name) => allowed?.includes(name) ?? true)) {
        const listed = await pve
          .service(StorageCheck)
          .require({node, storage, bytes, content: 'backup'})
          .andThen(() => pve.repository(NodeStorageRepository).volumes(node, storage, {content: 'backup'}))
        if (listed.isOk()) return ok({storage, node, volumes: listed.value.map(({volume}) => volume)})

        problems.push(listed.error)
      }
    }

    const reasons = new Set(problems.map(({message}) => message))
    if (problems.some(({kind}) => kind === 'no-capacity')) {
      return fail('no-capacity', ['no storage has space for the archive of this copy', ...reasons].join('; '), {
        hint: 'Free up space, or add a storage with the content type "backup". The archive is deleted after the restore',
      })
    }

    const others = onNodes.filter(({content}) => !content.includes('backup'))
    return fail('not-found', ['the cluster has no storage for backup archives', ...reasons].join('; '), {
      hint: enableContentHint(others, 'backup'),
    })
  })
}
