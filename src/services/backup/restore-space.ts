import {err, ok, type Result} from 'neverthrow'
import {amountText, dataNeed, formattingBytes, type DataNeed, type DataSize} from '../../domain/backup/data-size.js'
import {erasedVolumes} from '../../domain/backup/volume-fates.js'
import type {DeletedVolume} from '../../domain/device/deletion.js'
import {parseStorageId} from '../../domain/device/disks.js'
import type {FailureDetails} from '../../domain/failure-details.js'
import {fail, failure, type Failure} from '../../domain/failure.js'
import {GUEST_CONTENT} from '../../domain/storage/content.js'
import {POOL_RISK, stopReserve} from '../../domain/storage/pool-watch.js'
import {isThick} from '../../domain/storage/storage.js'
import {sentences} from '../../domain/text/advice.js'
import {formatSize} from '../../domain/text/size.js'
import {GIB} from '../../domain/units.js'
import type {Pve} from '../../repositories/pve.js'
import {NodeStorageRepository, type StorageState} from '../../repositories/storage/node-storages.js'
import {Service} from '../service.js'
import {insufficientSpace, StorageCheck} from '../storage/check.js'
import {NO_SPACE_HINT, type TaskWrites, type WrittenVolume} from '../storage/pool-guard.js'
import {RunningCopies, waitForRival} from '../storage/running-copies.js'
import {readDataSize} from './data-size.js'
import {recreateHint} from './in-place.js'
import type {PreparedRestore, RestoreSpace} from './restore-request.js'

/** What a restore test leaves free, because nobody needs its guest. */
const TEST_RESERVE = {share: 0.05, minBytes: 5 * GIB}

/** Introduces `--overcommit` in a hint. */
export const RESTORE_ANYWAY = 'To restore anyway, which puts every guest on the storage at risk'

type Restore = Pick<
  PreparedRestore,
  'backup' | 'kind' | 'plan' | 'request' | 'resources' | 'target' | 'type' | 'volumes'
>

/** A storage that a restore writes to. */
interface Pool extends StorageState {
  readonly node: string
  readonly freeBytes: number
  /** The full size of the new disks; 0 for a container volume without a limit. */
  readonly diskBytes: number
  /** The other storages of the node that can hold the disks. */
  readonly others: readonly StorageState[]
}

/** How a restore that is not refused uses a pool. By default, it is never stopped. */
interface Verdict extends Pick<WrittenVolume, 'reserveBytes' | 'writtenBytes'> {
  /** Why the pool may fill up. */
  readonly risk?: string | undefined
}

/** True if a restore puts a guest's safety copy back, which no estimate and no guard may prevent. */
export function isPuttingBack({backup, kind, request}: Restore): boolean {
  return request.isRollback === true || (backup.safetyCopy === true && kind !== 'copy')
}

/** True if a restore never gives way to another. A recovery has counted the data of all its guests. */
function hasPriority(restore: Restore): boolean {
  const {overcommit, recovery} = restore.request
  return overcommit === true || recovery !== undefined || isPuttingBack(restore)
}

/** True for a refusal that `--overcommit` overrides. */
export function needsOvercommit({details}: Failure): boolean {
  return details?.needsOvercommit === true
}

/** The space of a restore whose task has already ended. */
export function uncheckedSpace({plan}: Restore): RestoreSpace {
  return {mayFill: false, volumes: plan.storages, warnings: []}
}

/** What `PoolGuard` watches during a restore. */
export function restoreWrites(prepared: PreparedRestore): TaskWrites {
  const {node, request, space, type} = prepared
  return {
    node,
    type,
    volumes: space.volumes,
    neverStops: isPuttingBack(prepared),
    isStoppedByCaller: request.isIsolatedLater === true,
  }
}

/** Refuses a restore in place that may not fit beside the restores that are running, because it cannot be stopped. */
export async function checkRivals(pve: Pve, node: string, {volumes}: RestoreSpace): Promise<Result<void, Failure>> {
  for (const {bytes = 0, rivalNodes = [], storage, writtenBytes = bytes} of volumes) {
    const rivals = await pve.service(RunningCopies).into(storage, rivalNodes)
    if (rivals[0] === undefined) continue

    const states = await pve.repository(NodeStorageRepository).list(node, GUEST_CONTENT).unwrapOr([])
    const freeBytes = states.find((state) => state.storage === storage)?.freeBytes ?? 0
    if (rivals.reduce((sum, rival) => sum + rival.bytes, writtenBytes || Infinity) <= freeBytes) continue

    return fail(
      'no-capacity',
      `another restore is writing to storage "${storage}", which may not have space for both`,
      {
        hint: sentences(waitForRival(rivals[0]), `${RESTORE_ANYWAY}, add --overcommit`),
        details: {reason: 'storage-full', storage, node},
      },
    )
  }

  return ok()
}

/** Repeats the checks of a restore in place, because others may have written during the confirmation or the safety copy. */
export async function recheckSpace(pve: Pve, prepared: PreparedRestore): Promise<Result<void, Failure>> {
  if (hasPriority(prepared)) return ok()

  const {node, space: planned, volumes} = prepared
  const space = await new RestoreSpaceCheck(pve, prepared, erasedVolumes(volumes)).check(node)
  if (space.isErr()) return err(space.error)

  // If the storage cannot be read this time, the earlier reading stands.
  const {risk} = space.value
  if (planned.mayFill || risk === undefined) return checkRivals(pve, node, planned)

  return fail('no-capacity', `nothing was restored: ${risk}`, {
    hint: `Free up space. ${RESTORE_ANYWAY}, add --overcommit`,
    details: {reason: 'storage-full', node},
  })
}

/**
 * Decides before a restore whether it fits, and whether it may be stopped
 * (docs/reference/restores.md, "Free space on thin storages").
 */
export class RestoreSpaceCheck extends Service {
  private size: Promise<DataSize | undefined> | undefined

  /** @param replaced the volumes that Proxmox VE deletes before it writes the data */
  constructor(
    pve: Pve,
    private readonly restore: Restore,
    private readonly replaced: readonly DeletedVolume[] = [],
  ) {
    super(pve)
  }

  /** Fails with `no-capacity` if the data does not fit on the node. A restore test also fails if that cannot be read. */
  async check(node: string): Promise<Result<RestoreSpace, Failure>> {
    const {plan, request} = this.restore
    const content = [...new Set(plan.storages.map((need) => need.content))]
    const states = await this.pve.repository(NodeStorageRepository).list(node, content).unwrapOr([])
    const volumes: WrittenVolume[] = []
    const warnings: string[] = []
    const risks: string[] = []
    for (const {bytes = 0, storage} of plan.storages) {
      const state = states.find((candidate) => candidate.storage === storage)
      if (state?.freeBytes === undefined) {
        const unread = `cannot read the free space of storage "${storage}" on node ${node}`
        if (request.isIsolatedLater === true) return fail('no-capacity', unread)

        warnings.push(`${unread}, so the data may not fit`)
        volumes.push({storage, bytes, reserveBytes: 0})
        continue
      }

      // Disks that are moved after the restore first go to the storage of the largest one.
      const takesAll = Object.keys(plan.moves).length > 0 && storage === plan.parameters['storage']
      const diskBytes = takesAll ? totalBytes(this.restore) : bytes
      const others = states.filter((other) => other !== state)
      const verdict = await this.judge({...state, freeBytes: state.freeBytes, node, diskBytes, others})
      if (verdict.isErr()) return err(verdict.error)

      const {reserveBytes = 0, risk, writtenBytes} = verdict.value
      volumes.push({storage, bytes: diskBytes, writtenBytes, reserveBytes, ...this.givingWay(state, node)})
      if (risk !== undefined) risks.push(risk)
    }

    warnings.push(...risks.map((risk) => `${risk}. ${POOL_RISK}`))
    return ok({mayFill: warnings.length > 0, risk: risks[0], volumes, warnings})
  }

  /** A new guest gives way to other restores while it runs, and a restore in place before it begins. */
  private givingWay(state: StorageState, node: string): Pick<WrittenVolume, 'rivalNodes' | 'yieldBytes'> {
    const {kind, resources} = this.restore
    if (hasPriority(this.restore) || isThick(state)) return {}

    const rivalNodes = state.shared ? this.onlineNodes : [node]
    return kind === 'in-place' ? {rivalNodes} : {rivalNodes, yieldBytes: stopReserve(resources.nodes, node)}
  }

  private get onlineNodes(): string[] {
    return this.restore.resources.nodes.filter(({status}) => status === 'online').map(({node}) => node)
  }

  private async judge(pool: Pool): Promise<Result<Verdict, Failure>> {
    const {kind, plan, request, type} = this.restore
    const {diskBytes, freeBytes, node} = pool
    const isTest = request.isIsolatedLater === true
    if (diskBytes > 0 && diskBytes <= freeBytes) {
      const keepsReserve = isTest && diskBytes + testReserve(pool) <= freeBytes
      return ok(keepsReserve ? {reserveBytes: testReserve(pool)} : {})
    }

    const isFull = pool.type === 'lvmthin' && pool.active && freeBytes === 0
    if (type === 'lxc' && isFull) return err(this.fullPoolRefusal(pool))

    if (kind !== 'in-place') {
      // The choice of the node refuses disks that cannot be allocated.
      const reserved = await this.pve
        .service(StorageCheck)
        .reservationShortage(pool, node, type === 'qemu' ? diskBytes : 0)
      if (isThick(pool) || reserved !== undefined) return ok({})
    } else if (isThick(pool)) {
      const full = insufficientSpace({...pool, freeBytes: freeBytes + this.maxFreedBytes(pool)}, node, diskBytes)
      return full === undefined || isPuttingBack(this.restore) ? ok({}) : err(full)
    }

    if (this.cannotFormat(pool)) {
      const state = `storage "${pool.storage}" has ${formatSize(freeBytes)} free on node ${node}`
      const needed = `about ${formatSize(formattingBytes(diskBytes))} before the old ones are deleted`
      return fail('no-capacity', `${state}, but formatting the new volumes takes ${needed}`, {
        hint: `Free up space. ${RESTORE_ANYWAY}, add --overcommit`,
        details: {reason: 'storage-full', needsOvercommit: true},
      })
    }

    const size = await (this.size ??= this.readSize())
    const bytesPerStorage = plan.storages.map(({bytes = 0}) => bytes)
    const volumeBytes = plan.storages.find(({storage}) => storage === pool.storage)?.volumeBytes
    const need = size && dataNeed(size, {type, storageType: pool.type, diskBytes, volumeBytes, bytesPerStorage})
    if (isTest) return this.judgeTest(pool, need)
    if (size && need && this.isRefused(pool, need)) return err(this.refusal(pool, need, size))
    if (kind === 'in-place' || isPuttingBack(this.restore)) return ok(this.judgeReplacement(pool, need))
    return ok(this.judgeNewGuest(pool, need))
  }

  /** Nothing overrides this: the task would fail, delete the container that it replaces, and leave its volumes. */
  private fullPoolRefusal(pool: Pool): Failure {
    const {backup, request, target, volumes} = this.restore
    const {freeBytes, node, storage} = pool
    const message = `storage "${storage}" on node ${node} is full, so no volume can be created for the container`
    const details: FailureDetails = {reason: 'pool-full', storage, node, freeBytes}

    const discardsState = target !== undefined && backup.safetyCopy === true && !request.safetyCopy
    const holdsAll = volumes.every(({fate, unsaved}) => fate === 'kept' || (fate === 'replaced' && !unsaved))
    const freesSpace = this.replacedOn(pool).length > 0
    if (!discardsState || !holdsAll || !freesSpace) {
      return failure('no-capacity', message, {hint: NO_SPACE_HINT, details})
    }

    const starts = request.start ?? target.status === 'running'
    return failure('no-capacity', message, {hint: recreateHint(target, backup.volume, starts), details})
  }

  /** A container that is restored in place gets its new file systems while its old volumes still exist. */
  private cannotFormat(pool: Pool): boolean {
    const {kind, request, type} = this.restore
    if (kind !== 'in-place' || type !== 'lxc' || pool.type !== 'lvmthin') return false
    if (request.overcommit === true || isPuttingBack(this.restore)) return false

    return pool.freeBytes < formattingBytes(pool.diskBytes)
  }

  private readSize(): Promise<DataSize | undefined> {
    const {backup} = this.restore
    return readDataSize(this.pve, backup, backup.shared ? this.onlineNodes : [backup.node])
  }

  private isRefused(pool: Pool, need: DataNeed): boolean {
    const {overcommit, recovery} = this.restore.request
    if (overcommit === true || isPuttingBack(this.restore)) return false

    // After a disaster, a guess must not keep a guest from coming back.
    const bytes = recovery === undefined ? need.bytes : need.minBytes
    return bytes > pool.freeBytes + this.maxFreedBytes(pool)
  }

  private judgeNewGuest(pool: Pool, need: DataNeed | undefined): Verdict {
    const {request, resources} = this.restore
    const reserveBytes = stopReserve(resources.nodes, pool.node)
    if (need === undefined) {
      const isStoppable = request.overcommit !== true && pool.freeBytes > reserveBytes
      return isStoppable ? {reserveBytes} : {risk: this.riskText(pool, need)}
    }

    const fits = need.bytes <= pool.freeBytes
    const risk = this.riskText(pool, need)
    if (need.isKnown) return fits ? {writtenBytes: need.bytes} : {risk}

    // A restore that is expected to reach the reserve would be stopped although it fits.
    const expectedBytes = fits ? need.bytes : need.archiveBytes
    if (expectedBytes + reserveBytes > pool.freeBytes) return {risk}
    return fits ? {reserveBytes} : {reserveBytes, risk}
  }

  /** A restore that replaces a guest is never stopped, because the old disks are gone by then. */
  private judgeReplacement(pool: Pool, need: DataNeed | undefined): Verdict {
    // Proxmox VE knows only the use of a running container's root volume.
    const hasRoot = this.replacedOn(pool).some(({key}) => key === 'rootfs')
    const usedBytes = hasRoot ? (this.restore.target?.diskUsedBytes ?? 0) : 0
    if (need === undefined || need.bytes > pool.freeBytes + usedBytes) return {risk: this.riskText(pool, need)}
    return need.isKnown ? {writtenBytes: need.bytes} : {}
  }

  private judgeTest(pool: Pool, need: DataNeed | undefined): Result<Verdict, Failure> {
    const cacheBytes = need?.isKnown === true ? 0 : stopReserve(this.restore.resources.nodes, pool.node)
    const reserveBytes = Math.max(testReserve(pool), cacheBytes)
    const neededBytes = (need?.bytes ?? maxData(this.restore, pool)) + reserveBytes
    if (neededBytes <= pool.freeBytes) return ok({reserveBytes})

    const needs = `the data and a reserve need ${amountText(neededBytes, need?.isKnown === true)}`
    return fail('no-capacity', `${this.freeText(pool)}, but ${needs}`, {details: {reason: 'storage-full'}})
  }

  private refusal(pool: Pool, need: DataNeed, size: DataSize): Failure {
    const {freeBytes, node, storage} = pool
    const other = pool.others.find((state) => hasSpace(this.restore, state, size))
    const shortage = `${this.freeText(pool)}, but the data needs ${amountText(need.bytes, need.isKnown)}`
    const message = other === undefined ? shortage : `${shortage}; storage "${other.storage}" has enough space`

    // A full pool cannot allocate a volume.
    const canOverride = freeBytes + this.maxFreedBytes(pool) > 0
    const advice = `Free up space, or choose another storage with --storage ${other?.storage ?? 'NAME'}`
    return failure('no-capacity', message, {
      hint: canOverride ? `${advice}. ${RESTORE_ANYWAY}, add --overcommit` : 'Free up space, or choose another storage',
      details: {
        reason: 'storage-full',
        storage,
        node,
        freeBytes,
        neededBytes: need.bytes,
        needsOvercommit: canOverride,
      },
    })
  }

  private riskText(pool: Pool, need: DataNeed | undefined): string {
    const data = need === undefined ? 'has an unknown size' : `needs ${amountText(need.bytes, need.isKnown)}`
    return `${this.freeText(pool)}, and may fill up: the data ${data}`
  }

  private freeText(pool: Pool): string {
    const freedBytes = this.maxFreedBytes(pool)
    const freed = freedBytes === 0 ? '' : ` plus at most ${formatSize(freedBytes)} from the old disks`
    return `storage "${pool.storage}" has ${formatSize(pool.freeBytes)} free on node ${pool.node}${freed}`
  }

  /** An upper limit, because LVM-thin and ZFS do not list how much space a volume takes. */
  private maxFreedBytes(pool: Pool): number {
    // A container volume without a size limit has the size 0.
    const sizes = this.replacedOn(pool).map(({sizeBytes}) => (sizeBytes === 0 ? Infinity : (sizeBytes ?? 0)))
    const diskBytes = sizes.reduce((sum, bytes) => sum + bytes, 0)
    return Math.min(pool.usedBytes ?? Infinity, diskBytes)
  }

  private replacedOn({storage}: Pool): DeletedVolume[] {
    return this.replaced.filter(({volume}) => parseStorageId(volume) === storage)
  }
}

/** True if a storage can take the whole guest. */
function hasSpace(restore: Restore, state: StorageState, size: DataSize): boolean {
  const {type} = restore
  const diskBytes = totalBytes(restore)
  const volumeBytes = restore.plan.storages.flatMap((storage) => storage.volumeBytes ?? [])
  const need = dataNeed(size, {type, storageType: state.type, diskBytes, volumeBytes, bytesPerStorage: [diskBytes]})
  const mayReserve = isThick(state) || (type === 'qemu' && state.type.startsWith('zfs'))
  return state.active && (mayReserve ? diskBytes : need.bytes) <= (state.freeBytes ?? 0)
}

/** The original cannot hold more data than its disks, or than its whole storage. */
function maxData({plan}: Restore, {diskBytes, storage, usedBytes = Infinity}: Pool): number {
  const isOnStorage = Object.values(plan.saved.values).some((value) => value.startsWith(`${storage}:`))
  return Math.min(diskBytes || Infinity, isOnStorage ? usedBytes : Infinity)
}

function testReserve(state: StorageState): number {
  return Math.max(TEST_RESERVE.minBytes, (state.totalBytes ?? 0) * TEST_RESERVE.share)
}

function totalBytes({plan}: Restore): number {
  return plan.storages.reduce((sum, {bytes = 0}) => sum + bytes, 0)
}
