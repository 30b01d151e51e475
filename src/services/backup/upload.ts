import {createHash} from 'node:crypto'
import {err, ok, ResultAsync, safeTry, type Result} from 'neverthrow'
import {hasPrivilege} from '../../domain/access/permissions.js'
import {ARCHIVE_NAME, FILE_STORAGES, volumeFileName, noArchivesOn} from '../../domain/backup/archive.js'
import type {Backup} from '../../domain/backup/backup.js'
import {hasUploadMark, withUploadMark} from '../../domain/backup/upload-mark.js'
import {isSpared, listingWarning} from '../../domain/cluster/stalled.js'
import {fail, failure, type Failure} from '../../domain/failure.js'
import {nodeCommand, UPLOAD_EXISTS, UPLOAD_STORED} from '../../domain/shell/node-commands.js'
import {enableContentHint} from '../../domain/storage/enable-content.js'
import type {NodeStorage} from '../../domain/storage/storage.js'
import {homelab, prose, sentences, type Prose} from '../../domain/text/advice.js'
import {bytesSource, type ByteSource} from '../../domain/text/bytes.js'
import {AccessRepository} from '../../repositories/access/access.js'
import type {Pve} from '../../repositories/pve.js'
import {digestOf, hashedSource, unreadable} from '../file/hashed-source.js'
import {transferProgress} from '../file/progress.js'
import {Inventory} from '../lookup/inventory.js'
import {shellOver, type NodePipe} from '../node/node-shell.js'
import {makePlan, type ApplyOptions, type Plan, type TaskResult} from '../operation/plan.js'
import {insufficientSpace, StorageCheck} from '../storage/check.js'
import {measureArchive, readFrom, writeArchive, type NodeArchive} from './archives.js'
import {BackupInventoryService, skippedBackups} from './find.js'

interface UploadRequest {
  /** The file name, which tells Proxmox VE the guest type, the time and the compression. */
  readonly name: string
  readonly source: ByteSource
  readonly notes: string | undefined
  readonly storage?: string | undefined
  readonly node?: string | undefined
}

interface UploadPreview extends NodeArchive {
  readonly storage: string
  readonly sizeBytes: number
  readonly changed: boolean
  /** The command that restores the guest from the upload. */
  readonly next: Prose
}

interface UploadedBackup extends UploadPreview, TaskResult {
  readonly sha256: string
}

const PRIVILEGE = 'Datastore.AllocateSpace'

/**
 * Plans to upload an archive as a protected and marked backup. Fails with `usage` for another kind of file, with
 * `not-supported` for Proxmox Backup Server, with `not-found`, `refused` or `permission` without a usable storage, with
 * `no-capacity`, with `already-exists`, or like `measureArchive`. Applying the plan fails with `check-failed` if the
 * checksums differ.
 */
export function planBackupUpload(
  pve: Pve,
  pipe: NodePipe,
  request: UploadRequest,
): ResultAsync<Plan<UploadPreview, UploadedBackup>, Failure> {
  const {name} = request
  const {sizeBytes} = request.source
  return safeTry(async function* () {
    if (!ARCHIVE_NAME.test(name)) {
      return fail('usage', `"${name}" is not the name of a vzdump archive`, {
        hint: 'Give the file its original name, such as vzdump-qemu-100-2026_01_31-03_30_00.vma.zst',
      })
    }

    if (sizeBytes === 0) return fail('usage', `${name} is empty`, {hint: 'Download it again'})

    const {skipped, usable} = yield* usableStorages(pve, request)
    const places = {storages: usable.map(({storage}) => storage), isNamed: request.storage !== undefined}
    const {backups} = yield* pve.service(BackupInventoryService).list(places)
    const copies = backups.filter((backup) => volumeFileName(backup.volume) === name)
    // The first upload takes up space, so a repeat could otherwise choose another storage.
    const target = usable.find((entry) => copies.some((copy) => isOn(copy, entry))) ?? usable[0]!
    const {node, storage} = target
    const volume = `${storage}:backup/${name}`

    const state = yield* pve.service(StorageCheck).require({node, storage, content: 'backup'})
    const stored = yield* measureArchive(shellOver(pipe), {node, volume})
    const changed = stored.sizeBytes === 0
    if (!changed && stored.sizeBytes !== sizeBytes) return otherContent({node, volume})

    // The remains of an earlier attempt are deleted first.
    const full = changed ? insufficientSpace(state, node, sizeBytes - stored.partialBytes) : undefined
    if (full !== undefined) return err({...full, hint: 'Free up space, or choose another storage: --storage'})

    const isUnmarked = copies.some((copy) => isOn(copy, target) && !hasUploadMark(copy.notes))
    const warnings: Prose[] = isUnmarked
      ? [`${volume} exists without the mark of an upload, so it counts as a backup of the guest with that VMID`]
      : []
    for (const cause of skipped) warnings.push(listingWarning(cause))

    const isAmbiguous = copies.some((copy) => copy.volume === volume && !isOn(copy, target))
    const backupWords = isAmbiguous ? [volume, '--backup-node', node] : [volume]
    const next = homelab`proxmox backup restore ${backupWords} --keep-identity`
    const preview = {volume, node, storage, sizeBytes, changed, next}
    const apply = (options: ApplyOptions) => {
      const checksum = changed ? send(pve, pipe, preview, request, options) : compare(pipe, preview, request, options)
      return checksum.map((sha256) => ({...preview, sha256}))
    }

    return ok(makePlan<UploadPreview, UploadedBackup>({preview, changes: changed, warnings, apply}))
  })
}

function isOn(backup: Backup, {node, storage}: NodeStorage): boolean {
  return backup.storage === storage && (backup.shared || backup.node === node)
}

/** Returns at least one storage that can take the upload, with the most free space first. */
function usableStorages(
  pve: Pve,
  request: UploadRequest,
): ResultAsync<{usable: NodeStorage[]; skipped: Failure[]}, Failure> {
  return safeTry(async function* () {
    const inventory = pve.repository(Inventory)
    const resources = yield* inventory.resources(undefined, request.storage === undefined ? 'all' : [request.storage])
    const named = resources.storages.filter(
      ({node, storage}) => node === (request.node ?? node) && storage === (request.storage ?? storage),
    )
    if (named.length === 0) {
      const subject = request.storage === undefined ? 'storage' : `storage "${request.storage}"`
      return fail('not-found', `no ${subject} found on ${request.node ?? 'any node'}`, {
        hint: prose`See: ${homelab`proxmox storage list`}`,
      })
    }

    const forArchives = named.filter(({content, type = ''}) => content.includes('backup') && FILE_STORAGES.has(type))
    if (forArchives.length === 0) {
      const server = named.find(({type}) => type === 'pbs')
      if (server !== undefined) return err(noArchivesOn(server.storage))
      return fail('refused', `backup archives cannot be stored on ${namesOf(named)}`, {
        hint: enableContentHint(named, 'backup'),
      })
    }

    // The storages of a node are still listed as available for minutes after it went offline.
    const {members} = yield* inventory.status()
    const offline = new Set(members.filter(({online}) => !online).map(({node}) => node))
    const reachable = forArchives.filter(({available, node}) => available && !offline.has(node))
    if (reachable.length === 0) {
      return fail('refused', `cannot reach storage ${namesOf(forArchives)}`, {
        hint: prose`See: ${homelab`proxmox storage list`}`,
      })
    }

    const permissions = yield* pve.repository(AccessRepository).permissions()
    const granted = reachable.filter(({storage}) => hasPrivilege(permissions, `/storage/${storage}`, PRIVILEGE))
    if (granted.length === 0) {
      return fail('permission', `the upload needs ${PRIVILEGE} on storage ${namesOf(reachable)}`)
    }

    const usable = granted.filter((entry) => request.storage !== undefined || !isSpared(resources, entry))
    const skipped = granted.filter((entry) => !usable.includes(entry)).map(skippedBackups)
    if (usable.length === 0) {
      return err({...skipped[0]!, hint: sentences(skipped[0]!.hint, 'To upload to it anyway, name it with --storage')})
    }

    const free = ({totalBytes = 0, usedBytes = 0}: NodeStorage): number => totalBytes - usedBytes
    return ok({skipped, usable: usable.toSorted((a, b) => free(b) - free(a) || a.node.localeCompare(b.node, 'en'))})
  })
}

function namesOf(storages: readonly NodeStorage[]): string {
  return [...new Set(storages.map(({storage}) => storage))].sort().join(' or ')
}

/** Uploads the archive, and returns its SHA-256. */
function send(
  pve: Pve,
  pipe: NodePipe,
  target: NodeArchive,
  {name, notes, source}: UploadRequest,
  options: ApplyOptions,
): ResultAsync<string, Failure> {
  const {node, volume} = target
  const hashed = hashedSource(source, undefined, name)
  const report = transferProgress('upload the archive', source.sizeBytes, options, pve.clock)
  async function* input(): AsyncIterable<Uint8Array> {
    let sentBytes = 0
    try {
      for await (const piece of hashed.source.pieces()) {
        yield piece
        sentBytes += piece.length
        report(sentBytes)
      }
    } catch {
      // The input ends early, and `hashed.failure` has the reason.
    }
  }

  const leave = options.onCritical?.(`${volume}.tmp may be left on ${node}. Repeating the upload replaces it`)
  const written = writeArchive(shellOver(pipe), target, {
    onWarning: options.onWarning,
    send: () =>
      pipe(node, nodeCommand('startUpload', volume), {input: input(), signal: options.signal})
        .mapErr((failed) => ({...failed, message: `cannot upload ${name}: ${failed.message}`}))
        .andThen(() => {
          const digest = hashed.digest()
          if (digest !== undefined) return ok(digest.value)
          return err(hashed.failure() ?? failure('task-failed', `${node} did not read all of ${name}`))
        }),
    finish(sha256) {
      options.onStep?.({text: `verify ${name}`})
      const marked = Buffer.from(withUploadMark(notes))
      const command = nodeCommand('publishUpload', volume, sha256, createHash('sha256').update(marked).digest('hex'))
      return pipe(node, command, {input: bytesSource(marked).pieces()}).andThen(({stdout}) => {
        if (stdout.trim() === UPLOAD_EXISTS) return otherContent(target)
        if (stdout.trim() === UPLOAD_STORED) return ok()
        return fail('check-failed', `the upload of ${name} has the wrong checksum, and was deleted`, {
          hint: 'Run the command again',
        })
      })
    },
  })
  return new ResultAsync(Promise.resolve(written).finally(leave))
}

/** Returns the SHA-256 of the archive if the storage has the same data. */
function compare(
  pipe: NodePipe,
  target: NodeArchive,
  {name, source}: UploadRequest,
  {onStep, signal}: ApplyOptions,
): ResultAsync<string, Failure> {
  onStep?.({text: `verify ${name}`})
  return ResultAsync.combine([
    ResultAsync.fromPromise(digestOf(source), (error) => unreadable(name, error)),
    readFrom(pipe, target, source.sizeBytes, {signal}),
  ]).andThen(([local, stored]) => (local.value === stored ? ok(stored) : otherContent(target)))
}

function otherContent({node, volume}: NodeArchive): Result<never, Failure> {
  return fail('already-exists', `${volume} on ${node} already exists with other content`, {
    hint: 'Choose another storage with --storage, or change the seconds in the names of the file and its .notes file',
  })
}
