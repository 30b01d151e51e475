/** What a series checks beyond `snapshot create`, because nobody watches it. */

import {ok, safeTry, type ResultAsync} from 'neverthrow'
import {compact} from '../../../../domain/compact.js'
import {isMetadataAlmostFull} from '../../../../domain/doctor/hardware-rules.js'
import {ALMOST_FULL} from '../../../../domain/doctor/storage-rules.js'
import {fail, type Failure} from '../../../../domain/failure.js'
import type {Guest} from '../../../../domain/guest.js'
import {disksInSnapshot} from '../../../../domain/snapshot/limits.js'
import {nextScheduled} from '../../../../domain/time/schedule.js'
import {JobRepository} from '../../../../repositories/cluster/jobs.js'
import {GuestRepository} from '../../../../repositories/guest/guests.js'
import {PhysicalDiskRepository} from '../../../../repositories/node/disks.js'
import {NodeRepository} from '../../../../repositories/node/nodes.js'
import {TaskRepository} from '../../../../repositories/node/tasks.js'
import type {Pve} from '../../../../repositories/pve.js'
import {NodeStorageRepository} from '../../../../repositories/storage/node-storages.js'
import {StorageRepository} from '../../../../repositories/storage/storages.js'

/** Covers the time that a snapshot locks its guest, and the time that Proxmox VE needs to start a job that is due. */
const JOB_MARGIN_SECONDS = 60

/** Fails with `no-capacity` if a disk of the guest is on a nearly full storage. A full thin pool stops all of its guests. */
export function checkPoolSpace(pve: Pve, guest: Guest): ResultAsync<void, Failure> {
  const {node, type} = guest
  const full = (storage: string, state: string) =>
    fail('no-capacity', `storage ${storage} on ${node} ${state}`, {details: {reason: 'storage-full', storage, node}})
  return safeTry(async function* () {
    const config = yield* pve.repository(GuestRepository).config(guest)
    const names = compact(disksInSnapshot(type, config).map(({storage}) => storage))
    const listed = yield* pve
      .repository(NodeStorageRepository)
      .list(node, [type === 'qemu' ? 'images' : 'rootdir'], names)
    const used = listed.filter(({storage}) => names.includes(storage))
    for (const {freeBytes, storage, totalBytes = 0} of used) {
      const share = freeBytes === undefined || totalBytes === 0 ? 0 : (totalBytes - freeBytes) / totalBytes
      if (share >= ALMOST_FULL) return full(storage, `is ${Math.floor(share * 100)}% full`)
    }

    if (!used.some((state) => state.type === 'lvmthin')) return ok()

    // Reading the metadata takes Sys.Audit, which a login for snapshots need not have.
    const pools = await pve.repository(PhysicalDiskRepository).pools(node).unwrapOr([])
    const tight = pools.filter((pool) => isMetadataAlmostFull(pool)).map(({name}) => name)
    const definitions = tight.length === 0 ? [] : yield* pve.repository(StorageRepository).list()
    const affected = definitions.find(
      ({options, storage}) =>
        names.includes(storage) && tight.includes(`${String(options['vgname'])}/${String(options['thinpool'])}`),
    )
    return affected === undefined ? ok() : full(affected.storage, 'has almost no space left for metadata')
  })
}

/**
 * Fails with `locked` while a Proxmox backup may reach the guest at any moment. vzdump does not wait for the lock of a
 * snapshot, so that backup would fail.
 * @param fallbackZone used if the node's time zone is unknown
 */
export function checkNoBackupAhead(pve: Pve, {node, vmid}: Guest, fallbackZone: string): ResultAsync<void, Failure> {
  const postpone = (why: string) => fail('locked', why, {details: {reason: 'backup-job'}})
  return safeTry(async function* () {
    const tasks = yield* pve.repository(TaskRepository).list(node, {source: 'active'})
    // The task of a job with several guests has no VMID.
    const isRunning = tasks.some(
      (task) => task.type === 'vzdump' && task.state === 'running' && (task.vmid ?? vmid) === vmid,
    )
    if (isRunning) return postpone(`a backup is running on ${node}`)

    const jobs = await pve.repository(JobRepository).list().unwrapOr([])
    const schedules = compact(
      jobs.filter((job) => job.enabled && (job.node ?? node) === node).map((job) => job.schedule),
    )
    if (schedules.length === 0) return ok()

    const zone = (await pve.repository(NodeRepository).timeZone(node).unwrapOr(undefined)) ?? fallbackZone
    const now = pve.serverClock.now() / 1000
    const isDue = (schedule: string): boolean =>
      (nextScheduled(schedule, now - JOB_MARGIN_SECONDS, zone) ?? Infinity) <= now + JOB_MARGIN_SECONDS
    return schedules.some(isDue) ? postpone(`a backup job is due on ${node}`) : ok()
  })
}
