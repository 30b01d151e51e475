import {posix} from 'node:path'
import type {Element} from '@xmldom/xmldom'
import {err, ok, safeTry, type Result} from 'neverthrow'
import type {Failure} from '../../../domain/failure.js'
import {describeElement, forbiddenElements, type AllowedResources} from './allow-list.js'
import {unsupported, unusable, type ArchivedImage, type DomainArchive} from './archive.js'
import {
  AGENT_CHANNEL,
  disksOf,
  emulatedTpmOf,
  hasAgentChannel,
  isEncrypted,
  isRemovable,
  leftOutOf,
  nvramOf,
  setImages,
  tpmCandidates,
  type Image,
} from './definition.js'
import {append, attribute, childrenOf, find, findAll, remove, removeAll} from './xml.js'

/** Matches the state files of the TPM emulator swtpm, but not its lock file. */
const TPM_FILE = /^(?:tpm2\/|tpm1\.2\/)?tpm2?-\d\d\.[a-z]+$/
export const CONSOLE_LOG = 'console.log'

/** The settings of a restored VM that come from the host and the config file, not from the backup. */
export interface NewGuest extends AllowedResources {
  readonly name: string
  readonly uuid: string
  /** The folder in which libvirt expects the new VM's TPM state. Its path depends on the VM's UUID. */
  readonly tpmFolder: string
  /** Path of the QEMU binary that the original VM uses. If undefined, libvirt chooses one. */
  readonly emulator: string | undefined
}

/**
 * Where to put one backed-up file of a restored VM. For safety, the path is built only from constants and numbers,
 * never from names in the backup.
 */
export interface FileMove {
  /** The index of this VM file among the files in the backup archive. */
  readonly number: number
  readonly path: string
  /**
   * Set if a qcow2 image must be pointed to a different backing image. `to` is undefined to remove the backing image.
   */
  readonly rebase?: {readonly to: Image | undefined}
}

export interface Conversion {
  /**
   * Where to move the restored files of the VM. Each backing image is listed before the disk images that are based on
   * it.
   */
  readonly moves: readonly FileMove[]
  /** The components of the original VM that are not in the backup. */
  readonly lacks: readonly string[]
  /**
   * The settings that were removed from the restored VM's definition. Components that were never backed up are listed
   * in `lacks` instead.
   */
  readonly removed: readonly string[]
}

/**
 * Rewrites a backed-up VM definition, in place, for a new VM. The new VM shares nothing with the original and has no
 * access to the host. Fails with `refused` for a malicious backup, and with `not-supported` if its disks cannot be made
 * independent of the original.
 */
export function convertDefinition(
  definition: Element,
  archive: DomainArchive,
  guest: NewGuest,
): Result<Conversion, Failure> {
  return safeTry(function* () {
    const type = attribute(definition, 'type')
    if (type !== 'kvm' && type !== 'qemu') {
      return err(unsupported(`the VM has the type ${type}, but only kvm and qemu are supported`))
    }

    const lacks = leftOutOf(definition).map(({name}) => name)
    const moves = [
      ...(yield* moveDisks(definition, archive, guest)),
      ...(yield* moveNvram(definition, archive, guest)),
      ...moveTpm(definition, archive, guest),
    ]
    replaceIdentity(definition, guest)
    replaceConnections(definition, guest)
    const forbidden = forbiddenElements(definition, guest)
    const firmware = forbidden.find(({nodeName}) => nodeName === 'loader' || nodeName === 'nvram')
    if (firmware !== undefined) {
      return err(
        unsupported(`the VM's ${firmware.nodeName} setting refers to firmware that is not installed on this host`),
      )
    }

    const removed = new Set(forbidden.map((element) => describeElement(element)))
    for (const element of forbidden) remove(element)
    return ok({moves, lacks, removed: [...removed]})
  })
}

function moveDisks(definition: Element, archive: DomainArchive, {folder}: NewGuest): Result<FileMove[], Failure> {
  const moves = new Map<number, FileMove>()
  const imageOf = ({format, number}: ArchivedImage): Image => ({format, path: `${folder}/disk${number}.${format}`})
  for (const drive of findAll(definition, 'devices/disk').filter((disk) => isRemovable(disk))) {
    drive.setAttribute('type', 'file')
    removeAll(drive, 'source', 'backingStore', 'driver')
  }

  for (const disk of disksOf(definition)) {
    if (disk.images.length === 0) {
      remove(disk.element)
      continue
    }

    if (isEncrypted(disk)) return err(unsupported(`disk ${disk.target} is encrypted`))

    const chain = archive.chainOf(disk)
    if (chain.isErr()) return err(chain.error)

    let below: Image | undefined
    for (const archived of chain.value.toReversed()) {
      const move = moveOf(archived, imageOf(archived).path, below)
      // Two VM disks can share a base image. Refuse the backup if they disagree about that image's format or backing
      // image.
      if (JSON.stringify(moves.get(move.number) ?? move) !== JSON.stringify(move)) {
        return err(
          unusable(
            `disk ${disk.target} shares an image with another disk, but specifies a different format or backing image for it`,
          ),
        )
      }

      moves.set(move.number, move)
      below = imageOf(archived)
    }

    removeAll(disk.element, 'source')
    setImages(
      disk.element,
      chain.value.map((archived) => imageOf(archived)),
    )
    // Detach the disk from its I/O thread, because the new guest does not get the original's I/O threads.
    find(disk.element, 'driver')?.removeAttribute('iothread')
  }

  return ok([...moves.values()])
}

function moveOf({format, number, qcow2}: ArchivedImage, path: string, below: Image | undefined): FileMove {
  const needsRebase = format === 'qcow2' && (below !== undefined || qcow2?.backingFile !== undefined)
  return needsRebase ? {number, path, rebase: {to: below}} : {number, path}
}

/**
 * Gives the restored VM the UEFI variables from the backup. If the backup has none, libvirt creates them from the
 * firmware's template.
 */
function moveNvram(definition: Element, archive: DomainArchive, {folder}: NewGuest): Result<FileMove[], Failure> {
  const saved = nvramOf(definition)
  const element = find(definition, 'os/nvram') ?? (saved && append(find(definition, 'os')!, 'nvram'))
  if (element === undefined) return ok([])

  const path = `${folder}/nvram.fd`
  element.removeAttribute('type')
  element.textContent = path
  if (saved === undefined || !archive.paths.has(saved.path)) return ok([])
  return archive
    .chainOf({images: [saved], isOpenEnded: false})
    .map((chain) => chain.map((archived) => moveOf(archived, path, undefined)))
}

function moveTpm(definition: Element, archive: DomainArchive, {folder, tpmFolder}: NewGuest): FileMove[] {
  const saved = tpmCandidates(definition).find((path) => archive.paths.has(path))
  const backend = emulatedTpmOf(definition)
  for (const tpm of findAll(definition, 'devices/tpm')) if (tpm !== backend?.parentNode) remove(tpm)

  const source = find(backend, 'source')
  const target = source === undefined ? tpmFolder : `${folder}/tpm`
  source?.setAttribute('path', target)
  if (saved === undefined) return []

  const root = archive.resolve(saved)
  return [...archive.files].flatMap(([path, {number}]) => {
    const name = posix.relative(root, path)
    const isStateFile = name === '' ? source !== undefined : TPM_FILE.test(name)
    return isStateFile ? [{number, path: posix.join(target, name)}] : []
  })
}

function replaceIdentity(definition: Element, {emulator, isIsolated, name, uuid}: NewGuest): void {
  const hasGenerationId = find(definition, 'genid') !== undefined
  removeAll(definition, 'name', 'uuid', 'genid', 'resource', 'devices/emulator', 'devices/interface/mac')
  append(definition, 'name', {}, name)
  append(definition, 'uuid', {}, uuid)
  // Have libvirt assign a new VM generation ID, which tells a Windows guest that it was restored from a backup.
  if (hasGenerationId) append(definition, 'genid')
  if (emulator !== undefined) append(devicesOf(definition), 'emulator', {}, emulator)

  for (const loader of findAll(definition, 'os/loader')) if (loader.textContent) loader.setAttribute('readonly', 'yes')

  // Use libvirt's default actions, so that a guest that crashes or powers off stays off and writes no core dump.
  removeAll(definition, 'on_poweroff', 'on_crash')
  if (isIsolated) removeAll(definition, 'title', 'description', 'metadata')
}

function replaceConnections(definition: Element, {folder, isIsolated}: NewGuest): void {
  const devices = devicesOf(definition)
  const hasAgent = hasAgentChannel(definition)
  const hasDisplay = find(devices, 'graphics') !== undefined
  removeAll(devices, 'serial', 'console', 'channel', 'graphics', 'audio', 'sound/audio')
  if (hasAgent) append(append(devices, 'channel', {type: 'unix'}), 'target', {type: 'virtio', name: AGENT_CHANNEL})
  if (isIsolated) {
    removeAll(devices, 'interface')
    append(append(devices, 'serial', {type: 'file'}), 'source', {path: `${folder}/${CONSOLE_LOG}`})
    showBiosOnConsole(definition)
    return
  }

  append(devices, 'serial', {type: 'pty'})
  if (hasDisplay) append(devices, 'graphics', {type: 'vnc', autoport: 'yes', listen: '127.0.0.1'})

  for (const nic of findAll(devices, 'interface')) {
    removeAll(nic, 'link', 'target', 'virtualport/parameters')
    append(nic, 'link', {state: 'down'})
  }
}

/** Makes SeaBIOS print to the serial console. UEFI firmware does that by default. */
function showBiosOnConsole(definition: Element): void {
  const os = find(definition, 'os')
  const isPc = ['x86_64', 'i686'].includes(attribute(find(os, 'type'), 'arch') ?? '')
  if (os === undefined || !isPc || os.hasAttribute('firmware')) return
  if (childrenOf(os).some(({nodeName}) => nodeName === 'loader')) return

  removeAll(os, 'bios')
  append(os, 'bios', {useserial: 'yes'})
}

function devicesOf(definition: Element): Element {
  return find(definition, 'devices') ?? append(definition, 'devices')
}
