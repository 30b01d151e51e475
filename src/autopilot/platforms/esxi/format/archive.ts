import {buffer} from 'node:stream/consumers'
import {err, ResultAsync, type Result} from 'neverthrow'
import * as z from 'zod/mini'
import {fail, failure, type Failure} from '../../../../domain/failure.js'
import type {Payload} from '../../../core/drivers/payload.js'
import type {Chunks} from '../../../core/programs/streams.js'
import {ARCHIVE_END, readEntries} from '../../../core/programs/tar-entries.js'
import {isReplicaAtFault} from '../../files/unpack.js'
import {ThrownFailure} from '../api/thrown.js'
import {descriptorName, formatDescriptor, parseDescriptor, withOwnNames, type Descriptor} from './descriptor.js'
import {SLOT, Vmx} from './vmx.js'
import {decodeWindows, encodeFile, encodeWindows, type NextEntry, type Pieces} from './windows.js'

// The tar archive of an ESXi VM holds, in order: the manifest, the `.vmx` file, the NVRAM, the disk descriptors and the
// disk data. Disk files must be named after their slot, such as `scsi0:1`, which prevents path traversal.

const MANIFEST = 'homelab-esxi.json'
export const VMX_FILE = 'vm.vmx'
export const NVRAM_FILE = 'vm.nvram'
export const MAX_SMALL_FILE_BYTES = 2 ** 23
/** Limit for the length of a disk's snapshot chain. ESXi officially supports 32 snapshots, and stops working at 255. */
export const MAX_LAYERS = 256

const manifestSchema = z.object({
  version: z.literal(1),
  /** The datastore of the `.vmx` file. */
  datastore: z.string(),
  /** The state of the disks in the backup. `crash` means the same state as after a power failure. */
  consistency: z.enum(['crash', 'offline', 'quiesced']),
  hadTools: z.boolean(),
  hasNvram: z.boolean(),
  disks: z.array(
    z.object({
      slot: z.string().check(z.regex(SLOT)),
      datastore: z.string(),
      /** The sizes of a disk's data files, from the base disk to the newest snapshot. */
      layerBytes: z.array(z.int().check(z.minimum(0))).check(z.minLength(1), z.maxLength(MAX_LAYERS)),
    }),
  ),
})
type Manifest = z.infer<typeof manifestSchema>

export interface Layer {
  /** File name of the virtual disk's VMDK descriptor. */
  readonly name: string
  readonly descriptor: Descriptor
  /** Size of the virtual disk's data file. */
  readonly sizeBytes: number
}

export interface SavedDisk<L extends Layer = Layer> {
  readonly slot: string
  readonly datastore: string
  /** The base disk, followed by its snapshot deltas from oldest to newest. */
  readonly layers: readonly L[]
}

/** The metadata and small files of an ESXi backup: everything except the disk contents. */
export interface SavedVm<L extends Layer = Layer> extends Pick<Manifest, 'consistency' | 'datastore' | 'hadTools'> {
  readonly vmx: Vmx
  readonly nvram: Buffer | undefined
  readonly disks: readonly SavedDisk<L>[]
}

/**
 * Describes one layer of an ESXi disk (the base disk or a snapshot delta), using the file names that it gets in a
 * backup.
 */
export function layerOf(slot: string, index: number, descriptor: Descriptor, sizeBytes: number): Layer {
  return {name: descriptorName(slot, index), descriptor: withOwnNames(descriptor, slot, index), sizeBytes}
}

/** Returns the total size of the data files, including sparse holes. */
export function dataBytes(disks: readonly SavedDisk[]): number {
  return disks.flatMap(({layers}) => layers).reduce((sum, {sizeBytes}) => sum + sizeBytes, 0)
}

/** Yields the tar archive of a VM. Reads one data file at a time. */
export async function* writeArchive<L extends Layer>(saved: SavedVm<L>, read: (layer: L) => Chunks): Chunks {
  const {consistency, datastore, hadTools, nvram, vmx} = saved
  const disks = saved.disks.map((disk) => ({
    slot: disk.slot,
    datastore: disk.datastore,
    layerBytes: disk.layers.map(({sizeBytes}) => sizeBytes),
  }))
  const manifest: Manifest = {version: 1, datastore, consistency, hadTools, hasNvram: nvram !== undefined, disks}
  yield encodeFile(MANIFEST, Buffer.from(`${JSON.stringify(manifest, undefined, 2)}\n`))
  yield encodeFile(VMX_FILE, vmx.toBuffer())
  if (nvram !== undefined) yield encodeFile(NVRAM_FILE, nvram)

  const layers = saved.disks.flatMap((disk) => disk.layers)
  for (const {descriptor, name} of layers) yield encodeFile(name, formatDescriptor(descriptor))

  for (const layer of layers) yield* encodeWindows(layer.descriptor.dataFile, layer.sizeBytes, read(layer))

  yield ARCHIVE_END
}

/**
 * Streams one layer of a virtual disk: the base disk or a snapshot delta. Read the layers in archive order, each to its
 * end. Read errors are thrown as `ThrownFailure`.
 */
export type ReadLayer = (layer: Layer) => Pieces

/**
 * Reads an ESXi backup and passes it to `use`. It always reads to the end before it reports success, because a
 * destination may detect damage only after the last byte. Fails with `check-failed` if the archive is malformed.
 */
export function readArchive<T>(
  {stream}: Payload,
  use: (saved: SavedVm, read: ReadLayer) => ResultAsync<T, Failure>,
): ResultAsync<T, Failure> {
  const consume = async (chunks: Chunks): Promise<Result<T, Failure>> => {
    const entries = readEntries(chunks)
    const next: NextEntry = async (name, maxBytes) => {
      const {value} = await entries.next()
      const {path, size = 0, type} = value?.entry ?? {}
      if (value === undefined || path !== `/${name}` || type !== 'file') throw new Error(`${name} is missing`)
      if (size > maxBytes) throw new Error(`${name} is too large to read`)
      return value
    }

    async function* readLayer({descriptor, sizeBytes}: Layer): Pieces {
      try {
        yield* decodeWindows(descriptor.dataFile, sizeBytes, next)
      } catch (error) {
        throw new ThrownFailure(malformed(error))
      }
    }

    const saved = await ResultAsync.fromPromise(readSavedVm(next), malformed)
    const used = await saved.asyncAndThen((vm) => use(vm, readLayer))
    if (used.isErr()) return used

    const end = await ResultAsync.fromPromise(entries.next(), malformed)
    return end.andThen(({done}) =>
      done === true ? used : err(malformed(new Error('the archive has unknown files that its manifest does not list'))),
    )
  }

  const read = async (): Promise<Result<T, Failure>> => {
    if (stream?.format !== 'tar') return fail('not-supported', 'this is not a backup of an ESXi VM')

    const state: {consumed?: Result<T, Failure>} = {}
    const delivered = await stream.read(async (chunks) => {
      state.consumed = await consume(chunks)
      if (state.consumed.isErr()) throw new ThrownFailure(state.consumed.error)
    })
    const {consumed = fail('check-failed', 'the backup is empty')} = state
    if (delivered.isOk()) return consumed

    // Report the read failure first. If the stored backup is unreadable, the consumer fails too, but only the read
    // failure explains why.
    const isCause = isReplicaAtFault(delivered.error) || delivered.error.kind === 'interrupted'
    return isCause || state.consumed?.isErr() !== true ? err(delivered.error) : consumed
  }

  return new ResultAsync(read())
}

async function readSavedVm(next: NextEntry): Promise<SavedVm> {
  const readSmall = async (name: string): Promise<Buffer> => {
    const {entry, take} = await next(name, MAX_SMALL_FILE_BYTES)
    return buffer(take(entry.size))
  }

  const parsed = manifestSchema.safeParse(JSON.parse((await readSmall(MANIFEST)).toString()))
  if (!parsed.success) throw new Error(`${MANIFEST} is invalid, or from a newer version of homelab`)

  const {consistency, datastore, hadTools, hasNvram} = parsed.data
  const vmx = Vmx.parse(await readSmall(VMX_FILE))
  const nvram = hasNvram ? await readSmall(NVRAM_FILE) : undefined
  const disks: SavedDisk[] = []
  for (const disk of parsed.data.disks) {
    const {layerBytes, slot} = disk
    if (disks.some((other) => other.slot === slot)) throw new Error(`the manifest lists the disk ${slot} twice`)

    const layers: Layer[] = []
    for (const [index, sizeBytes] of layerBytes.entries()) {
      const name = descriptorName(slot, index)
      const descriptor = parseDescriptor((await readSmall(name)).toString())
      if (descriptor.isErr()) throw new Error(`${name}: ${descriptor.error}`)
      if ((index === 0) !== (descriptor.value.type === 'VMFS')) {
        throw new Error(`the disk file ${name} has the wrong type for its position in the snapshot chain`)
      }

      layers.push(layerOf(slot, index, descriptor.value, sizeBytes))
    }

    disks.push({slot, datastore: disk.datastore, layers})
  }

  return {consistency, datastore, hadTools, vmx, nvram, disks}
}

function malformed(error: unknown): Failure {
  return failure('check-failed', `the backup is not an intact archive of an ESXi VM: ${(error as Error).message}`)
}
