import {GIB, MIB} from '../../domain/units.js'
import {withConfigLock} from '../guest/config-lock.js'
import {checkLock, checkWritable, guestLabel, setOptions} from '../guest/guests.js'
import {asWritten} from '../guest/identity.js'
import {die, PveError} from '../kernel/pve-error.js'
import {volumeKey, type GuestRecord, type VolumeRecord} from '../kernel/state.js'
import type {World} from '../kernel/world.js'
import {hasRoom} from '../storage/files.js'
import {checkLeftoverSnapshot} from '../storage/stray-snapshots.js'
import {findVolume, volumeSupports} from '../storage/volumes.js'
import {archiveName, isServer, measure, newArchive, type ArchiveTarget} from './archive.js'
import {withLostChunk} from './damage.js'
import {guestVolumes, type GuestVolume} from './guest-volumes.js'
import {type JobOptions, keepRules, notesOf, recordText} from './job-options.js'
import {duration, logTime} from './local-time.js'
import {backupOwner, checkLimits, pruneStorage, removeMarked} from './retention.js'
import {restoreRun, saveDisks, saveFiles, totalsLine, type Backup, type Disk} from './save-disks.js'
import {checkRootSquash, failForSpace} from './write-failures.js'

interface Dump extends Backup, ArchiveTarget {
  /** The user who started the job. */
  readonly user: string
}

type Mode = 'snapshot' | 'stop' | 'suspend'

/** Backs up one guest: locks it, writes the archive and cleans up. If this fails, the guest is unchanged and the error tells why. */
export async function dumpGuest(dump: Dump): Promise<void> {
  const {world, node, task, options, vmid} = dump
  // Only a VM can hold this lock. It may have changed after the wait, so it is read afterwards.
  await withConfigLock(world, {type: 'qemu', node, vmid}, {task}, () => undefined)
  const guest = world.store.of('guests').get(vmid)
  if (!guest || guest.node !== node) return die(`unable to find VM '${vmid}'`)

  checkRoom(dump, guest)
  const {timezone} = world.node(node)
  const started = world.clock.now()
  const label = guestLabel(guest.type)
  const isRunning = guest.run !== undefined
  const volumes = guestVolumes(guest)
  const included = volumes.filter(({included}) => included)
  const prepare = (): void => {
    task.log(`INFO: ${label} Name: ${String(guest.config['name'] ?? guest.config['hostname'] ?? `${label} ${vmid}`)}`)
    for (const line of volumes.flatMap((volume) => volumeLine(guest, volume))) task.log(line)
  }

  const mode = isRunning ? chooseMode(world, guest, included, (options['mode'] ?? 'snapshot') as Mode) : 'stop'
  task.log(`INFO: Starting Backup of VM ${vmid} (${guest.type})`)
  task.log(`INFO: Backup started at ${logTime(started, timezone)}`)
  task.log(`INFO: status = ${isRunning ? 'running' : 'stopped'}`)
  checkLock(guest)
  checkWritable(world, guest.type, node, vmid, task.upid)
  if (isRunning) prepare()
  if (isRunning && mode !== (options['mode'] ?? 'snapshot')) {
    task.log('INFO: mode failure - some volumes do not support snapshots')
    task.log(`INFO: trying '${mode}' mode instead`)
  }

  task.log(`INFO: backup mode: ${mode}`)
  if (Number(options['bwlimit'] ?? 0) > 0) task.log(`INFO: bandwidth limit: ${Number(options['bwlimit'])} KiB/s`)

  task.log(`INFO: ionice priority: ${Number(options['ionice'] ?? 7)}`)
  if (!isRunning) prepare()

  const disks = included.map((volume) => measure(world, node, volume))
  setOptions(world, vmid, {lock: 'backup'})
  // Writing the lock has given an older guest its uid.
  const saved = {...guest, config: asWritten(world, vmid, guest.config)}
  let archive: VolumeRecord | undefined
  try {
    if (isRunning && mode === 'stop') await stopForBackup(dump, guest)

    archive = await writeArchive(dump, saved, disks, mode, isRunning)
    if (isRunning && mode === 'stop' && guest.type === 'lxc') task.log('INFO: restarting vm')

    finishArchive(dump, saved, archive)
    if (guest.type === 'lxc' && isRunning && mode === 'snapshot') task.log("INFO: cleanup temporary 'vzdump' snapshot")
  } catch (error) {
    if (archive) world.store.of('volumes').delete(volumeKey(archive))
    if (!task.signal.aborted) throw error

    task.log('ERROR: interrupted by signal')
    task.log('INFO: aborting backup job')
    throw new PveError(500, 'interrupted by signal')
  } finally {
    const after = world.store.of('guests').get(vmid)
    if (after?.config['lock'] === 'backup') setOptions(world, vmid, {lock: undefined})

    restoreRun(world, guest)
  }

  task.log(`INFO: Finished Backup of VM ${vmid} (${duration(world.clock.now() - started)})`)
  task.log(`INFO: Backup finished at ${logTime(world.clock.now(), timezone)}`)
}

function checkRoom({world, node, user, options, destination: {storage}}: Dump, {type, vmid}: GuestRecord): void {
  if (!storage) return

  checkLimits(
    world,
    storage,
    keepRules(options, storage),
    {node, vmid, type},
    {
      prunes: prunes(options),
      isProtected: Number(options['protected'] ?? 0) === 1,
      isUnlimited: world.access.has(user, `/storage/${storage.storage}`, 'Datastore.Allocate'),
    },
  )
}

const prunes = (options: JobOptions): boolean => Number(options['remove'] ?? 1) === 1

/** The backup mode to use. A running container needs volumes with snapshots for mode `snapshot`; a VM does not. */
function chooseMode(world: World, guest: GuestRecord, volumes: readonly GuestVolume[], wanted: Mode): Mode {
  if (wanted !== 'snapshot' || guest.type === 'qemu') return wanted

  const canSnapshot = volumes.every(({volid}) => {
    const volume = findVolume(world, volid, guest.node)
    return volume !== undefined && volumeSupports(world, volume, 'snapshot')
  })
  return canSnapshot ? 'snapshot' : 'suspend'
}

/** The log line that tells whether a volume is in the backup. */
export function volumeLine(
  guest: GuestRecord,
  {key, volid, size, mountpoint, included, reason}: GuestVolume,
): readonly string[] {
  if (guest.type === 'qemu') {
    if (included) return [`INFO: include disk '${key}' '${volid}' ${size}`]
    return reason === 'backup=no' ? [`INFO: exclude disk '${key}' '${volid}' (${reason})`] : []
  }

  const path = `${key} ('${mountpoint ?? '/'}')`
  if (included) return [`INFO: including mount point ${path} in backup`]

  const kind = mountpoint?.startsWith('/') && reason === 'not a volume' ? 'bind' : 'volume'
  return [`INFO: excluding ${kind} mount point ${path} from backup (${reason})`]
}

/** Shuts a guest down before a backup in stop mode. */
async function stopForBackup({world, task, options, vmid}: Dump, guest: GuestRecord): Promise<void> {
  task.log('INFO: stopping virtual guest')
  const seconds = guest.behaviour?.shutdownSeconds
  const limit = Number(options['stopwait'] ?? 10) * 60
  if (seconds === undefined || seconds > limit) {
    await task.patience(limit)
    die(`command 'qm shutdown ${vmid} --skiplock --keepActive --timeout ${limit}' failed: exit code 255`)
  }

  await task.sleep(seconds)
  world.store.of('guests').update(vmid, {run: undefined})
}

async function writeArchive(
  dump: Dump,
  guest: GuestRecord,
  disks: readonly Disk[],
  mode: Mode,
  isRunning: boolean,
): Promise<VolumeRecord> {
  const {world, node, task, destination} = dump
  const {storage} = destination
  const ctime = freeTime(dump, guest)
  const {path} = archiveName(dump, guest, ctime)
  if (guest.type === 'lxc' && isRunning && mode === 'snapshot') {
    task.log("INFO: create storage snapshot 'vzdump'")
    for (const {volid, included} of guestVolumes(guest)) {
      if (included) checkLeftoverSnapshot(world, guest.vmid, volid, task)
    }
  }

  if (guest.type === 'lxc' && isRunning && mode === 'suspend') {
    task.log('INFO: suspending guest')
  }

  task.log(`INFO: creating ${isServer(destination) ? 'Proxmox Backup Server' : 'vzdump'} archive '${path}'`)
  if (storage) checkRootSquash(world, task, guest, storage.storage, path)

  const data = disks.reduce((sum, disk) => sum + disk.data, 0)
  if (guest.type === 'qemu') await saveDisks(dump, disks, guest)
  else await saveFiles(dump, data)

  const created = newArchive(dump, guest, disks, ctime)
  const volume = isServer(destination) ? withLostChunk(world, created) : created
  if (storage && !hasRoom(world, storage, node, volume.used)) failForSpace(task, guest, path)
  if (guest.type === 'lxc') task.log(totalsLine(dump, data))
  if (guest.type === 'lxc' && isRunning && mode === 'suspend') task.log('INFO: resuming guest')
  // an archive outside of all storages is not a volume
  if (storage) world.store.of('volumes').put(volumeKey(volume), volume)
  return volume
}

/** The time of the archive. Two backups of a guest cannot have the same second, because their names would be equal. */
function freeTime({world, node, destination, vmid}: Dump, guest: GuestRecord): number {
  const now = world.clock.now()
  const last = [...world.store.of('volumes').values()]
    .filter(
      (volume) =>
        volume.content === 'backup' && volume.vmid === vmid && volume.storage === destination.storage?.storage,
    )
    .filter((volume) => (volume.node ?? node) === node && backupOwner(volume.volid)?.type === guest.type)
    .map(({ctime}) => ctime)
  return Math.max(now, ...last.map((ctime) => ctime + 1))
}

/** Adds notes and protection, and applies the retention policy. */
function finishArchive(
  {world, node, task, options, destination}: Dump,
  guest: GuestRecord,
  archive: VolumeRecord,
): void {
  const {storage} = destination
  task.log(`INFO: archive file size: ${fileSize(archive.size)}`)
  if (!storage) return

  const template = options['notes-template']
  if (template !== undefined) {
    task.log('INFO: adding notes to backup')
    world.store.of('volumes').update(volumeKey(archive), {notes: notesOf(String(template), world, guest)})
  }

  if (Number(options['protected'] ?? 0) === 1) {
    task.log('INFO: marking backup as protected')
    world.store.of('volumes').update(volumeKey(archive), {protected: true})
  }

  const keep = keepRules(options, storage)
  if (!prunes(options) || !keep || keep.all) return

  task.log(
    `INFO: prune older backups with retention: ${recordText(Object.fromEntries(Object.entries(keep).map(([rule, count]) => [`keep-${rule}`, Number(count)])))}`,
  )
  const entries = pruneStorage(world, storage, keep, {node, vmid: guest.vmid, type: guest.type})
  const removed = removeMarked(world, entries, node, (line) => task.log(`INFO: ${line}`))
  task.log(`INFO: pruned ${removed} backup(s)${removed > 0 ? ' not covered by keep-retention policy' : ''}`)
}

function fileSize(size: number): string {
  if (size < MIB) return `${Math.floor(size / 1024)}KB`
  return size < GIB ? `${Math.floor(size / MIB)}MB` : `${(size / GIB).toFixed(2)}GB`
}
