import {ok, safeTry, type ResultAsync} from 'neverthrow'
import {fail, type Failure} from '../../../domain/failure.js'
import type {ByteSource} from '../../../domain/text/bytes.js'
import type {Pve} from '../../../repositories/pve.js'
import {VolumeFileService} from '../../file/files.js'
import {storagesForContent} from '../../file/place.js'
import {FileUploadService} from '../../file/upload.js'
import {Inventory} from '../../lookup/inventory.js'
import type {ApplyOptions} from '../../operation/plan.js'

const NAME = 'homelab-empty.tar.gz'
/** A compressed tar archive without files: `head -c 10240 /dev/zero | gzip -9n`. */
const CONTENT = 'H4sIAAAAAAACA+3BAQ0AAADCoPdPbQ43oAAAAAAAAAAAAIA3A5reHScAKAAA'

/**
 * Chooses the storage on a node for the empty archive. Fails with `refused` if the node has no storage for container
 * templates. Passes on the failures of API requests.
 */
export function archiveStorage(pve: Pve, node: string): ResultAsync<string, Failure> {
  return pve
    .repository(Inventory)
    .resources(undefined, 'all')
    .andThen((resources) => {
      const [storage] = storagesForContent('vztmpl', resources, {node})
        .toSorted((a, b) => Number(a.shared) - Number(b.shared) || (a.storage < b.storage ? -1 : 1))
        .map((place) => place.storage)
      return storage === undefined
        ? fail('refused', `an empty container needs a storage for container templates, and ${node} has none`, {
            hint: 'Add vztmpl to the content of a storage',
          })
        : ok(storage)
    })
}

/**
 * Uploads an empty container template and returns its volume ID, because Proxmox VE cannot create a container without a
 * template. It accepts this one with `ostype=unmanaged`, which skips all steps that need an operating system
 * (pve-container, `LXC/Setup/Unmanaged.pm`).
 * Fails like `archiveStorage`, or with the failure of the upload, such as `permission` or `no-capacity`.
 */
export function uploadEmptyArchive(pve: Pve, node: string, wait: ApplyOptions): ResultAsync<string, Failure> {
  const bytes = Buffer.from(CONTENT, 'base64')
  const source: ByteSource = {
    sizeBytes: bytes.length,
    repeatable: true,
    async *pieces() {
      yield bytes
    },
  }
  return safeTry(async function* () {
    const storage = yield* archiveStorage(pve, node)
    const options = {verify: true, overwrite: true, ignoreSpace: false}
    const plan = yield* await pve
      .service(FileUploadService)
      .plan({content: 'vztmpl', name: NAME, node, storage, source, ...options})
    yield* plan.apply(wait)
    return ok(plan.preview.volume)
  })
}

/**
 * Removes the empty archive from a node, if it is there. A missing privilege to delete it only causes a warning. Fails
 * if listing or deleting fails for another reason.
 */
export function removeEmptyArchive(pve: Pve, node: string, wait: ApplyOptions): ResultAsync<void, Failure> {
  const files = pve.service(VolumeFileService)
  return safeTry(async function* () {
    const listed = yield* files.list('vztmpl', {node})
    for (const file of listed.files.filter(({name}) => name === NAME)) {
      const deleted = await files.delete('vztmpl', file, wait)
      if (deleted.isErr() && deleted.error.kind === 'permission') {
        wait.onWarning?.(`${file.volume} on ${node} is no longer needed, but this login may not delete it`)
      } else {
        yield* deleted
      }
    }

    return ok(undefined)
  })
}
