import {err, ok, safeTry, type Result, type ResultAsync} from 'neverthrow'
import {serviceIn} from '../../../domain/backup/autopilot-mark.js'
import {ownerLabel, parseBackupVolume, type Backup} from '../../../domain/backup/backup.js'
import {defined} from '../../../domain/defined.js'
import {fail, type Failure} from '../../../domain/failure.js'
import type {Guest} from '../../../domain/guest.js'
import {prose} from '../../../domain/text/advice.js'
import type {BackupInventory} from '../../../services/backup/find.js'
import {
  OTHER_GUEST,
  type Listed,
  type Listing,
  type ListOptions,
  type OtherStorages,
  type OwningJob,
} from '../../core/drivers/destination.js'
import {guestSelector} from '../../core/settings/settings.js'
import {copyTargets, lacksStorage, sharedDestination, targetsBefore} from '../../core/settings/target.js'
import {isPlaceholder, type Receipt} from '../../core/state/catalog-records.js'
import {DEPLOY_AGAIN, isDeployed} from '../../platforms/proxmox/deployed.js'
import {owningJob} from '../../platforms/proxmox/owning-job.js'
import {ownershipOf, ownershipOnOtherStorages} from './ownership.js'
import {
  cannotList,
  guestVolumes,
  isOnBackupServer,
  isProxmoxStorage,
  listedOf,
  prunesItself,
  storageOf,
  type StorageContext,
} from './volumes.js'

/** The Proxmox storage and VMID under which a service's backups should be found. */
interface Location {
  /**
   * The service's guest. Undefined if the guest was deleted. In that case, its backup storage and VMID may be unknown
   * too.
   */
  readonly guest: Guest | undefined
  readonly storage: string | undefined
  readonly vmid: number | undefined
  readonly job?: OwningJob | undefined
  readonly isUnscheduled?: true
}

/**
 * Lists all backups of a guest, newest first. Fails with `config-invalid` if the storage is
 * not configured or is also used by another destination, or with the failure of a cluster request.
 */
export function listBackups(
  context: StorageContext,
  {known, withOthers = false}: ListOptions,
): ResultAsync<Listing, Failure> {
  return safeTry(async function* () {
    const location = yield* locate(context, known, withOthers === true)
    const {guest, isUnscheduled, job, storage, vmid} = location
    const expected = yield* listExpected(context, location, known)
    // If no backups are found under the guest's VMID, search by service name too. The guest may have had a different
    // VMID when it was backed up.
    const hasNothingElse =
      guest === undefined
        ? !expected.some(({isAuthentic}) => isAuthentic)
        : expected.every(({isAuthentic, isExternal}) => isExternal && !isAuthentic)
    // When listing backup copies, do not search other Proxmox storages. That would find the original backups, and count
    // them as copies.
    const isEverywhere = context.destination.isPrimary === true && (withOthers === true || guest === undefined)
    const needsOthers = withOthers !== 'never' && (withOthers || (hasNothingElse && !isUnscheduled))
    const others = needsOthers ? yield* listOthers(context, location, isEverywhere) : []
    const isAnyGone = known.some(({id}) => !expected.some(({receipt}) => receipt.id === id))
    const isPruned = isAnyGone && storage !== undefined && (await prunesItself(context, storage))
    const isServer = expected.some(({receipt}) => isOnBackupServer(receipt.id))
    return ok({
      address: storage === undefined ? 'the storages of the cluster' : `storage ${storage}`,
      ...(vmid !== undefined && {medium: String(vmid)}),
      ...(isPruned && {prunesItself: true as const}),
      ...(isServer && {isPrunedByServer: true as const}),
      ...defined({job, isUnscheduled}),
      replicas: [...expected, ...others].sort((a, b) => b.receipt.time - a.receipt.time),
    })
  })
}

/**
 * Implements `Destination.listOtherStorages` for the primary destination. Needs neither its storage nor the guest's
 * node. Fails if the cluster does not answer.
 */
export function listOtherStorages(
  context: StorageContext,
  known: readonly Receipt[],
): ResultAsync<OtherStorages, Failure> {
  const {autopilot, reads, service} = context
  const [type] = guestSelector(service)
  const recorded = parseBackupVolume(known[0]?.id ?? '')
  const lastKnown: Location = {guest: undefined, storage: recorded?.storage, vmid: service.vmid ?? recorded?.vmid}
  return safeTry(async function* () {
    const {guest, storage, vmid} = await locate(context, known, true).unwrapOr(lastKnown)
    if (vmid === undefined) return ok({replicas: [], unsearched: []})

    const destinations = new Set([storage])
    for (const copy of copyTargets(autopilot.settings, [service]).filter(isProxmoxStorage)) {
      destinations.add(await storageOf({...context, ...copy}, guest).unwrapOr(undefined))
    }

    const isOther = (place: {readonly storage: string}): boolean => !destinations.has(place.storage)

    const {backups, unseen} = yield* reads.guestBackups(undefined, {vmid, type}, context)
    const volumes = guestVolumes(context, backups, known)
    const others = volumes.filter(isOther)
    const {foreign, own} = await ownershipOnOtherStorages(context, guest, {volumes, others}, known)
    const replicas: Listed[] = []
    for (const volume of others) {
      const isAuthentic = own.has(volume.volume)
      const origin = foreign.has(volume.volume) ? OTHER_GUEST : `storage ${volume.storage}`
      replicas.push({...(await listedOf(context, volume)), isAuthentic, ...(!isAuthentic && {origin})})
    }

    return ok({replicas, unsearched: unseen.filter(isOther).map((place) => cannotList(place).message)})
  })
}

function locate(context: StorageContext, known: readonly Receipt[], isSearch: boolean): ResultAsync<Location, Failure> {
  const {autopilot, destination, reads, service} = context
  const [newest] = known.toSorted((a, b) => b.time - a.time)
  const recorded = parseBackupVolume(newest?.id ?? '')
  return safeTry(async function* () {
    const found = await reads.guest(service)
    if (found.isOk()) {
      const guest = found.value
      const storage = await storageOf(context, guest)
      if (storage.isErr()) {
        // The backups must stay restorable after the job that named their storage was disabled.
        const last = {guest, storage: recorded?.storage, vmid: guest.vmid}
        if (destination.isPrimary && lacksStorage(storage.error)) return ok<Location>({...last, isUnscheduled: true})
        if (!destination.isPrimary) return err(storage.error)
        if (storage.error.kind === 'config-invalid') return isSearch || recorded ? ok(last) : err(storage.error)

        // The job that names the storage cannot be read now, so the last scan decides.
        const {isUnscheduled, job} = autopilot.catalog.scan(context) ?? {}
        return recorded ? ok({...last, ...defined({isUnscheduled, job})}) : err(storage.error)
      }

      yield* await checkDistinct(context, guest, storage.value)
      // An unreadable job list must not prevent a restore.
      const job = yield* owningJob(reads, guest, storage.value).orElse(() => ok(autopilot.catalog.owningJob(context)))
      return ok({guest, storage: storage.value, vmid: guest.vmid, job})
    }

    if (found.error.kind !== 'not-found') return err(found.error)
    if (recorded !== undefined) return ok({guest: undefined, storage: recorded.storage, vmid: recorded.vmid})

    const storage = await storageOf(context, undefined)
    // The backup storage can depend on the guest's node, and a deleted guest has no node. So for the primary
    // destination, an unknown storage is not an error.
    if (storage.isErr() && !(destination.isPrimary && storage.error.kind === 'config-invalid')) {
      return err(storage.error)
    }

    return ok({guest: undefined, storage: storage.unwrapOr(undefined), vmid: service.vmid})
  })
}

/**
 * Fails if two configured destinations use the same Proxmox storage. Compares storage names, because comparing backup
 * lists would not detect this while the storage is empty.
 */
async function checkDistinct(context: StorageContext, guest: Guest, storage: string): Promise<Result<void, Failure>> {
  for (const other of targetsBefore(context.autopilot.settings, context).filter(isProxmoxStorage)) {
    const otherStorage = await storageOf({...context, ...other}, guest).unwrapOr(undefined)
    if (otherStorage === storage) return err(sharedDestination(context, other))
  }

  return ok()
}

/**
 * Lists a guest's backups on its configured storage. Fails if the storage cannot be listed on a node that may hold some
 * of them, because those backups would otherwise appear to be missing.
 */
function listExpected(
  context: StorageContext,
  {guest, job, storage, vmid}: Location,
  known: readonly Receipt[],
): ResultAsync<Listed[], Failure> {
  return safeTry(async function* () {
    if (storage === undefined || vmid === undefined) return ok([])

    const hasJob = job !== undefined
    const {backups, unseen} = yield* listVmid(context, storage, vmid, {hasJob, hadBackups: known.length > 0})
    const isHidden = backups.some(({detailsHidden}) => detailsHidden)
    const examined = isHidden ? known : known.filter((receipt) => !isPlaceholder(receipt))
    const volumes = guestVolumes(context, backups, examined)
    // An unreachable node may hold backups from before the guest was migrated. Ignore such a node only if all known
    // backups were found and the guest is now on another node.
    const isAllFound = known.length > 0 && known.every(({id}) => volumes.some(({volume}) => volume === id))
    const needed = isAllFound && guest !== undefined ? unseen.filter(({node}) => node === guest.node) : unseen
    if (needed[0] !== undefined) return err(cannotList(needed[0]))

    const {foreign, own} = await ownershipOf(context, {guest, hasJob}, volumes, examined)
    const replicas: Listed[] = []
    for (const volume of volumes) {
      const {name} = context.service
      if (foreign.has(volume.volume) && (serviceIn(volume.notes) ?? name) !== name) continue

      // Some storages report no size. Use the recorded size then, so that the backup does not look truncated.
      const sizeBytes = volume.sizeBytes ?? known.find(({id}) => id === volume.volume)?.sizeBytes
      const listed = await listedOf(context, {...volume, ...defined({sizeBytes})})
      const isAuthentic = own.has(volume.volume)
      let origin: string | undefined
      if (foreign.has(volume.volume)) origin = OTHER_GUEST
      else if (guest === undefined && !isAuthentic) origin = formerGuest(volume)

      replicas.push({...listed, isAuthentic, ...defined({origin})})
    }

    return ok(replicas)
  })
}

/** Lists the backups of a VMID. A read-only login gets an empty list, so an unexpected one is checked a second way. */
function listVmid(
  context: StorageContext,
  storage: string,
  vmid: number,
  {hadBackups, hasJob}: {readonly hadBackups: boolean; readonly hasJob: boolean},
): ResultAsync<BackupInventory, Failure> {
  const {reads, service} = context
  const [type] = guestSelector(service)
  return safeTry(async function* () {
    const visible = yield* reads.guestBackups(storage, {vmid, type}, context)
    if (visible.backups.length > 0) return ok(visible)
    if (!hasJob) yield* checkVisible(context, storage, vmid)
    return hasJob || hadBackups ? reads.backupsWithHidden(storage, {vmid, type}, context) : ok(visible)
  })
}

/**
 * Fails with `permission` if the deployed autopilot lacks the privileges to list the backups of a VMID. Proxmox VE
 * shows backups only to users with privileges on the guest. Deleting a guest removes those privileges, so its backups
 * would seem to be gone.
 */
function checkVisible(
  {autopilot, reads, service}: StorageContext,
  storage: string,
  vmid: number,
): ResultAsync<void, Failure> {
  return safeTry(async function* () {
    if (!(await isDeployed(autopilot))) return ok()

    const onGuest = yield* reads.privileges(`/vms/${vmid}`)
    const onStorage = yield* reads.privileges(`/storage/${storage}`)
    if (onGuest.includes('VM.Backup') && onStorage.includes('Datastore.AllocateSpace')) return ok()
    return fail(
      'permission',
      `the deployed autopilot is not allowed to list the backups of VMID ${vmid} on ${storage}`,
      {
        hint: prose`${DEPLOY_AGAIN}. If ${service.name} was deleted, restore it with --local`,
      },
    )
  })
}

/**
 * Lists the backups that have this service's name in their notes, but a different VMID.
 * @param isEverywhere true to also list the service's backups on all other storages
 */
function listOthers(
  context: StorageContext,
  {guest, storage, vmid}: Location,
  isEverywhere: boolean,
): ResultAsync<Listed[], Failure> {
  const {reads, service} = context
  const [type] = guestSelector(service)
  const hasVmid = (backup: Backup): boolean => vmid !== undefined && backup.vmid === vmid && backup.type === type
  return safeTry(async function* () {
    const {backups, unseen} = yield* reads.backups(isEverywhere ? undefined : storage, context)
    const candidates = backups.filter((backup) => hasVmid(backup) || serviceIn(backup.notes) === service.name)
    const volumes = guestVolumes(context, candidates)
    if (guest === undefined && volumes.length === 0 && unseen[0] !== undefined) return err(cannotList(unseen[0]))

    const replicas: Listed[] = []
    for (const volume of volumes) {
      if (hasVmid(volume) && volume.storage === storage) continue

      const origin = hasVmid(volume) ? `storage ${volume.storage}` : formerGuest(volume)
      replicas.push({...(await listedOf(context, volume)), isAuthentic: false, origin})
    }

    return ok(replicas)
  })
}

function formerGuest({type, vmid}: Backup): string {
  return vmid === undefined ? 'an unknown guest' : `former ${ownerLabel(defined({type, vmid}))}`
}
