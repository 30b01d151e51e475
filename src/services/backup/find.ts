import type {VolumeFile} from '../../domain/file/file.js'
import {err, errAsync, ok, ResultAsync, type Result} from 'neverthrow'
import {
  newestFirst,
  parseBackupAddress,
  parseBackupVolume,
  pickBackup,
  type Backup,
  type BackupReference,
} from '../../domain/backup/backup.js'
import {isSafetyCopy} from '../../domain/backup/safety-copy.js'
import type {ClusterResources} from '../../domain/cluster/resources.js'
import {fail, failure, type Failure} from '../../domain/failure.js'
import {findGuestsByName, vmidIn, type Guest, type GuestType} from '../../domain/guest.js'
import {ambiguousGuest} from '../../domain/guest/ambiguous.js'
import {nodeNotFound} from '../../domain/node/node.js'
import type {NodeStorage} from '../../domain/storage/storage.js'
import {BackupRepository, type BackupVolume} from '../../repositories/storage/backups.js'
import {fanOut} from '../operation/fan-out.js'
import {Service} from '../service.js'
import {naturalOrder} from '../../domain/text/natural-order.js'

const PARALLEL = 4

export interface BackupPlaces {
  readonly storages?: readonly string[]
  readonly node?: string
}

/** The guest that a backup belongs to, which may have been deleted. */
export interface Owner {
  readonly vmid: number
  readonly type?: GuestType
}

/** A storage that could not be listed. */
export interface UnlistedStorage {
  readonly storage: string
  readonly node: string
  readonly reason: string
}

export interface BackupInventory {
  /** Newest first. */
  readonly backups: readonly Backup[]
  readonly unseen: readonly UnlistedStorage[]
}

/** A storage and the nodes that can list it. A shared storage only needs to be listed once. */
export type BackupPlace = Pick<VolumeFile, 'nodes' | 'shared' | 'storage'>

/** Lists backups on all storages. */
export class BackupInventoryService extends Service {
  private readonly backups = this.pve.repository(BackupRepository)

  list(
    places: BackupPlaces = {},
    owners?: readonly Owner[],
    signal?: AbortSignal,
  ): ResultAsync<BackupInventory, Failure> {
    return this.cluster
      .resources(undefined, places.storages ?? 'all')
      .andThen((resources) => new ResultAsync(this.collect(resources, places, owners, signal)))
  }

  /**
   * Finds a backup by volume ID or `GUEST@latest`. A deleted guest is found by its VMID, or by the name in the notes of
   * its backups.
   */
  find(text: string, places: BackupPlaces = {}): ResultAsync<Backup, Failure> {
    return parseBackupAddress(text).asyncAndThen((address) =>
      'volume' in address ? this.volume(address.volume, places) : this.ofGuest(address, places),
    )
  }

  /** Finds guests by name or VMID, including VMIDs of deleted guests. */
  owners(names: readonly string[]): ResultAsync<Owner[], Failure> {
    return this.cluster.current({names}).andThen(({guests}) => {
      const owners: Owner[] = []
      for (const name of names) {
        const owner = ownerCalled(guests, name)
        if (owner.isErr()) return err(owner.error)
        if (owner.value === undefined) return err(noGuest(name))
        owners.push(owner.value)
      }

      return ok(owners)
    })
  }

  private volume(volume: string, {node}: BackupPlaces): ResultAsync<Backup, Failure> {
    const name = parseBackupVolume(volume)
    const places = {...(name !== undefined && {storages: [name.storage]}), ...(node !== undefined && {node})}
    return this.list(places, name?.vmid === undefined ? undefined : [{vmid: name.vmid}]).andThen(
      ({backups, unseen}) => {
        const [found, another] = backups.filter((backup) => backup.volume === volume)
        if (found !== undefined && another === undefined) return ok(found)
        if (found !== undefined) {
          const nodes = backups.filter((backup) => backup.volume === volume).map((backup) => backup.node)
          return fail('ambiguous-name', `backup "${volume}" exists on several nodes: ${nodes.join(', ')}`, {
            hint: 'Choose one with --node',
            details: {volume, nodes},
          })
        }

        return err(unseen.length > 0 ? notFoundInListed(`backup ${volume}`, unseen) : noVolume(volume))
      },
    )
  }

  private ofGuest(reference: BackupReference, places: BackupPlaces): ResultAsync<Backup, Failure> {
    // The latest backup may be on a newly added storage, so get the current state of the storages.
    return this.cluster.current({names: [reference.guest], storages: places.storages ?? 'all'}).andThen((resources) => {
      const owner = ownerCalled(resources.guests, reference.guest)
      if (owner.isErr()) return errAsync(owner.error)
      const desired = owner.value === undefined ? undefined : [owner.value]
      return new ResultAsync(this.collect(resources, places, desired)).andThen(({backups, unseen}) => {
        const candidates =
          owner.value === undefined
            ? backups.filter(({notes}) => notes?.split('\n')[0]?.trim() === reference.guest)
            : backups
        const owned = sameOwner(candidates, reference.guest)
        if (owned.isErr()) return err(owned.error)
        if (candidates.length === 0 && unseen.length > 0)
          return err(notFoundInListed(`a backup of ${reference.guest}`, unseen))
        // Guests of an offline node may be listed without their names.
        const mayBeNameless = owner.value === undefined && resources.guests.some(({name}) => name === undefined)
        const isDefinite = unseen.length === 0 && !mayBeNameless
        return pickBackup(candidates, reference).mapErr((failed) =>
          failed.kind === 'not-found' ? {...failed, isDefinite} : failed,
        )
      })
    })
  }

  private async collect(
    resources: ClusterResources,
    places: BackupPlaces,
    owners: readonly Owner[] | undefined,
    signal?: AbortSignal,
  ): Promise<Result<BackupInventory, Failure>> {
    const placed = backupStoragesToList(resources, places)
    if (placed.isErr()) return err(placed.error)
    const {requested, unseen} = placed.value
    // A backup server lists the backups of a single guest faster.
    const [only, another] = owners ?? []
    const vmid = another === undefined ? only?.vmid : undefined
    const answers = await fanOut(
      requested,
      ({storage}) => storage,
      (place) => this.listBackups(place, vmid),
      {parallel: PARALLEL, signal},
    )
    const missing: UnlistedStorage[] = [...unseen]
    const backups: Backup[] = []
    const guests = new Map(resources.guests.map((guest) => [guest.vmid, guest]))
    for (const [index, answer] of answers.entries()) {
      if (answer.ok) backups.push(...answer.value.map((row) => named(row, guests)))
      else {
        if (answers.length === 1) return err(answer.error)
        missing.push({
          storage: answer.target,
          node: requested[index]?.nodes[0] ?? '',
          reason: answer.error.message,
        })
      }
    }

    const desired =
      owners === undefined ? backups : backups.filter((backup) => owners.some((owner) => isBackupOf(backup, owner)))
    return ok({backups: desired.sort(newestFirst), unseen: missing})
  }

  /** Lists the backups on a storage. For a shared storage, tries another node if one does not respond. */
  private async listBackups({nodes, shared, storage}: BackupPlace, vmid?: number): Promise<Result<Backup[], Failure>> {
    let last: Failure = failure('unexpected', `storage ${storage} is on no node`)
    for (const node of nodes) {
      const listed = await this.backups.list(node, storage, vmid)
      if (listed.isOk()) return ok(listed.value.map((row) => backupFrom(row, {node, shared, storage})))
      last = listed.error
    }

    return err(last)
  }
}

/** True if a backup has the guest's VMID and, where both are known, the same type. */
export function isBackupOf(backup: Backup, {type, vmid}: Owner): boolean {
  return backup.vmid === vmid && (type === undefined || backup.type === undefined || backup.type === type)
}

export function backupFrom({time, ...row}: BackupVolume, place: Pick<Backup, 'node' | 'shared' | 'storage'>): Backup {
  return {
    ...row,
    time: new Date(time * 1000).toISOString().replace('.000Z', 'Z'),
    ...(isSafetyCopy(row.volume, row.notes) && {safetyCopy: true}),
    ...place,
  }
}

/**
 * Returns the backup storages to list, and those that are unavailable.
 * Fails with `not-found` for an unknown node or storage, and `refused` if a named storage does not hold backups.
 */
export function backupStoragesToList(
  {nodes, storages}: ClusterResources,
  {node, storages: named}: BackupPlaces,
): Result<{requested: BackupPlace[]; unseen: UnlistedStorage[]}, Failure> {
  if (node !== undefined && !nodes.some((nodeEntry) => nodeEntry.node === node)) return err(nodeNotFound(node, nodes))

  const holding = storages.filter(({content}) => content.includes('backup'))
  for (const storage of named ?? []) {
    if (holding.some((nodeStorage) => nodeStorage.storage === storage)) continue
    const known = storages.some((nodeStorage) => nodeStorage.storage === storage)
    return fail(
      known ? 'refused' : 'not-found',
      known
        ? `storage "${storage}" does not hold backups`
        : `storage "${storage}" not found, disabled or not accessible`,
      {
        hint: `Storages for backups: ${[...new Set(holding.map((nodeStorage) => nodeStorage.storage))].sort().join(', ') || 'none'}`,
        details: {storage, reason: known ? 'storage-content' : 'storage-unknown'},
      },
    )
  }

  const seen = holding.filter(
    (nodeStorage) =>
      (named === undefined || named.includes(nodeStorage.storage)) && (node === undefined || nodeStorage.node === node),
  )
  const online = new Set(nodes.filter(({status}) => status !== 'offline').map((nodeEntry) => nodeEntry.node))
  const usable = (nodeStorage: NodeStorage): boolean => nodeStorage.available && online.has(nodeStorage.node)
  const requested: BackupPlace[] = []
  const unseen: UnlistedStorage[] = []
  for (const storage of new Set(seen.map((nodeStorage) => nodeStorage.storage))) {
    const entries = seen
      .filter((nodeStorage) => nodeStorage.storage === storage)
      .sort((a, b) => naturalOrder(a.node, b.node))
    const shared = entries.some((nodeStorage) => nodeStorage.shared)
    const suitable = entries.filter((nodeStorage) => usable(nodeStorage)).map((nodeStorage) => nodeStorage.node)
    if (shared && suitable.length > 0) requested.push({storage, shared, nodes: suitable})
    if (!shared) for (const nodeName of suitable) requested.push({storage, shared, nodes: [nodeName]})
    for (const unusable of entries.filter((entry) => !usable(entry))) {
      if (shared && suitable.length > 0) continue
      const reason = online.has(unusable.node) ? 'the storage is not available on this node' : 'the node is offline'
      unseen.push({storage, node: unusable.node, reason})
    }
  }

  return ok({requested, unseen})
}

function named(backup: Backup, guests: ReadonlyMap<number | undefined, Guest>): Backup {
  const guest = guests.get(backup.vmid)
  return guest?.name === undefined || guest.type !== backup.type ? backup : {...backup, guest: guest.name}
}

/** Finds the guest of backups by name; undefined if there is none. A number can be the VMID of a deleted guest. */
function ownerCalled(guests: readonly Guest[], name: string): Result<Owner | undefined, Failure> {
  const found = findGuestsByName(guests, name)
  const [guest, another] = found
  if (guest !== undefined && another === undefined) return ok({vmid: guest.vmid, type: guest.type})
  if (guest !== undefined) return err(ambiguousGuest(name, found))
  const numericId = vmidIn(name)
  return ok(numericId === undefined ? undefined : {vmid: numericId})
}

function sameOwner(backups: readonly Backup[], name: string): Result<void, Failure> {
  const owners = [...new Map(backups.map((backup) => [`${backup.type ?? ''}/${backup.vmid ?? ''}`, backup])).values()]
  if (owners.length < 2) return ok(undefined)
  return fail('ambiguous-name', `there are backups of several guests named "${name}"`, {
    hint: `Use the volume ID of a backup. Newest backups: ${owners.map(({volume}) => volume).join(', ')}`,
    details: {name, candidates: owners.map(({type, vmid, volume}) => ({vmid, type, volume}))},
  })
}

function noGuest(name: string): Failure {
  return failure('not-found', `guest "${name}" not found`, {
    hint: 'Use the VMID of a deleted guest. To list all backups: homelab proxmox backup list',
    details: {name},
  })
}

function noVolume(volume: string): Failure {
  return failure('not-found', `backup "${volume}" not found`, {
    isDefinite: true,
    hint: 'To list all backups: homelab proxmox backup list',
    details: {volume},
  })
}

function notFoundInListed(what: string, unseen: readonly UnlistedStorage[]): Failure {
  return failure(
    'not-found',
    `${what} not found, but these storages could not be listed: ${unseen.map(({node, reason, storage}) => `${storage} on ${node} (${reason})`).join('; ')}`,
    {hint: 'To see the state of the nodes: homelab proxmox cluster status', details: {unseen}},
  )
}
