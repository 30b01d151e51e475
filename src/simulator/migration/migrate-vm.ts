import {checkGuestPrivileges} from '../guest/access.js'
import {withConfigLock} from '../guest/config-lock.js'
import {checkLock, checkWritable, withOptions} from '../guest/guests.js'
import {isHaManaged, requestHaMigration} from '../guest/ha-request.js'
import type {Call} from '../kernel/call.js'
import {die, errorText, paramError, PveError} from '../kernel/pve-error.js'
import {volumeKey, type GuestConfig, type GuestRecord, type VolumeRecord} from '../kernel/state.js'
import type {World} from '../kernel/world.js'
import {isDriveKey} from '../qemu/config/options.js'
import {drivesOf, parseDrive, printDrive, withProperties} from '../qemu/disk/drives.js'
import {unlock} from '../qemu/power.js'
import {loadVm, updateVm} from '../qemu/vm.js'
import {writingTo} from '../storage/thin-writes.js'
import {splitVolid} from '../storage/volume-name.js'
import {freeVolume, hasContent, storageConfig, storageOnNode} from '../storage/volumes.js'
import {arrival, depart, isInsecure, stay, stayBehind} from './departure.js'
import {
  connectionTrouble,
  elapsed,
  info,
  type Migration,
  readStorageMap,
  relocated,
  targetOf,
  UNLOCK_SECONDS,
} from './migration.js'
import {completeMirrors, mirrorDisks, moveMemory} from './vm-live.js'
import {localResources, missingMappings} from './vm-precondition.js'
import {COPY_RATE, type LocalVolume, localVolumes, placeCopy, sendVolumes} from './vm-volumes.js'

/** Seconds from the end of the memory transfer until the configuration is moved. */
const HANDOVER_SECONDS = 0.5

interface VmMigration extends Migration {
  readonly withLocalDisks: boolean
  readonly force: boolean
  readonly insecure: boolean
}

/** Migrates a VM to another node (docs/proxmox/cluster.md, "Migrating a VM"). The task runs on the source node. */
export function migrateQemu(call: Call): string {
  const {world, node, vmid} = call
  const target = targetOf(call).node
  for (const name of ['force', 'migration_type', 'migration_network']) {
    if (call.text(name) !== undefined && call.text(name) !== '0' && !call.isRootPam) {
      paramError({[name]: 'Only root may use this option.'})
    }
  }

  const guest = loadVm(world, node, vmid)
  checkLock(guest)
  const online = call.flag('online') ?? false
  if (guest.run && !online) die("can't migrate running VM without --online")

  const mapStorage = storageMap(call, guest, target)
  if (isHaManaged(call, 'qemu', vmid)) return requestHaMigration(call, 'qemu', vmid, target)
  return call.startTask('qmigrate', vmid, (task) =>
    migrate({
      world,
      task,
      node,
      vmid,
      to: world.node(target),
      started: world.clock.nowMs(),
      mapStorage,
      withLocalDisks: call.flag('with-local-disks') ?? false,
      force: call.flag('force') ?? false,
      insecure: isInsecure(world, call.text('migration_type')),
    }),
  )
}

/** Parses `targetstorage`. Without it, the target needs all storages of the VM. */
function storageMap(call: Call, guest: GuestRecord, target: string): (storage: string) => string {
  const {world, vmid} = call
  const {map, targets, isIdentity} = readStorageMap(call.list('targetstorage'))
  if (!isIdentity) checkGuestPrivileges(call, vmid, undefined, ['VM.Config.Disk'])

  for (const storage of targets) {
    storageConfig(world, storage)
    call.check(`/storage/${storage}`, 'Datastore.AllocateSpace')
    if (!hasContent(storageOnNode(world, storage, target), 'images')) {
      paramError({targetstorage: `storage '${storage}' does not support vm images`})
    }
  }

  if (isIdentity) checkStorages(world, guest, target)
  return map
}

function checkStorages(world: World, {config}: GuestRecord, target: string): void {
  for (const [, drive] of drivesOf(config)) {
    const volid = splitVolid(drive.file)
    if (volid) storageOnNode(world, volid.storage, target)
  }
}

/** Runs the migration. Errors before the first change end with `migration aborted`, later ones with `migration problems`. */
async function migrate(migration: VmMigration): Promise<void> {
  const {world, task, node, vmid} = migration
  let isLocked = false
  const attempt = withConfigLock(world, {node, vmid}, {task}, async () => {
    isLocked = true
    const phase = {value: 1}
    try {
      await prepare(migration)
      await (loadVm(world, node, vmid).run ? moveOnline(migration, phase) : moveOffline(migration))
    } catch (error) {
      abort(migration, phase.value, error)
    }

    const lockError = unlock(world, migration.to.node, vmid, 'migrate')
    if (lockError !== undefined) {
      info(migration, `ERROR: failed to clear migrate lock: ${lockError}`)
      endWithProblems(migration)
    }

    info(migration, `migration finished successfully (duration ${elapsed(migration)})`)
  })
  await attempt.catch((error: unknown) => {
    if (isLocked) throw error

    refuse(migration, errorText(error))
  })
}

class PreparationError extends PveError {}

async function prepare(migration: VmMigration): Promise<void> {
  const {world, node, vmid, force} = migration
  const guest = loadVm(world, node, vmid)
  checkLock(guest)
  const resources = localResources(guest)
  if (resources.length > 0) {
    if (!force) throw new PreparationError(500, `can't migrate VM which uses local devices: ${resources.join(', ')}`)

    info(migration, 'migrating VM which uses local devices')
  }

  const missing = missingMappings(world, guest, migration.to.node)
  if (missing.length > 0) {
    const text = `can't migrate to '${migration.to.node}': missing mapped devices ${missing.join(', ')}`
    throw new PreparationError(500, text)
  }

  const trouble = await connectionTrouble(migration)
  if (trouble !== undefined) throw new PreparationError(500, trouble)
}

/** Refuses the migration before anything was changed. */
function refuse(migration: VmMigration, text: string): never {
  info(migration, `ERROR: migration aborted (duration ${elapsed(migration)}): ${text}`)
  return die('migration aborted')
}

function abort(migration: VmMigration, phase: number, error: unknown): never {
  const {world, node, vmid} = migration
  const text = errorText(error)
  if (error instanceof PreparationError) refuse(migration, text)

  info(migration, phase === 1 ? `ERROR: ${text}` : `ERROR: online migrate failure - ${text}`)
  info(migration, `aborting phase ${phase} - cleanup resources`)
  if (phase === 2) info(migration, 'migrate_cancel')

  stay(migration)
  const lockError = unlock(world, node, vmid, 'migrate')
  if (lockError !== undefined) info(migration, `ERROR: ${lockError}`)
  if (phase === 1) refuse(migration, text)
  return endWithProblems(migration)
}

function endWithProblems(migration: VmMigration): never {
  info(migration, `ERROR: migration finished with problems (duration ${elapsed(migration)})`)
  return die('migration problems')
}

async function moveOffline(migration: VmMigration): Promise<void> {
  const {world, task, node, vmid} = migration
  begin(migration)
  const local = localVolumes(migration, loadVm(world, node, vmid), false)
  const moved = await sendVolumes(migration, local)
  await task.sleep(0.4)
  checkConnection(migration)
  moveConfig(migration, moved, undefined)
  for (const {volume} of local) freeVolume(world, volumeKey(volume))

  await task.sleep(UNLOCK_SECONDS)
}

function begin(migration: VmMigration): void {
  const {world, task, node, vmid, to} = migration
  info(migration, `starting migration of VM ${vmid} to node '${to.node}' (${to.ip})`)
  const guest = loadVm(world, node, vmid)
  updateVm(world, guest, {config: withOptions(guest.config, {lock: 'migrate'})}, task.upid)
}

/** Migrates a running VM: starts QEMU on the target, transfers disks and memory, and finally moves the configuration. */
async function moveOnline(migration: VmMigration, phase: {value: number}): Promise<void> {
  const {world, task, node, vmid, to, insecure} = migration
  begin(migration)
  const guest = loadVm(world, node, vmid)
  const local = localVolumes(migration, guest, true)
  const attached = local.filter(({reference}) => reference === 'attached')
  const moved = await sendVolumes(
    migration,
    local.filter(({reference}) => reference !== 'attached'),
  )
  info(migration, `starting VM ${vmid} on remote node '${to.node}'`)
  const leaving = depart(migration, {insecure, disks: attached.length > 0})
  const [memoryPort, diskPort] = leaving.ports
  const mirrored: VolumeRecord[] = []
  phase.value = 2
  try {
    await startOnTarget(migration)
    for (const {volume} of attached) {
      const copy = placeCopy(migration, volume)
      mirrored.push(copy)
      moved.set(volume.volid, copy.volid)
      info(migration, `volume '${volume.volid}' is '${copy.volid}' on the target`)
    }

    const mirrorSeconds = mirrored.reduce((sum, {size}) => sum + size, 0) / COPY_RATE
    const writer = writingTo(world, task, mirrored, mirrorSeconds)
    info(migration, 'start remote tunnel')
    await task.sleep(1)
    info(migration, 'ssh tunnel ver 1')
    if (attached.length > 0) await mirrorDisks({...migration, task: writer}, guest, attached, diskPort)

    await moveMemory(migration, guest, memoryPort)
    stayBehind(migration, leaving)
    await task.sleep(HANDOVER_SECONDS)
    checkConnection(migration)
    if (attached.length > 0) completeMirrors(migration, guest, attached)
  } catch (error) {
    for (const copy of mirrored) freeVolume(world, volumeKey(copy))

    throw error
  }

  moveConfig(migration, moved, arrival(migration, world.clock.nowMs() - 3000), attached)
  if (attached.length > 0) info(migration, 'stopping NBD storage migration server on target.')

  await task.sleep(3)
  for (const {volume} of local) freeVolume(world, volumeKey(volume))
}

/** Checks that the connection to the target still exists. */
function checkConnection({world, node, to}: Migration): void {
  if (!world.reaches(node, to) || !world.isQuorate(to.node)) {
    die(`command '/usr/bin/ssh -e none -o 'HostKeyAlias=${to.node}' root@${to.ip}' failed: exit code 255`)
  }
}

async function startOnTarget(migration: VmMigration): Promise<void> {
  const {world, task, vmid, to} = migration
  await task.sleep(0.5)
  const upid = world.tasks.start({node: to.node, type: 'qmstart', id: vmid, user: 'root@pam'}, (start) =>
    start.sleep(1),
  )
  // if the target fails, its task has no result
  while (world.tasks.isRunning(upid)) await task.sleep(0.2)
  await task.sleep(1.2)
  checkConnection(migration)
}

/** Moves the configuration to the target, with the new names of the volumes. A running process belongs to the target from then on. */
function moveConfig(
  {world, task, node, vmid, to}: Migration,
  moved: ReadonlyMap<string, string>,
  run: GuestRecord['run'],
  mirrored: readonly LocalVolume[] = [],
): void {
  const guest = loadVm(world, node, vmid)
  checkWritable(world, 'qemu', node, vmid, task.upid)
  const withFormat = new Set(mirrored.map(({volume}) => volume.volid))
  const rename = (config: GuestConfig): GuestConfig =>
    Object.fromEntries(
      Object.entries(config).map(([key, value]) => {
        if (!isDriveKey(key) && !/^unused\d+$/.test(key) && key !== 'vmstate') return [key, value]

        const drive = parseDrive(value)
        const file = moved.get(drive.file)
        if (file === undefined) return [key, value]

        const format = /\.(qcow2|raw|vmdk)$/.exec(file)?.[1] ?? 'raw'
        return [key, printDrive(withProperties(drive, withFormat.has(drive.file) ? {format} : {}, file))]
      }),
    )
  world.store.of('guests').put(vmid, {
    ...relocated(guest, to, rename),
    ...(run && {run: {...run, config: rename(run.config)}}),
  })
  // A replication job to the new node changes its direction.
  const jobs = world.store.of('replication')
  for (const [id, job] of jobs.entries()) {
    if (Number(job['guest']) === vmid && job['target'] === to.node) {
      jobs.update(id, {source: to.node, target: guest.node})
    }
  }
}
