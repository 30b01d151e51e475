import {err, ok, ResultAsync, type Result} from 'neverthrow'
import {seesBackups, type Permissions} from '../../domain/access/permissions.js'
import {
  copyKey,
  newestFirst,
  parseBackupAddress,
  parseBackupVolume,
  pickBackup,
  type Backup,
  type BackupReference,
} from '../../domain/backup/backup.js'
import {backupStoragesToList, type BackupPlace, type UnlistedStorage} from '../../domain/backup/places.js'
import {isSafetyCopy} from '../../domain/backup/safety-copy.js'
import type {ClusterResources} from '../../domain/cluster/resources.js'
import {
  skippedStorage,
  stallReason,
  wasSkipped,
  type StorageAccess,
  listingWarning,
} from '../../domain/cluster/stalled.js'
import {defined} from '../../domain/defined.js'
import {fail, failure, isOutcomeUnknown, type Failure} from '../../domain/failure.js'
import {findGuestsByName, guestLabel, vmidIn, type Guest} from '../../domain/guest.js'
import {ambiguousGuest} from '../../domain/guest/ambiguous.js'
import {namelessHint} from '../../domain/guest/nameless.js'
import {guestsOfJob} from '../../domain/job/job.js'
import type {StorageDefinition} from '../../domain/storage/definition.js'
import {homelab, prose, sentences, type Prose} from '../../domain/text/advice.js'
import {naturalOrder} from '../../domain/text/natural-order.js'
import {formatTime} from '../../domain/time/format.js'
import {AccessRepository} from '../../repositories/access/access.js'
import {JobRepository} from '../../repositories/cluster/jobs.js'
import {BackupRepository, type BackupVolume} from '../../repositories/storage/backups.js'
import {StorageRepository} from '../../repositories/storage/storages.js'
import {fanOut} from '../operation/fan-out.js'
import {within} from '../operation/within.js'
import {Service} from '../service.js'
import {
  backupsOf,
  firstBackupOfGuest,
  hasVmidOf,
  ownersInNotes,
  withoutInheritedNames,
  type OwnBackup,
  type Owner,
} from './owners.js'

const PARALLEL = 4

export interface BackupPlaces extends StorageAccess {
  readonly storages?: readonly string[]
  readonly node?: string
  /** Lets a search or a prune continue without a skipped storage, and receives the warning. By default, they fail. */
  readonly onSkipped?: (warning: Prose) => Promise<void>
  /** Receives the other warnings of a search for a guest's backup: unseen storages, and doubts about its owner. */
  readonly onUnseen?: (warning: Prose) => Promise<void>
  /** Set if the backup will overwrite its guest. A search for the newest one then fails if a storage may hide a newer one. */
  readonly overwrites?: boolean
}

export interface BackupInventory {
  /** Newest first. Among copies of one backup, the one on the storage of the guest's job comes first. */
  readonly backups: readonly Backup[]
  readonly unseen: readonly UnlistedStorage[]
}

interface ListingOptions extends StorageAccess {
  /** The login's privileges. With them, the list includes the backups that the login may not read. */
  readonly permissions?: Permissions
  readonly vmid?: number | undefined
  /** The time limit for each storage and node. */
  readonly timeoutMs?: number
  readonly signal?: AbortSignal | undefined
}

/** Lists backups on all storages. */
export class BackupInventoryService extends Service {
  private readonly backups = this.pve.repository(BackupRepository)

  list(places: BackupPlaces = {}, owners?: readonly Owner[]): ResultAsync<BackupInventory, Failure> {
    return this.cluster
      .resources(undefined, places.storages ?? 'all')
      .andThen((resources) => new ResultAsync(this.collect(resources, places, owners)))
  }

  /** Like `list`, but includes the backups that Proxmox VE hides from a login that may not read them. */
  listWithHidden(
    places: BackupPlaces,
    owners?: readonly Owner[],
    signal?: AbortSignal,
  ): ResultAsync<BackupInventory, Failure> {
    return ResultAsync.combine([
      this.cluster.resources(undefined, places.storages ?? 'all'),
      this.pve.repository(AccessRepository).permissions(),
    ] as const).andThen(
      ([resources, permissions]) => new ResultAsync(this.collect(resources, places, owners, {permissions, signal})),
    )
  }

  /** Corrects the `guest` of listed backups whose VMID another guest has now. */
  withoutInheritedNames(backups: readonly Backup[]): Promise<readonly Backup[]> {
    return withoutInheritedNames(this.pve, backups)
  }

  /** The names of the disabled backup storages, which the other lists leave out. Empty if they cannot be read. */
  async disabledStorages(): Promise<string[]> {
    return disabledAmong(await this.pve.repository(StorageRepository).list().unwrapOr([]))
  }

  /** Lists all backups of the cluster, for a check. It never fails: a storage that cannot be listed is in `unseen`. */
  async survey(resources: ClusterResources, options: ListingOptions): Promise<BackupInventory> {
    const placed = backupStoragesToList(resources, {}).unwrapOr({requested: [], unseen: []})
    const {backups, unseen} = await this.listPlaces(resources, placed.requested, options)
    return {backups, unseen: [...placed.unseen, ...unseen]}
  }

  /**
   * Finds a backup by volume ID, `GUEST@WHEN` or `GUEST`. A deleted guest is found by its VMID, or by the name in the
   * notes of its backups. The newest or oldest backup of an existing guest is one of its own: if all with its VMID are
   * another guest's, this fails with `conflict`.
   */
  find(text: string, places: BackupPlaces = {}): ResultAsync<Backup, Failure> {
    return parseBackupAddress(text).asyncAndThen((address) =>
      'volume' in address ? this.volume(address.volume, places) : this.ofGuest(address, places),
    )
  }

  /**
   * Finds guests by name or VMID, including VMIDs of deleted guests. Fails with `not-found` or `ambiguous-name`.
   * @param notesIn where to search the notes of backups for the name of a deleted or nameless guest. Notes can be
   * outdated, so pruning does not use them
   */
  owners(names: readonly string[], notesIn?: BackupPlaces): ResultAsync<Owner[], Failure> {
    return this.steps(async function* () {
      const {guests} = yield* this.cluster.current({names})
      const owners: Owner[] = []
      for (const name of names) {
        const owner = yield* ownerCalled(guests, name)
        if (owner !== undefined) {
          owners.push(owner)
          continue
        }

        const listed = notesIn === undefined ? undefined : yield* this.list(notesIn)
        const noted = await ownersInNotes(this.pve, listed?.backups ?? [], name)
        const skipped = listed?.unseen.find(({isSkipped}) => isSkipped)
        if (noted.length === 0) return err(skipped === undefined ? noGuest(name, guests) : skippedBackups(skipped))

        owners.push(...noted)
      }

      return ok(owners)
    })
  }

  private volume(volume: string, {node}: BackupPlaces): ResultAsync<Backup, Failure> {
    const name = parseBackupVolume(volume)
    const places = {
      ...(name !== undefined && {storages: [name.storage], isNamed: true}),
      ...(node !== undefined && {node}),
    }
    return this.cluster
      .resources(undefined, places.storages ?? 'all')
      .andThen((resources) => new ResultAsync(this.collect(resources, places, undefined, {vmid: name?.vmid})))
      .andThen(({backups, unseen}) => {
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
      })
  }

  private ofGuest(reference: BackupReference, places: BackupPlaces): ResultAsync<Backup, Failure> {
    return this.steps<Backup>(async function* () {
      // The latest backup may be on a newly added storage, so get the current state of the storages.
      const resources = yield* this.cluster.current({names: [reference.guest], storages: places.storages ?? 'all'})
      const owner = yield* ownerCalled(resources.guests, reference.guest)

      const {backups, unseen} = yield* await this.collect(resources, places, owner === undefined ? undefined : [owner])
      yield* await acceptSkipped(unseen, places)

      const owners = owner === undefined ? await ownersInNotes(this.pve, backups, reference.guest) : [owner]
      const candidates = backupsOf(backups, owners)
      yield* sameOwner(candidates, reference.guest)

      const nameless = owner === undefined ? namelessHint(resources.guests, undefined) : undefined
      if (candidates.length === 0 && unseen.length > 0) {
        return err({...notFoundInListed(`a backup of ${reference.guest}`, unseen), ...defined({hint: nameless})})
      }

      if (candidates.length === 0 && nameless !== undefined) return err(noGuest(reference.guest, resources.guests))

      const isDefinite = unseen.length === 0 && nameless === undefined
      const picked = pickBackup(candidates, reference).mapErr((failed) =>
        failed.kind === 'not-found' ? {...failed, isDefinite} : failed,
      )
      if (picked.isErr()) {
        if (owner === undefined || candidates.length > 0) return picked
        return this.withPredecessor(picked.error, reference.guest, owner, resources, places)
      }

      const {which} = reference
      const guest = resources.guests.find(({vmid}) => vmid === owner?.vmid)
      const isAutomatic = guest !== undefined && (which === 'latest' || which === 'oldest')
      if (guest !== undefined && !isAutomatic) await this.warnIfForeign(guest, picked.value, resources, places)

      const chosen = isAutomatic ? await this.pickOwn(guest, candidates, which, resources, places) : picked
      if (places.onUnseen === undefined && !places.overwrites) return chosen

      const gaps = await this.gapsAround(chosen.unwrapOr(picked.value), unseen, resources, places)
      if (places.overwrites && which === 'latest' && guest !== undefined && chosen.isOk() && gaps.length > 0) {
        return err(mayBeOutdated(guest, chosen.value, gaps))
      }

      for (const gap of gaps) await places.onUnseen?.(gap)
      return chosen
    })
  }

  /**
   * Picks the newest or oldest of a guest's own backups, and warns if it passes over others or cannot check them.
   * @param candidates the backups with the guest's VMID, newest first. At least one is no safety copy
   */
  private async pickOwn(
    guest: Guest,
    candidates: readonly Backup[],
    which: 'latest' | 'oldest',
    resources: ClusterResources,
    places: BackupPlaces,
  ): Promise<Result<Backup, Failure>> {
    const regular = candidates.filter(({safetyCopy}) => !safetyCopy)
    const ordered = which === 'latest' ? regular : regular.toSorted((a, b) => naturalOrder(a.time, b.time))
    const own = await this.firstOwn(guest, ordered, resources)
    if (own === undefined) {
      return this.withPredecessor(onlyForeignBackups(guest, regular[0]!), guest.name, guest, resources, places)
    }

    const {onUnseen} = places
    const {backup, unverified} = own
    if (backup !== ordered[0]) {
      await onUnseen?.(`skipped ${ordered[0]!.volume}, which seems to be of another guest with VMID ${guest.vmid}`)
    }

    if (unverified !== undefined) {
      await onUnseen?.(`cannot check that ${backup.volume} belongs to ${guestLabel(guest)}: ${unverified.message}`)
    }

    return ok(backup)
  }

  /** A backup that the user has chosen by its date stays usable, even if it belongs to another guest. */
  private async warnIfForeign(
    guest: Guest,
    backup: Backup,
    resources: ClusterResources,
    {onUnseen}: BackupPlaces,
  ): Promise<void> {
    if (onUnseen === undefined) return

    const own = await this.firstOwn(guest, [backup], resources)
    if (own === undefined) await onUnseen(`${backup.volume} seems to be of another guest with VMID ${guest.vmid}`)
  }

  private async firstOwn(
    guest: Guest,
    backups: readonly Backup[],
    {nodes}: ClusterResources,
  ): Promise<OwnBackup | undefined> {
    // A request to an offline node takes up to 20 seconds to fail.
    const isOffline = nodes.some(({node, status}) => node === guest.node && status === 'offline')
    if (isOffline) return {backup: backups[0]!, unverified: failure('node-offline', `node ${guest.node} is offline`)}
    return firstBackupOfGuest(this.pve, guest, backups)
  }

  /** Names the storages that may hold a better match. `acceptSkipped` has already named the skipped ones. */
  private async gapsAround(
    chosen: Backup,
    unseen: readonly UnlistedStorage[],
    resources: ClusterResources,
    places: BackupPlaces,
  ): Promise<string[]> {
    const failed = unseen.filter(({isSkipped}) => !isSkipped)
    const hidden = await this.hidingStorages(chosen, resources, places)
    const disabled = await this.disabledStorages()
    return [...new Set([...failed, ...hidden].map(unlistedWarning)), ...disabled.map(disabledWarning)]
  }

  /** The storages that may hide newer backups from this login. Proxmox VE leaves those out without an error. */
  private async hidingStorages(
    chosen: Backup,
    resources: ClusterResources,
    places: BackupPlaces,
  ): Promise<UnlistedStorage[]> {
    const permissions = await this.pve.repository(AccessRepository).permissions().unwrapOr(undefined)
    const placed = backupStoragesToList(resources, places)
    if (permissions === undefined || placed.isErr()) return []

    const restricted = placed.value.requested.filter(({storage}) => !seesBackups(permissions, storage))
    const {backups, unseen} = await this.listPlaces(resources, restricted, {permissions, vmid: chosen.vmid})
    const newer = backups.filter(({detailsHidden, time}) => detailsHidden && time > chosen.time)
    const reason = 'this login lacks Datastore.AllocateSpace there'
    return [...unseen.filter(({isDenied}) => isDenied), ...newer.map(({node, storage}) => ({node, reason, storage}))]
  }

  /** Points to the backups of a deleted guest with the same name, which a rebuilt guest hides. */
  private async withPredecessor(
    missing: Failure,
    name: string | undefined,
    current: Owner,
    resources: ClusterResources,
    places: BackupPlaces,
  ): Promise<Result<never, Failure>> {
    if (name === undefined) return err(missing)

    const all = (await this.collect(resources, places, undefined)).map(({backups}) => backups).unwrapOr([])
    const others = all.filter((backup) => !hasVmidOf(backup, current))
    const newest = backupsOf(others, await ownersInNotes(this.pve, others, name)).find(({safetyCopy}) => !safetyCopy)
    if (newest === undefined) return err(missing)

    const earlier = `An earlier guest with this name had VMID ${newest.vmid}. Its newest backup: ${newest.volume}`
    return err({...missing, hint: missing.kind === 'conflict' ? prose`${earlier}\n${missing.hint ?? ''}` : earlier})
  }

  private async collect(
    resources: ClusterResources,
    places: BackupPlaces,
    owners: readonly Owner[] | undefined,
    options: ListingOptions = {},
  ): Promise<Result<BackupInventory, Failure>> {
    const placed = backupStoragesToList(resources, places)
    if (placed.isErr()) return err(placed.error)

    // A backup server lists the backups of a single guest faster.
    const [only, another] = owners ?? []
    const vmid = another === undefined ? only?.vmid : undefined
    const {backups, failures, unseen} = await this.listPlaces(resources, placed.value.requested, {
      vmid,
      isNamed: places.isNamed,
      ...options,
    })
    if (failures[0] !== undefined && placed.value.requested.length === 1) return err(failures[0])

    const desired = owners === undefined ? backups : backupsOf(backups, owners)
    return ok({backups: desired, unseen: [...placed.value.unseen, ...unseen]})
  }

  private async listPlaces(
    resources: ClusterResources,
    places: readonly BackupPlace[],
    options: ListingOptions,
  ): Promise<BackupInventory & {readonly failures: readonly Failure[]}> {
    const answers = await fanOut(
      places,
      ({storage}) => storage,
      (place) => this.listBackups(place, options),
      {parallel: PARALLEL, signal: options.signal},
    )
    const guests = new Map(resources.guests.map((guest) => [guest.vmid, guest]))
    const backups = answers.flatMap((answer) => (answer.ok ? answer.value : [])).map((row) => named(row, guests))
    const failed = answers
      .map((answer, index) => ({...answer, node: places[index]?.nodes[0] ?? ''}))
      .filter((answer) => !answer.ok)
    return {
      backups: await this.inOrder(backups, guests, options),
      unseen: failed.map(({error, node, target}) => ({
        storage: target,
        node,
        reason: error.message,
        ...(error.kind === 'permission' && {isDenied: true as const}),
        ...(wasSkipped(error) && {reason: stallReason(node), isSkipped: true as const}),
      })),
      failures: failed.map(({error}) => error).filter((error) => !wasSkipped(error)),
    }
  }

  /** Sorts backups like `BackupInventory`. A copy that a sync job made may be on a distant server, so it comes later. */
  private async inOrder(
    backups: readonly Backup[],
    guests: ReadonlyMap<number | undefined, Guest>,
    {timeoutMs}: ListingOptions,
  ): Promise<Backup[]> {
    const sorted = backups.toSorted(newestFirst)
    const groups = [...Map.groupBy(sorted, copyKey).values()]
    if (groups.length === sorted.length) return sorted

    const request = this.pve.repository(JobRepository).list()
    const jobs = (await (timeoutMs === undefined ? request : within(request, timeoutMs))).unwrapOr([])
    const isOnJobStorage = ({node, storage, vmid = 0}: Backup): boolean => {
      const guest = guests.get(vmid) ?? {node, vmid}
      return jobs.some((job) => job.enabled && job.storage === storage && guestsOfJob(job, [guest]).length > 0)
    }

    return groups.flatMap((copies) => copies.sort((a, b) => Number(isOnJobStorage(b)) - Number(isOnJobStorage(a))))
  }

  /** Lists the backups on a storage. For a shared storage, tries another node if one does not respond. */
  private async listBackups(
    {nodes, shared, storage}: BackupPlace,
    options: ListingOptions,
  ): Promise<Result<Backup[], Failure>> {
    let last: Failure = failure('unexpected', `storage ${storage} is on no node`)
    for (const node of nodes) {
      const request = this.listVolumes(node, storage, options)
      const listed = await (options.timeoutMs === undefined ? request : within(request, options.timeoutMs))
      if (listed.isOk()) return ok(listed.value.map((row) => backupFrom(row, {node, shared, storage})))
      // Stalled nodes come last, and must not hide the failure of a node that was asked.
      if (node === nodes[0] || !wasSkipped(listed.error)) last = listed.error
    }

    return err(last)
  }

  private listVolumes(
    node: string,
    storage: string,
    {isNamed, permissions, vmid}: ListingOptions,
  ): ResultAsync<BackupVolume[], Failure> {
    return this.backups.list(node, storage, vmid, {isNamed}).andThen((visible) => {
      if (permissions === undefined || seesBackups(permissions, storage)) return ok(visible)

      const known = new Set(visible.map(({volume}) => volume))
      return this.backups
        .listNames(node, storage, vmid, {isNamed})
        .map((all) => [...visible, ...all.filter(({volume}) => !known.has(volume))])
        .orElse((failed) => (visible.length > 0 ? ok(visible) : err(hiddenBackups(storage, failed))))
    })
  }
}

/** Names a skipped storage, and the command that lists its backups. */
export function skippedBackups({node, storage}: Pick<UnlistedStorage, 'node' | 'storage'>): Failure {
  return skippedStorage(node, storage, homelab`proxmox backup list --storage ${storage}`)
}

/** `skippedBackups` as a warning. */
export function skippedBackupsText(place: Pick<UnlistedStorage, 'node' | 'storage'>): Prose {
  return listingWarning(skippedBackups(place))
}

/** The warning of a command that chooses a backup although a storage could not be listed. */
export function unlistedWarning({node, reason, storage}: UnlistedStorage): string {
  return `${storage} on ${node} may have newer backups, but cannot be listed: ${reason}`
}

/** Like `unlistedWarning`, for a disabled storage. */
export function disabledWarning(storage: string): string {
  return `${storage} may have newer backups, but cannot be listed: the storage is disabled`
}

/** The names of the disabled backup storages. */
export function disabledAmong(storages: readonly StorageDefinition[]): string[] {
  return storages.filter(({content, enabled}) => !enabled && content.includes('backup')).map(({storage}) => storage)
}

/** A skipped storage may hold the backup that `GUEST@WHEN` means, so choosing another one needs `onSkipped`. */
async function acceptSkipped(
  unseen: readonly UnlistedStorage[],
  {onSkipped}: BackupPlaces,
): Promise<Result<void, Failure>> {
  for (const place of unseen.filter(({isSkipped}) => isSkipped)) {
    const skipped = skippedBackups(place)
    if (onSkipped === undefined) {
      return err({
        ...skipped,
        hint: sentences(
          skipped.hint,
          prose`Name the backup by its volume ID. To list the other storages: ${homelab`proxmox backup list`}`,
        ),
      })
    }

    await onSkipped(skippedBackupsText(place))
  }

  return ok()
}

/**
 * The storage has just answered, so a refused prune preview is no outage. Proxmox Backup Server refuses it unless the
 * storage's own login may prune, and Proxmox VE passes on only "error pruning backups".
 */
function hiddenBackups(storage: string, cause: Failure): Failure {
  if (isOutcomeUnknown(cause)) return cause

  const privileges = `VM.Backup on /vms and Datastore.AllocateSpace on /storage/${storage}`
  return failure('permission', `this login needs ${privileges} to see the backups (${cause.message})`)
}

export function backupFrom({time, ...row}: BackupVolume, place: Pick<Backup, 'node' | 'shared' | 'storage'>): Backup {
  return {
    ...row,
    time: new Date(time * 1000).toISOString().replace('.000Z', 'Z'),
    ...(isSafetyCopy(row.volume, row.notes) && {safetyCopy: true}),
    ...place,
  }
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
  const byOwner = Map.groupBy(backups, ({type, vmid}) => `${type ?? ''}/${vmid ?? ''}`)
  const owners = [...byOwner.values()].map(([newest]) => newest!)
  if (owners.length < 2) return ok(undefined)
  return fail('ambiguous-name', `there are backups of several guests named "${name}"`, {
    hint: `Use the volume ID of a backup. Newest backups: ${owners.map(({volume}) => volume).join(', ')}`,
    details: {name, candidates: owners.map(({type, vmid, volume}) => ({vmid, type, volume}))},
  })
}

function noGuest(name: string, guests: readonly Guest[]): Failure {
  const nameless = namelessHint(guests, undefined)
  const useVmid = nameless ?? 'Use the VMID of a deleted guest'
  return failure('not-found', `guest "${name}" not found`, {
    hint: prose`${useVmid}. To list all backups: ${homelab`proxmox backup list`}`,
    details: {name},
    ...(nameless !== undefined && {isDefinite: false}),
  })
}

function onlyForeignBackups(guest: Guest, {volume}: Backup): Failure {
  const {node, type, vmid} = guest
  const message = `no backup of ${guestLabel(guest)} found: those with its VMID seem to be of another guest`
  return failure('conflict', message, {
    hint: sentences(
      type === 'lxc' && 'A container with a new network interface also looks like another guest',
      prose`To use the newest one with VMID ${String(vmid)} anyway, give its volume ID, as in: ${homelab`proxmox backup restore ${volume} --as NAME`}`,
    ),
    details: {vmid, node, volume, reason: 'other-guest'},
  })
}

function mayBeOutdated(guest: Guest, {time, volume}: Backup, gaps: readonly string[]): Failure {
  return failure('refused', `cannot tell the newest backup of ${guestLabel(guest)}: ${gaps.join('; ')}`, {
    hint: prose`To overwrite the guest with the backup from ${formatTime(Date.parse(time))} anyway: ${homelab`proxmox backup restore ${volume} --in-place --stop`}`,
    details: {vmid: guest.vmid, node: guest.node, volume, reason: 'backup-in-doubt'},
  })
}

function noVolume(volume: string): Failure {
  return failure('not-found', `backup "${volume}" not found`, {
    isDefinite: true,
    hint: prose`To list all backups: ${homelab`proxmox backup list`}`,
    details: {volume},
  })
}

function notFoundInListed(what: string, unseen: readonly UnlistedStorage[]): Failure {
  return failure(
    'not-found',
    `${what} not found, but these storages could not be listed: ${unseen.map(({node, reason, storage}) => `${storage} on ${node} (${reason})`).join('; ')}`,
    {hint: prose`To see the state of the nodes: ${homelab`proxmox cluster status`}`, details: {unseen}},
  )
}
