import fs from 'node:fs/promises'
import path from 'node:path'
import {err, ok, safeTry, type ResultAsync} from 'neverthrow'
import type {Failure} from '../../../../domain/failure.js'
import type {BackupData} from '../../../core/drivers/restorer.js'
import {tryFiles} from '../../files/unpack.js'
import {ThrownFailure} from '../api/thrown.js'
import {NVRAM_FILE, readArchive, VMX_FILE, type SavedVm} from '../format/archive.js'
import {formatDescriptor} from '../format/descriptor.js'
import {restoredVmx, type RestoredVmx} from '../format/restored-vmx.js'
import type {Pieces} from '../format/windows.js'

/**
 * Restores the files of a VM as sparse files into a folder on this machine. The VM's `.vmx` file appears there only if
 * the backup is intact. Passes on the failures of `readArchive` and `tryFiles`.
 */
export function restoreToFolder(
  {open}: BackupData,
  folder: string,
  name: string,
): ResultAsync<{readonly saved: SavedVm; readonly dropped: RestoredVmx['dropped']}, Failure> {
  const write = (file: string, bytes: Buffer): ResultAsync<void, Failure> =>
    tryFiles(`write ${path.join(folder, file)}`, () => fs.writeFile(path.join(folder, file), bytes, {mode: 0o600}))
  return safeTry(async function* () {
    yield* tryFiles(`create ${folder}`, () => fs.mkdir(folder, {recursive: true, mode: 0o700}))
    const saved = yield* readArchive(yield* open(), (vm, read) =>
      safeTry(async function* () {
        for (const layer of vm.disks.flatMap(({layers}) => layers)) {
          yield* writeSparse(path.join(folder, layer.descriptor.dataFile), read(layer), layer.sizeBytes)
          yield* write(layer.name, formatDescriptor(layer.descriptor))
        }

        return ok(vm)
      }),
    )
    const tops = new Map(saved.disks.map(({layers, slot}) => [slot, layers.at(-1)!.name]))
    const {dropped, vmx} = restoredVmx(saved.vmx, tops, {name, network: 'original'})
    if (saved.nvram !== undefined) yield* write(NVRAM_FILE, saved.nvram)

    yield* write(VMX_FILE, vmx.toBuffer())
    return ok({saved, dropped})
  })
}

function writeSparse(file: string, pieces: Pieces, sizeBytes: number): ResultAsync<void, Failure> {
  return tryFiles(`write ${file}`, async () => {
    const handle = await fs.open(file, 'w', 0o600)
    try {
      for await (const {bytes, offset} of pieces) {
        // Loop until everything is written. On a full disk, one write is cut short, and only the next one fails.
        for (let done = 0; done < bytes.length;) {
          done += (await handle.write(bytes, done, bytes.length - done, offset + done)).bytesWritten
        }
      }

      await handle.truncate(sizeBytes)
      await handle.sync()
      return ok()
    } catch (error) {
      if (error instanceof ThrownFailure) return err(error.failure)

      throw error
    } finally {
      await handle.close()
    }
  }).andThen((written) => written)
}
