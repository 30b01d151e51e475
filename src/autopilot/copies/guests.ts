import fs from 'node:fs'
import path from 'node:path'
import {pipeline} from 'node:stream/promises'
import {err, ok, type Result} from 'neverthrow'
import {dictionary} from '../../domain/dictionary.js'
import {parseBackupVolume, type Backup} from '../../domain/backup/backup.js'
import {defined} from '../../domain/defined.js'
import {fail, type Failure} from '../../domain/failure.js'
import type {StorageDefinition} from '../../domain/storage/definition.js'
import type {Pve} from '../../repositories/pve.js'
import {NodeStorageRepository} from '../../repositories/storage/node-storages.js'
import {StorageRepository} from '../../repositories/storage/storages.js'
import {BackupChangeService} from '../../services/backup/change.js'
import {BackupInventoryService} from '../../services/backup/find.js'
import {Inventory} from '../../services/lookup/inventory.js'
import {NodeSshService} from '../../services/node/ssh.js'
import {StorageCheck} from '../../services/storage/check.js'
import type {Autopilot} from '../autopilot.js'
import {manifestText} from '../backup/manifest.js'
import {Sealer} from '../backup/sealed-file.js'
import {BackupStores} from '../backup/stores.js'
import {UNFINISHED} from '../backup/write-archive.js'
import {failureOfProgram, type Program} from '../programs/program.js'
import {asRoot} from '../programs/guest-programs.js'
import {BackupCheck, type FoundBackup} from '../backup/check.js'
import type {ServiceBackup} from '../settings/run.js'
import type {Compression, ServiceSettings} from '../settings/settings.js'
import type {FileStore} from '../settings/store.js'
import {beginning, inFolder, write, type CopyLimits} from './folder.js'

/** The compression of an archive of Proxmox VE by the end of its name. */
const COMPRESSION = dictionary<Compression>({gz: 'gzip', lzo: 'none', zst: 'zstd'})
const UNPACK = {gz: 'gzip -d -c', lzo: 'lzop -d -c', zst: 'zstd -q -d -c'} as const
const REMOVAL_MS = 600_000
/** Number of characters. Notes become a tag of restic, and have to fit into its command line. */
const MOST_NOTES = 16_384
/** Storages whose backups are files. */
const WITH_FILES = new Set(['btrfs', 'cephfs', 'cifs', 'dir', 'glusterfs', 'nfs'])

/** $1: the volume, $2: the program that prints the file, $3: the first byte that is needed, from 1 */
const PRINT = 'file=$(pvesm path "$1") && test -f "$file" || exit; tail -c "+$3" -- "$file" | $2'
/** $1: the volume. Only the sender knows whether all has arrived, so it finishes or drops the archive afterwards. */
const STORE = 'file=$(pvesm path "$1") && mkdir -p "${file%/*}" && cat >"$file.tmp"'
const FINISH = 'file=$(pvesm path "$1") && mv "$file.tmp" "$file"'
const DROP = 'file=$(pvesm path "$1") && rm -f "$file.tmp"'

/** Copies archives of guests as streams between their node and other places. The API of Proxmox VE cannot do that. */
export class GuestArchives {
  constructor(private readonly autopilot: Autopilot) {}

  /** Returns the archive of a guest as a store, from which a repository of restic can read it without compression. */
  async source(backup: ServiceBackup): Promise<Result<Pick<FileStore, 'read' | 'verify'>, Failure>> {
    const found = await this.find(backup)
    return found.map(({end, node, volume}) => ({
      verify: async () => ok(undefined),
      read: async (_service, _backup, take) =>
        this.print(node, [volume, UNPACK[end as keyof typeof UNPACK] ?? 'cat', '1'], take),
    }))
  }

  /** Returns a backup with what its copies keep of it: the name of its archive, and its notes. */
  async described(backup: ServiceBackup): Promise<Result<ServiceBackup, Failure>> {
    const [pve, found] = [await this.autopilot.cluster(), await this.find(backup)]
    if (pve.isErr() || found.isErr()) return err((pve.isErr() ? pve : found)._unsafeUnwrapErr())
    // A copy with only their first line, as lists have it, is better than none.
    const {notes, volume} = await pve.value.service(BackupChangeService).show(found.value).unwrapOr(found.value)
    return ok({...backup, volume: nameOf(volume), ...defined({notes: notes?.slice(0, MOST_NOTES)})})
  }

  /** Copies an archive as it is to a folder. After an interruption, the copy continues where it ended. */
  async toFolder(
    service: ServiceSettings,
    backup: ServiceBackup,
    root: string,
    limits: CopyLimits,
  ): Promise<Result<void, Failure>> {
    const found = await this.find(backup)
    if (found.isErr()) return err(found.error)
    const {end, node, sizeBytes, volume} = found.value
    // No other program here can unpack lzo.
    const isPlain = end === 'lzo'
    const compression = COMPRESSION[end] ?? 'none'
    const createdAt = new Date(backup.time).toISOString()
    const name = `${createdAt.slice(0, 19).replaceAll(':', '-')}Z-${backup.run}`
    const archive = `${name}.${parseBackupVolume(volume)?.type === 'lxc' ? 'tar' : 'vma'}${compression === 'none' ? '' : `.${end}`}`
    const folder = path.join(root, service.name)
    return inFolder(folder, async () => {
      const file = beginning(folder, archive)
      const sealer = new Sealer()
      // Without compression, nothing would show that what an interruption has left is damaged.
      const start = compression === 'none' ? 0 : await sealed(file, sealer)
      const words = [volume, isPlain ? UNPACK.lzo : 'cat', String(start + 1)]
      const read = await this.print(node, words, (pieces) => write(sealing(pieces, sealer), {file, start}, limits))
      if (read.isErr()) return read
      const {seal, sha256} = sealer.end()
      if (!isPlain && sizeBytes !== undefined && seal.bytes !== sizeBytes) {
        fs.rmSync(file)
        return fail('check-failed', `${volume} has ${sizeBytes} bytes, but ${seal.bytes} arrived`)
      }

      const manifest = {
        ...{version: 1 as const, service: service.name, run: backup.run, createdAt, archive, compression},
        ...{sha256, seal, storedBytes: seal.bytes, sizeBytes: backup.sizeBytes, files: 1, volume: nameOf(volume)},
        notes: backup.notes,
      }
      const description = path.join(folder, `${name}.json`)
      const text = manifestText(manifest, this.autopilot.part(BackupStores).key())
      fs.writeFileSync(`${description}${UNFINISHED}`, text, {flush: true, mode: 0o600})
      fs.renameSync(file, path.join(folder, archive))
      fs.renameSync(`${description}${UNFINISHED}`, description)
      return ok(undefined)
    })
  }

  /** Puts a copy on a storage of the cluster, from where Proxmox VE can restore it. Returns its volume. */
  async bringBack(service: ServiceSettings, copy: FoundBackup): Promise<Result<string, Failure>> {
    const pve = await this.autopilot.cluster()
    if (pve.isErr()) return err(pve.error)
    const place = await this.usable(pve.value, copy.sizeBytes)
    const store = await this.autopilot.part(BackupStores).holding(service, copy.place)
    if (place.isErr() || store.isErr()) return err((place.isErr() ? place : store)._unsafeUnwrapErr())
    const {node, storage} = place.value
    const volume = `${storage}:backup/${nameBeside(copy.volume ?? copy.id)}`
    const program = await this.onNode(node, STORE, [volume])
    if (program.isErr()) return err(program.error)
    const receiver = this.autopilot.programs.start(program.value)
    receiver.process.stdout.resume()
    const sent = await store.value.read(service, copy, (pieces) => pipeline(pieces, receiver.process.stdin))
    receiver.process.stdin.end()
    const failed = failureOfProgram(program.value, await receiver.ended)
    const stored = failed === undefined ? sent : err(failed)
    const end = await this.onNode(node, stored.isOk() ? FINISH : DROP, [volume])
    const ended = end.isErr() ? err(end.error) : await this.autopilot.programs.run(end.value)
    // If the node has failed, nothing is known about the copy.
    if (sent.isErr() && failed === undefined) await this.autopilot.part(BackupCheck).judge(service, copy, sent.error)
    return stored.andThen(() => ended.map(() => volume))
  }

  /** Deletes an archive that was brought back for a restore. */
  async remove(volume: string): Promise<Result<unknown, Failure>> {
    const {installation} = this.autopilot
    const pve = await this.autopilot.cluster()
    if (pve.isErr()) return err(pve.error)
    const found = await pve.value.service(BackupInventoryService).find(volume)
    return found.asyncAndThen((one) =>
      pve.value.service(BackupChangeService).delete(one, installation.waitOptions(REMOVAL_MS)),
    )
  }

  private async find(backup: ServiceBackup): Promise<Result<Backup & {readonly end: string}, Failure>> {
    const pve = await this.autopilot.cluster()
    if (pve.isErr()) return err(pve.error)
    const found = await pve.value.service(BackupInventoryService).find(backup.id)
    return found.andThen((volume) =>
      parseBackupVolume(volume.volume)?.server === true
        ? fail('not-supported', `${volume.volume} is on a Proxmox Backup Server, which keeps no archives`, {
            hint: 'Add a storage to this place, e.g. another backup server; the guest is then backed up there, too',
          })
        : ok({...volume, end: volume.volume.split('.').at(-1) ?? ''}),
    )
  }

  /** Runs a script on a node, and passes its output on. */
  private async print(
    node: string,
    words: readonly string[],
    take: (pieces: AsyncIterable<Uint8Array>) => Promise<void>,
  ): Promise<Result<void, Failure>> {
    const program = await this.onNode(node, PRINT, words)
    if (program.isErr()) return err(program.error)
    const reader = this.autopilot.programs.start(program.value)
    reader.process.stdin.end()
    try {
      await take(reader.process.stdout)
    } catch (error) {
      reader.stop()
      throw error
    }

    const failed = failureOfProgram(program.value, await reader.ended)
    return failed === undefined ? ok(undefined) : err(failed)
  }

  private async onNode(node: string, script: string, words: readonly string[]): Promise<Result<Program, Failure>> {
    const pve = await this.autopilot.cluster()
    if (pve.isErr()) return err(pve.error)
    const target = await new NodeSshService(pve.value, await this.autopilot.installation.ssh()).target(node)
    // A pipe has to fail if its first program does.
    return target.map((one) => asRoot(one, ['bash', '-o', 'pipefail', '-c', script, 'bash', ...words]))
  }

  /** Returns a storage for archives that answers and has room, and a node that can use it. That of the backups may be what was lost. */
  private async usable(
    pve: Pve,
    bytes: number,
  ): Promise<Result<{readonly storage: string; readonly node: string}, Failure>> {
    const storages = await pve.repository(StorageRepository).list()
    const nodes = await pve.repository(Inventory).resources('node')
    if (storages.isErr() || nodes.isErr()) return err((storages.isErr() ? storages : nodes)._unsafeUnwrapErr())
    const {storage: wanted} = this.autopilot.settings.backup
    const fits = ({content, enabled, type}: StorageDefinition): boolean =>
      enabled && content.includes('backup') && WITH_FILES.has(type)
    const found = storages.value
      .filter((one) => fits(one))
      .sort((a, b) => Number(b.storage === wanted) - Number(a.storage === wanted))
    const online = nodes.value.nodes.filter(({status}) => status === 'online')
    const problems = new Set<string>()
    for (const {nodes: allowed, storage} of found) {
      for (const {node} of online.filter((one) => allowed?.includes(one.node) ?? true)) {
        const usable = await pve
          .service(StorageCheck)
          .require({node, storage, bytes})
          .andThen(() => pve.repository(NodeStorageRepository).volumes(node, storage, {content: 'backup'}))
        if (usable.isOk()) return ok({storage, node})
        problems.add(usable.error.message)
      }
    }

    return fail('not-found', ['the cluster has no storage for archives of backups', ...problems].join('; '), {
      hint: 'Add one with content backup, e.g.: homelab proxmox storage set local --content backup',
    })
  }
}

/** Returns the name of the file in a volume id. */
export function nameOf(volume: string): string {
  return volume.slice(volume.indexOf('/') + 1)
}

/**
 * Returns the name for an archive that is brought back, with the next second: the original, which may still be there, would be
 * replaced, and deleted after the restore.
 */
function nameBeside(archive: string): string {
  return archive.replace(/(\d\d)(\.\w+?)(?:\.(?:gz|lzo|zst))?$/, (_, seconds: string, type: string) => {
    const next = (Number(seconds) + 1) % 60
    return `${String(next).padStart(2, '0')}${type}`
  })
}

async function* sealing(pieces: AsyncIterable<Uint8Array>, sealer: Sealer): AsyncGenerator<Uint8Array> {
  for await (const piece of pieces) {
    sealer.add(piece)
    yield piece
  }
}

/** Adds what an interrupted copy has left to the checksums, and returns its size. */
async function sealed(file: string, sealer: Sealer): Promise<number> {
  if (!fs.existsSync(file)) return 0
  let bytes = 0
  for await (const piece of sealing(fs.createReadStream(file), sealer)) bytes += piece.length
  return bytes
}
