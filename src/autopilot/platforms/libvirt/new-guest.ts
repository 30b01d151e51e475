import {randomUUID} from 'node:crypto'
import {posix} from 'node:path'
import type {Element} from '@xmldom/xmldom'
import {ok, safeTry, type ResultAsync} from 'neverthrow'
import {fail, type Failure} from '../../../domain/failure.js'
import {warnOnFailure} from '../../../domain/minor-failure.js'
import {formatSize} from '../../../domain/text/size.js'
import type {BackupData} from '../../core/drivers/restorer.js'
import type {TarEntry} from '../../core/programs/tar-entries.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import {extractFrom, metadataProgram, privateFile} from '../files/in-place/contents.js'
import {tarOf} from '../files/unpack.js'
import {describeElement, forbiddenElements} from './allow-list.js'
import {DomainArchive} from './archive.js'
import {disksOf, TPM_FOLDERS, UNRAID_DOMAINS} from './definition.js'
import {convertDefinition, type Conversion, type FileMove, type NewGuest} from './new-definition.js'
import type {Domain, LibvirtHost} from './virsh.js'
import {append, attribute, find, parseDomain, remove, textAt} from './xml.js'

// A restore reserves the VM's name by defining an empty VM, which it marks as temporary. If the restore is killed, a
// later run finds the marked VM and removes it. A successful restore clears the mark, but VMs of restore tests keep it.

const MARK_NAMESPACE = 'urn:homelab:restore'
const PLACEHOLDER = `<domain type="qemu"><memory unit="MiB">16</memory><os><type>hvm</type></os></domain>`
const DEFAULT_IMAGES = '/var/lib/libvirt/images'
/** Disk space that must remain free after a VM is restored. A full disk would pause all VMs that are stored on it. */
const RESERVE_BYTES = 2 ** 28

/**
 * Shell script that prints `used` if the folder $1 is not empty. Otherwise it prints the free blocks, block size and
 * total blocks of its file system.
 */
const PROBE_FOLDER = `[ -z "$(ls -A -- "$1" 2>/dev/null)" ] || { echo used; exit; }
stat -f -c '%a %S %b' -- "\${1%/*}/"`
/**
 * Shell script that moves the extracted file $1 to its final path $2. New parent folders must be traversable by all
 * users, because QEMU and swtpm do not run as root.
 */
const MOVE = '(umask 066 && mkdir -p -- "${2%/*}") && mv -T -- "$1" "$2"'

interface Mark {
  readonly folder: string
  /**
   * The run ID of the restore test that created the guest. Absent if the guest is a leftover from an incomplete
   * restore.
   */
  readonly run?: string | undefined
}

/**
 * Reads the metadata that marks a VM as created by the autopilot, and so as safe to delete. Returns undefined for other
 * VMs.
 */
export function markOf(definition: Element): Mark | undefined {
  const mark = markElements(definition)[0]
  const folder = attribute(mark, 'folder')
  // If the user has renamed a VM that the autopilot created, assume that they want to keep it.
  if (folder === undefined || posix.basename(folder) !== textAt(definition, 'name')) return undefined
  return {folder, run: attribute(mark, 'run')}
}

function markElements(definition: Element): Element[] {
  return [...definition.getElementsByTagNameNS(MARK_NAMESPACE, '*')]
}

function addMark(definition: Element, {folder, run}: Mark): void {
  const mark = definition.ownerDocument!.createElementNS(MARK_NAMESPACE, 'homelab:restore')
  mark.setAttribute('folder', folder)
  if (run !== undefined) mark.setAttribute('run', run)

  const metadata = find(definition, 'metadata') ?? append(definition, 'metadata')
  metadata.appendChild(mark)
}

/**
 * Chooses the name, UUID and folders for a VM that a restore creates. Changes nothing. Fails with `task-failed` or
 * `unreachable`.
 */
export function planGuest(
  service: ServiceSettings,
  original: Domain,
  name: string,
  isIsolated: boolean,
): ResultAsync<NewGuest, Failure> {
  const {host} = original
  return safeTry(async function* () {
    const definition = yield* original.persistentIfExists()
    const parent =
      service.restorePaths?.[0] ?? imageFolderOf(definition) ?? (yield* host.firstExisting([UNRAID_DOMAINS]))
    const [unraidTpm, usualTpm] = TPM_FOLDERS
    const uuid = randomUUID()
    const firmware = [textAt(definition, 'os/loader'), attribute(find(definition, 'os/nvram'), 'template')]
    return ok({
      name,
      uuid,
      isIsolated,
      folder: posix.join(parent ?? DEFAULT_IMAGES, name),
      tpmFolder: `${(yield* host.firstExisting([unraidTpm])) ?? usualTpm}/${uuid}`,
      firmware: firmware.flatMap((path) => path || []),
      emulator: textAt(definition, 'devices/emulator') || undefined,
    })
  })
}

/**
 * Returns the parent folder in which to create a restored VM's folder. If the original VM has its own folder, as on
 * Unraid, the new folder goes next to that one.
 */
function imageFolderOf(definition: Element | undefined): string | undefined {
  const image = definition && disksOf(definition).flatMap(({images}) => images)[0]
  if (image === undefined) return undefined

  const folder = posix.dirname(image.path)
  return posix.basename(folder) === textAt(definition, 'name') ? posix.dirname(folder) : folder
}

/**
 * Checks that a new VM can be created. Fails with `already-exists` if its name or folder is in use, unless by the
 * leftovers of an incomplete restore. Fails with `no-capacity` if disk space is short.
 */
export function checkGuest(
  host: LibvirtHost,
  {folder, name}: NewGuest,
  neededBytes: number,
): ResultAsync<void, Failure> {
  const hint = 'Choose another name with --as NAME'
  return safeTry(async function* () {
    const existing = yield* host.domain(name).persistentIfExists()
    if (existing !== undefined) {
      return markOf(existing)?.folder === folder
        ? ok()
        : fail('already-exists', `a VM named ${name} already exists`, {hint})
    }

    const probed = (yield* host.shell(PROBE_FOLDER, [folder])).trim()
    if (probed === 'used') return fail('already-exists', `${folder} exists and is not an empty folder`, {hint})

    const [blocks = 0, blockBytes = 0, totalBlocks] = probed.split(' ').map(Number)
    const freeBytes = blocks * blockBytes
    // Skip the free space check if the filesystem reports no size, as some network filesystems do.
    if (!totalBlocks || freeBytes >= neededBytes + RESERVE_BYTES) return ok()

    const needed = formatSize(neededBytes + RESERVE_BYTES)
    const message = `the restore needs ${needed} in ${folder}, but only ${formatSize(freeBytes)} are free`
    return fail('no-capacity', message, {hint: 'Free some space, or set backup_paths to another folder'})
  })
}

/**
 * Restores a backup as a new, stopped VM. Its files are streamed into their final folder in one pass, and removed again
 * on failure. Fails with `check-failed` if the stored backup is damaged. Also returns the failures of `checkGuest` and
 * `convertDefinition`.
 * @param run the run ID, if the VM is for a restore test
 */
export function createGuest(
  host: LibvirtHost,
  guest: NewGuest,
  data: BackupData,
  run?: string,
): ResultAsync<Conversion, Failure> {
  const {folder, name, uuid} = guest
  return safeTry(async function* () {
    yield* checkGuest(host, guest, data.backup.sizeBytes)
    yield* deleteGuest(host, name)
    const placeholder = yield* parseDomain(PLACEHOLDER)
    append(placeholder, 'name', {}, name)
    append(placeholder, 'uuid', {}, uuid)
    addMark(placeholder, {folder, run})
    const created = await host.define(placeholder).andThen(() => fill(host, guest, data, run))
    if (created.isErr()) {
      const deleted = await deleteGuest(host.uninterruptible(), name)
      warnOnFailure(deleted, `delete the incomplete guest ${name}`, host.programs)
    }

    return created
  })
}

function fill(
  host: LibvirtHost,
  guest: NewGuest,
  {backup, open}: BackupData,
  run?: string,
): ResultAsync<Conversion, Failure> {
  const {folder} = guest
  const archive = new DomainArchive()
  return safeTry(async function* () {
    const stream = yield* tarOf(yield* open(), backup.id)
    yield* host.shell('mkdir -p -- "$1" && chmod 711 -- "$1"', [folder])
    yield* extractFrom(stream, (bytes) => archive.through(bytes, withNumberedName), metadataProgram(folder, host), host)

    const definition = yield* archive.definition()
    const conversion = yield* convertDefinition(definition, archive, guest)
    for (const move of conversion.moves) yield* applyMove(host, folder, move)

    yield* host.shell('rm -f -- "$1"/incoming-*', [folder])
    for (const element of markElements(definition)) remove(element)

    addMark(definition, {folder, run})
    yield* host.define(definition)
    yield* checkAllowed(host, guest)
    if (run === undefined) {
      yield* host.domain(guest.name).virsh('metadata', '--config', '--remove', '--uri', MARK_NAMESPACE)
    }

    return ok(conversion)
  })
}

/**
 * Strips a tar entry down to its file data, so that no name, link or owner from an untrusted backup reaches the host.
 */
function withNumberedName({extents, size, type}: TarEntry, number: number): TarEntry | undefined {
  if (type !== 'file') return undefined

  const file = {...privateFile(`/incoming-${number}`, size), mtime: String(Math.floor(Date.now() / 1000))}
  return extents === undefined ? file : {...file, extents}
}

function applyMove(host: LibvirtHost, folder: string, {number, path, rebase}: FileMove): ResultAsync<unknown, Failure> {
  const moved = host.shell(MOVE, [`${folder}/incoming-${number}`, path])
  if (rebase === undefined) return moved

  const backing = rebase.to === undefined ? ['-b', ''] : ['-b', rebase.to.path, '-F', rebase.to.format]
  // With -u, qemu-img only rewrites the header, and does not open the old backing file.
  return moved.andThen(() => host.shell('qemu-img rebase -u -f qcow2 "$@"', [...backing, path]))
}

/**
 * Checks the new VM's definition again after libvirt has added its defaults. Fails with `refused` if it gives the VM
 * access to the host.
 */
export function checkAllowed(
  host: LibvirtHost,
  guest: Pick<NewGuest, 'firmware' | 'folder' | 'isIsolated' | 'name'>,
): ResultAsync<void, Failure> {
  return host
    .domain(guest.name)
    .persistent()
    .andThen((definition) => {
      const found = forbiddenElements(definition, guest).map((element) => describeElement(element))
      if (found.length === 0) return ok()
      return fail('refused', `${guest.name} is not isolated from its host: it has ${found.join(', ')}`)
    })
}

/**
 * Deletes a VM and all its files, but only if its metadata marks it as created by the autopilot. The definition is
 * deleted last, so that an interrupted deletion can be repeated. Fails with `task-failed` or `unreachable`.
 */
export function deleteGuest(host: LibvirtHost, name: string): ResultAsync<void, Failure> {
  const domain = host.domain(name)
  return safeTry(async function* () {
    const definition = yield* domain.persistentIfExists()
    const mark = definition && markOf(definition)
    if (mark === undefined) return ok()

    yield* domain.destroy()
    const tpmFolders = TPM_FOLDERS.map((folder) => `${folder}/${textAt(definition, 'uuid')}`)
    yield* host.shell('rm -rf -- "$@"', [mark.folder, ...tpmFolders])
    return domain.virsh('undefine', '--nvram', '--managed-save', '--snapshots-metadata').map(() => undefined)
  })
}
