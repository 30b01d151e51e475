import {ok, type Result} from 'neverthrow'
import {fail, type Failure} from '../failure.js'
import type {StorageNeed} from '../placement/new-guest.js'
import {storageOrDefault, type StorageChoice} from '../storage/choose.js'
import {allowsContent} from '../storage/content.js'
import {enableContentHint} from '../storage/enable-content.js'
import type {NodeStorage} from '../storage/storage.js'
import type {PlannedDevices} from './devices.js'
import type {SourceVm} from './metadata.js'
import type {ImportSource} from './source.js'

/** An import whose target node has not been chosen yet. */
export interface PlannedImport {
  readonly source: ImportSource
  readonly vm: SourceVm
  readonly devices: PlannedDevices
  /** Storage that the disks of an OVA file are extracted to; undefined: choose one. */
  readonly workingStorage?: string | undefined
}

/** The storages that an import uses on a node. */
export interface ImportStorages {
  /** Default storage, used for the EFI disk and for disks without their own storage. */
  readonly usual: string
  /** Present if the user has named no storage. */
  readonly choice?: StorageChoice | undefined
  /** Storage for extracting an OVA file. Absent for other sources. */
  readonly working?: string
  readonly needs: readonly StorageNeed[]
}

/** Types of storages that keep disk images in a directory. */
const FILE_BASED: ReadonlySet<string | undefined> = new Set(['btrfs', 'cifs', 'dir', 'glusterfs', 'nfs'])
const EFI_BYTES = 4 * 2 ** 20

/**
 * Chooses the storages on a node, and calculates the space that the import needs on them. Fails with `refused` if the
 * node has no suitable one.
 * @param requested the storage from the command line or the configuration
 */
export function importStorages(
  planned: PlannedImport,
  requested: string | undefined,
  node: string,
  storages: readonly NodeStorage[],
): Result<ImportStorages, Failure> {
  const {devices, source, vm} = planned
  const isComplete = devices.disks.every(({storage}) => storage !== undefined)
  const named = requested ?? (isComplete ? devices.disks[0]?.storage : undefined)
  return storageOrDefault(named, node, 'qemu', storages).andThen(
    ({choice, storage: usual}): Result<ImportStorages, Failure> => {
      const needs = devices.disks.map(({sizeBytes = 0, storage = usual}) => need(storage, sizeBytes))
      if (vm.options['bios'] === 'ovmf') needs.push(need(usual, EFI_BYTES))
      if (source.kind !== 'ova') return ok({usual, choice, needs})
      // The disks are extracted one at a time, so the size of the whole file is an upper limit.
      return workingStorage(planned, node, storages).map((working) => ({
        usual,
        choice,
        working,
        needs: [...needs, need(working, source.sizeBytes ?? 0)],
      }))
    },
  )
}

/** The requested storage, or else the suitable one with the most free space. */
function workingStorage(
  {workingStorage: named}: PlannedImport,
  node: string,
  storages: readonly NodeStorage[],
): Result<string, Failure> {
  const freeBytes = ({totalBytes = 0, usedBytes = 0}: NodeStorage): number => totalBytes - usedBytes
  const suitable = storages
    .filter((storage) => storage.node === node && storage.available)
    .filter(({content, type}) => allowsContent(content, 'images') && FILE_BASED.has(type))
    .toSorted((a, b) => freeBytes(b) - freeBytes(a))
    .map(({storage}) => storage)
  const chosen = suitable.find((storage) => (named ?? storage) === storage)
  if (chosen !== undefined) return ok(chosen)
  return fail(
    'refused',
    `extracting an OVA file needs a file-based storage for disk images${named === undefined ? '' : `, which ${named} is not`}`,
    {
      hint:
        suitable.length > 0
          ? `Use --working-storage with one of: ${suitable.join(', ')}`
          : enableContentHint(
              storages.filter((storage) => storage.node === node),
              'images',
            ),
    },
  )
}

function need(storage: string, bytes: number): StorageNeed {
  return {storage, content: 'images', bytes}
}
