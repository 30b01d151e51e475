import {MIB} from '../../domain/units.js'
import {isAtLeast} from '../../schema/release.js'
import {withConfigLock} from '../guest/config-lock.js'
import {checkLock, withOptions} from '../guest/guests.js'
import {requestStart} from '../guest/ha-request.js'
import {
  addSnapshot,
  checkNewSnapshot,
  checkRollback,
  checkSnapshotName,
  discardSnapshot,
  prepareSnapshot,
  removeSnapshot,
  rolledBack,
  snapshotOf,
} from '../guest/snapshots.js'
import type {Call} from '../kernel/call.js'
import {die} from '../kernel/pve-error.js'
import {volumeKey, type GuestConfig, type GuestRecord, type VolumeRecord} from '../kernel/state.js'
import type {Task} from '../kernel/tasks.js'
import type {World} from '../kernel/world.js'
import {allocateVolume} from '../storage/allocate.js'
import {rewindStamps, saveStamps} from '../storage/stamps.js'
import {checkForeignSnapshot} from '../storage/stray-snapshots.js'
import {storageType, type Feature} from '../storage/types.js'
import {splitVolid} from '../storage/volume-name.js'
import {createdLogLines} from '../storage/volume-path.js'
import {findVolume, freeVolume, storageConfig, volumeSupports} from '../storage/volumes.js'
import {systemAt} from '../system/disk.js'
import {isShared} from '../views/node-figures.js'
import {qemuVersion} from './config/identity.js'
import {renderBytes} from './copy.js'
import {type Drive, drivesOf, isCdrom, isCloudInit} from './disk/drives.js'
import {endRunWithCleanup, startVm, unlock} from './power.js'
import {loadVm, setVmOptions, updateVm} from './vm.js'

/** Space for the state of devices, in addition to twice the memory. */
const STATE_EXTRA = 500 * MIB
const SNAPSHOT_SECONDS = 0.2
const STATE_BYTES_PER_SECOND = 500 * MIB

/** The drives that a snapshot includes: all volumes except ISO images. */
function snapshotDrives(config: GuestConfig): readonly (readonly [string, Drive])[] {
  return drivesOf(config).filter(([, drive]) => splitVolid(drive.file) && (!isCdrom(drive) || isCloudInit(drive)))
}

/** True if all disks of a VM, or of one of its snapshots, support a feature. A clone gets a new cloud-init drive, so that does not matter. */
export function hasFeature(world: World, guest: GuestRecord, feature: Feature, snapname?: string): boolean {
  const config = snapname === undefined ? guest.config : snapshotOf(guest, snapname).config
  return snapshotDrives(config).every(([, drive]) => {
    if (feature !== 'snapshot' && isCloudInit(drive)) return true

    const volume = findVolume(world, drive.file, guest.node)
    if (!volume) return false
    return volumeSupports(world, volume, feature, snapname)
  })
}

/** `POST …/snapshot`. Most errors are reported in the task. */
export function createSnapshot(call: Call): string {
  const {world, node, vmid} = call
  const name = call.required('snapname')
  checkSnapshotName(loadVm(world, node, vmid), name)
  const description = call.text('description')
  const withState = call.flag('vmstate') ?? false
  return call.startTask('qmsnapshot', vmid, async (task) => {
    let state: VolumeRecord | undefined
    await withConfigLock(world, {node, vmid}, {task}, () => {
      const guest = loadVm(world, node, vmid)
      checkNewSnapshot(guest, name, () => hasFeature(world, guest, 'snapshot'))
      if (withState && guest.run) state = allocateState(world, guest, name, task)

      const facts = {snaptime: world.clock.now(), ...(description && {description})}
      updateVm(world, guest, prepareSnapshot(guest, name, facts), task.upid)
    })
    try {
      const guest = loadVm(world, node, vmid)
      if (state) await saveState(state, guest, task)

      for (const [key, drive] of snapshotDrives(guest.config)) {
        task.log(`snapshotting 'drive-${key}' (${drive.file})`)
        await task.sleep(SNAPSHOT_SECONDS)
        logDevice(world, task, drive.file, name)
      }

      const now = loadVm(world, node, vmid)
      const facts = {
        snaptime: world.clock.now(),
        ...(description !== undefined && description !== '' && {description}),
        ...(state && {vmstate: true}),
      }
      const machine = `pc-i440fx-${qemuVersion(world).split('.').slice(0, 2).join('.')}+pve0`
      const extra: GuestConfig = state ? {vmstate: state.volid, runningmachine: machine} : {}
      updateVm(world, now, addSnapshot(now, name, facts, extra), task.upid)
      saveStamps(world, now, name)
    } catch (error) {
      if (state) freeVolume(world, volumeKey(state))

      if (unlock(world, node, vmid, 'snapshot') === undefined) discardSnapshot(world, vmid, name)

      throw error
    }
  })
}

function logDevice(world: World, task: Task, file: string, name: string): void {
  const {storage, volname} = splitVolid(file)!
  if (storageConfig(world, storage).type !== 'lvmthin') return

  task.log(`  Logical volume "snap_${volname}_${name}" created.`)
}

/** The storage for a VM's memory: the configured one, or one of its disks' storages, preferably shared and with files. */
function stateStorage(world: World, config: GuestConfig): string {
  const configured = config['vmstatestorage']
  if (configured !== undefined) return String(configured)

  let shared: string | undefined
  let local: string | undefined
  for (const [, drive] of snapshotDrives(config)) {
    const id = splitVolid(drive.file)!.storage
    const storage = storageConfig(world, id)
    const isFile = storageType(storage.type).layout === 'file'
    if (isShared(storage)) shared = shared === undefined || isFile ? id : shared
    else local = local === undefined || isFile ? id : local
  }

  return shared ?? local ?? 'local'
}

/** Creates the volume for a VM's memory. */
export function allocateState(
  world: World,
  guest: GuestRecord,
  name: string,
  task: Task,
  storage?: string,
): VolumeRecord {
  const {config, node, vmid} = guest
  const memory = Number.parseInt(String(config['memory'] ?? '512').replace('current=', ''), 10)
  const volume = allocateVolume(world, {
    storage: storage ?? stateStorage(world, config),
    node,
    vmid,
    sizeBytes: memory * 2 * MIB + STATE_EXTRA,
    format: 'raw',
    content: 'images',
    suffix: `state-${name}`,
    dataBytes: Math.floor(memory * MIB * 0.4),
  })
  for (const line of createdLogLines(world, volume)) task.log(line)
  return volume
}

/** Saves the memory of a running VM, and logs the progress every second. */
export async function saveState(volume: VolumeRecord, {config}: GuestRecord, task: Task): Promise<void> {
  const memory = Number.parseInt(String(config['memory'] ?? '512').replace('current=', ''), 10)
  const bytes = Math.floor(memory * MIB * 0.4)
  const seconds = Math.max(1, Math.ceil(bytes / STATE_BYTES_PER_SECOND))
  task.log(`saving VM state and RAM using storage '${volume.storage}'`)
  for (let passed = 0; passed < seconds; passed++) {
    task.log(`${renderBytes((bytes * passed) / seconds, 2)} in ${passed}s`)
    await task.sleep(1)
  }

  task.log(`completed saving the VM state in ${seconds}s, saved ${renderBytes(bytes, 2)}`)
}

/** `DELETE …/snapshot/{snapname}` */
export function deleteSnapshot(call: Call): string {
  const {world, node, vmid} = call
  const name = call.required('snapname')
  const force = call.flag('force') ?? false
  loadVm(world, node, vmid)
  return call.startTask('qmdelsnapshot', vmid, async (task) => {
    await withConfigLock(world, {node, vmid}, {task}, () => {
      const guest = loadVm(world, node, vmid)
      snapshotOf(guest, name)
      checkLock(guest)
      updateVm(world, guest, {config: withOptions(guest.config, {lock: 'snapshot-delete'})})
    })
    try {
      const guest = loadVm(world, node, vmid)
      const {config} = snapshotOf(guest, name)
      freeState(world, guest, config)
      for (const [, drive] of snapshotDrives(config)) {
        await task.sleep(SNAPSHOT_SECONDS)
        if (!findVolume(world, drive.file, node) && !force) die(`volume '${drive.file}' does not exist`)
      }

      const now = loadVm(world, node, vmid)
      updateVm(world, now, removeSnapshot(now, name))
    } catch (error) {
      unlock(world, node, vmid, 'snapshot-delete')
      throw error
    }
  })
}

function freeState(world: World, {node, vmid}: GuestRecord, config: GuestConfig): void {
  const file = config['vmstate']
  const volume = file === undefined ? undefined : findVolume(world, String(file), node)
  if (volume?.vmid === vmid) freeVolume(world, volumeKey(volume))
}

function changesPower({node, vmid, world}: Call, name: string, start: boolean): boolean {
  const {run, snapshots} = loadVm(world, node, vmid)
  const runsAfterwards = start || snapshots?.[name]?.config['vmstate'] !== undefined
  return runsAfterwards !== (run !== undefined)
}

/** `POST …/snapshot/{snapname}/rollback`. A running VM is stopped first. If the snapshot includes the memory, the VM runs afterwards. */
export function rollbackSnapshot(call: Call): string {
  const {world, node, vmid} = call
  const name = call.required('snapname')
  const start = call.flag('start') ?? false
  const needsPower = isAtLeast(world.release, '9.3') ? changesPower(call, name, start) : start
  if (needsPower) call.check(`/vms/${vmid}`, 'VM.PowerMgmt')

  return call.startTask('qmrollback', vmid, async (task) => {
    await withConfigLock(world, {node, vmid}, {task}, () => {
      const guest = loadVm(world, node, vmid)
      const {config} = checkRollback(guest, name)
      checkNewest(world, guest, name, config)
      endRunWithCleanup(world, node, vmid)
      setVmOptions(world, node, vmid, {lock: 'rollback'})
    })
    try {
      const {config} = snapshotOf(loadVm(world, node, vmid), name)
      for (const [key, drive] of snapshotDrives(config)) {
        if (storageConfig(world, splitVolid(drive.file)!.storage).type === 'lvmthin') {
          task.log(`  Logical volume "${splitVolid(drive.file)!.volname}" successfully removed.`)
          task.log(`  Logical volume "${splitVolid(drive.file)!.volname}" created.`)
        }

        if (key !== '') await task.sleep(SNAPSHOT_SECONDS)
      }

      const guest = loadVm(world, node, vmid)
      const next = withOptions(rolledBack(guest, name), {lock: null, vmstate: null, runningmachine: null})
      updateVm(world, guest, {config: next, pending: undefined, forcedDeletions: undefined, ...systemAt(guest, name)})
      rewindStamps(world, {node, config: next}, name)
    } catch (error) {
      unlock(world, node, vmid, 'rollback')
      throw error
    }

    const hasState = snapshotOf(loadVm(world, node, vmid), name).vmstate === true
    if (hasState) await startVm(world, node, vmid, task, {fromMemory: true})
    else if (start) requestStart(call, 'qemu', (child) => startVm(world, node, vmid, child))
  })
}

/** Refuses a rollback on ZFS and volume chains, unless it is to the newest snapshot of the volume. */
function checkNewest(world: World, guest: GuestRecord, name: string, config: GuestConfig): void {
  const {snaptime} = snapshotOf(guest, name)
  for (const [, drive] of snapshotDrives(config)) {
    const {config: options, type} = storageConfig(world, splitVolid(drive.file)!.storage)
    const isChain = Number(options['snapshot-as-volume-chain'] ?? 0) === 1 && drive.file.endsWith('.qcow2')
    if (type !== 'zfspool' && type !== 'zfs' && !isChain) continue

    checkForeignSnapshot(world, guest.vmid, drive.file, name)
    const newer = Object.entries(guest.snapshots ?? {})
      .filter(([other, snapshot]) => other !== name && isAfter(guest, other, name, snapshot.snaptime >= snaptime))
      .filter(([, snapshot]) => Object.values(snapshot.config).some((value) => String(value).startsWith(drive.file)))
    if (newer.length > 0) die(`can't rollback, '${name}' is not most recent snapshot on '${drive.file}'`)
  }
}

/** True if a snapshot is newer than another one, by its time or by descent. */
function isAfter(guest: GuestRecord, name: string, other: string, isLater: boolean): boolean {
  for (let at = guest.snapshots?.[other]?.parent; at !== undefined; at = guest.snapshots?.[at]?.parent) {
    if (at === name) return false
  }

  return isLater
}
