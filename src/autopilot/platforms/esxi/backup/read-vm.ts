import {err, ok, ResultAsync, safeTry} from 'neverthrow'
import {fail, type Failure} from '../../../../domain/failure.js'
import {sinkFailure, type Stream} from '../../../core/drivers/payload.js'
import {startMeter} from '../../../core/programs/progress.js'
import type {Chunks} from '../../../core/programs/streams.js'
import {toText} from '../../../core/programs/tar-format.js'
import type {Esxi} from '../api/client.js'
import {resolvePath, type Datastore} from '../api/datastores.js'
import type {VirtualDisk} from '../api/devices.js'
import {download, readFile} from '../api/files.js'
import {orThrow, ThrownFailure} from '../api/thrown.js'
import type {Vm} from '../api/vms.js'
import {dataBytes, MAX_SMALL_FILE_BYTES, writeArchive, type SavedDisk, type SavedVm} from '../format/archive.js'
import {withFiles} from '../format/restored-vmx.js'
import {Vmx} from '../format/vmx.js'
import {readChain, type HostLayer} from './chains.js'

type VmConfiguration = Pick<SavedVm, 'nvram' | 'vmx'>

/** Reads the `.vmx` file of a VM. Fails like `readFile`. */
export function readVmx(esxi: Esxi, vm: Vm): ResultAsync<Vmx, Failure> {
  return readFile(esxi, vm.vmx, MAX_SMALL_FILE_BYTES).map((bytes) => Vmx.parse(bytes))
}

/**
 * Reads a VM's `.vmx` file and its NVRAM file, which is absent if the VM was never started. Fails with `not-supported`
 * if the NVRAM is not on a datastore. Also returns the failures of `readFile`.
 */
export function readConfiguration(
  esxi: Esxi,
  vm: Vm,
  datastores: readonly Datastore[],
): ResultAsync<VmConfiguration, Failure> {
  return safeTry(async function* () {
    const vmx = yield* readVmx(esxi, vm)
    const name = toText(vmx.get('nvram') ?? 'nvram')
    const file = resolvePath(name, vm.vmx, datastores)
    if (file === undefined) return fail('not-supported', `the NVRAM of ${vm.name} is not on a datastore: ${name}`)

    const nvram = yield* readFile(esxi, file, MAX_SMALL_FILE_BYTES).orElse((failed) =>
      failed.kind === 'not-found' ? ok(undefined) : err(failed),
    )
    return ok({vmx, nvram})
  })
}

/**
 * Reads the snapshot chain of each disk to back up. Fails with `conflict` if the `.vmx` file and the ESXi API list
 * different disks.
 */
export function readDisks(
  esxi: Esxi,
  vmx: Vmx,
  disks: readonly VirtualDisk[],
  datastores: readonly Datastore[],
): ResultAsync<readonly SavedDisk<HostLayer>[], Failure> {
  return safeTry(async function* () {
    const [inFile, onHost] = [vmx.diskSlots(), disks.map(({slot}) => slot)].map((slots) => slots.toSorted().join(', '))
    if (inFile !== onHost) {
      return fail('conflict', `the .vmx file lists the disks [${inFile}], but ${esxi.name} reports [${onHost}]`, {
        hint: 'If the VM was being reconfigured, run the backup again',
      })
    }

    const chains: SavedDisk<HostLayer>[] = []
    for (const disk of disks) if (disk.leftOut === undefined) chains.push(yield* readChain(esxi, disk, datastores))
    return ok(chains)
  })
}

/**
 * Returns a stream with the tar archive of an ESXi VM. The VM's files are downloaded as the stream is read.
 * @param verify runs after the last download. If it fails, the stream fails, and the destination discards the backup.
 */
export function archiveStream(
  esxi: Esxi,
  saved: SavedVm<HostLayer>,
  verify: () => ResultAsync<unknown, Failure>,
): Stream {
  const tops = new Map(saved.disks.map(({layers, slot}) => [slot, layers.at(-1)!.name]))
  async function* archive(): Chunks {
    // Measure progress in downloaded bytes rather than stored bytes. ESXi sends thin disks at their full size, so only
    // the downloaded bytes predict the remaining time.
    const meter = startMeter({totalBytes: dataBytes(saved.disks)})
    let bytes = 0
    async function* read({sizeBytes, source}: HostLayer): Chunks {
      for await (const chunk of download(esxi, source, sizeBytes)) {
        bytes += chunk.length
        meter.set(bytes)
        yield chunk
      }
    }

    try {
      yield* writeArchive({...saved, vmx: withFiles(saved.vmx, tops)}, read)
      await orThrow(verify())
    } finally {
      meter.end()
    }
  }

  return {
    format: 'tar',
    isOpaque: true,
    read(sink) {
      // Remember the original error from reading the VM, because the code that consumes the stream may wrap it or
      // report a different one.
      let thrown: ThrownFailure | undefined
      async function* watched(): Chunks {
        try {
          yield* archive()
        } catch (error) {
          if (error instanceof ThrownFailure) thrown = error

          throw error
        }
      }

      return ResultAsync.fromPromise(sink(watched()), (error) => thrown?.failure ?? sinkFailure(error)).andThen(() =>
        thrown === undefined ? ok([]) : err(thrown.failure),
      )
    },
  }
}
