import {isAtLeast} from '../../schema/release.js'
import {checkBridgeAccess, checkPoolExists} from '../guest/access.js'
import {withConfigLock} from '../guest/config-lock.js'
import {checkVmidUnused, withOptions} from '../guest/guests.js'
import {withNewIdentity} from '../guest/identity.js'
import {moveToPool} from '../guest/references.js'
import {checkTags, uniqueTags} from '../guest/tags.js'
import type {Call} from '../kernel/call.js'
import {die, errorText, permissionError, PveError} from '../kernel/pve-error.js'
import {volumeKey, type GuestConfig} from '../kernel/state.js'
import type {Task} from '../kernel/tasks.js'
import type {World} from '../kernel/world.js'
import {freeVolume} from '../storage/volumes.js'
import {
  checkDeviceAccess,
  checkDriveAccess,
  checkDriveOptions,
  checkOptionAccess,
  checkStartAccess,
  mayAllocate,
} from './access.js'
import {areSshKeys, newMeta, newUuid} from './config/identity.js'
import {completeNet} from './config/network.js'
import {isDriveKey, optionParams} from './config/options.js'
import {createDisks, type CreatedDisks} from './disk/disks.js'
import {drivesOf, isCdrom} from './disk/drives.js'
import {startVm} from './power.js'
import {createVm, loadVm, updateVm} from './vm.js'

/** Seconds that creating a VM takes without its disks. */
const CREATE_SECONDS = 0.5
/** How long to wait for another request that creates the same VMID on the node. */
const RESERVE_SECONDS = 5

/**
 * Creates a VM (docs/proxmox/guests.md, "Creating a VM"). Errors of the request are reported immediately. Disks are created in
 * the task, which removes everything if it fails.
 */
export async function createQemu(call: Call): Promise<string> {
  const {world, node, vmid} = call
  const pool = call.text('pool')
  const defaultStorage = call.text('storage')
  const options = optionParams(world, call.params)
  checkSshKeys(options['sshkeys'])
  world.checkQuorum(node)
  checkCreateRights(call, pool, defaultStorage)
  checkOptions(call, options, pool, defaultStorage)
  for (const [key, value] of Object.entries(options)) {
    if (/^net\d+$/.test(key)) options[key] = completeNet(world, String(value))
  }

  const failed = `unable to create VM ${vmid} -`
  try {
    await withConfigLock(world, {node, vmid}, {timeout: RESERVE_SECONDS}, async () => {
      checkVmidUnused(world, vmid)
      // another node can create the same VMID between the check and writing the file
      await new Promise((resolve) => {
        setImmediate(resolve)
      })
      createVm(world, node, vmid, {lock: 'create'})
    })
  } catch (error) {
    throw new PveError(500, `${failed} ${errorText(error)}`)
  }

  return call.startTask('qmcreate', vmid, async (task) => {
    try {
      // The VM is not in its pool yet, so the privileges from there do not count.
      if (isAtLeast(world.release, '9.2')) checkTags(call, vmid, '', String(options['tags'] ?? ''))

      await withConfigLock(world, {node, vmid}, {timeout: 1, task}, () =>
        build(task, {world, node, vmid, options, pool, defaultStorage}),
      )
    } catch (error) {
      if (world.store.of('guests').get(vmid)?.config['lock'] === 'create') world.store.of('guests').delete(vmid)

      throw new PveError(500, `${failed} ${errorText(error)}`)
    }

    if (call.flag('ha-managed')) manageByHa(call, task)
    if (call.flag('live-restore')) {
      // The real server starts the VM before it copies the disks. Without a disk to import, it does not start the VM at all.
      if (drivesOf(options).some(([, drive]) => drive.properties.has('import-from'))) {
        await startVm(world, node, vmid, task)
        task.log('restore-drive jobs finished successfully, removing all tracking block devices')
      }
    } else if (call.flag('start') && !call.flag('ha-managed')) {
      autostart(call, task)
    }
  })
}

/** Adds the VM to HA, which starts it if requested. */
function manageByHa(call: Call, task: Task): void {
  task.log('Add as HA resource')
  const state = call.flag('start') ? 'started' : 'stopped'
  call.world.store.of('haResources').put(`vm:${call.vmid}`, {type: 'vm', state})
}

/** Starts a new VM with a separate task. If that fails, or does not even start, the current task still succeeds. */
export function autostart(call: Call, task: Task): void {
  task.log('Execute autostart')
  try {
    call.startTask('qmstart', call.vmid, (start) => startVm(call.world, call.node, call.vmid, start))
  } catch (error) {
    task.log(errorText(error))
  }
}

interface Build {
  readonly world: World
  readonly node: string
  readonly vmid: number
  readonly options: Readonly<Record<string, number | string>>
  readonly pool: string | undefined
  readonly defaultStorage: string | undefined
}

async function build(task: Task, {world, node, vmid, options, pool, defaultStorage}: Build): Promise<void> {
  const meta = newMeta(world)
  let made: CreatedDisks | undefined
  try {
    made = await createDisks(world, {node, vmid, options, config: options, defaultStorage}, task)
    await task.sleep(CREATE_SECONDS)
    const config = withNewIdentity(world, withOptions({...options, ...made.options}, {meta}))
    const complete = withDefaults(world, config)
    const guest = loadVm(world, node, vmid)
    updateVm(world, guest, {config: complete})
  } catch (error) {
    for (const volume of made?.volumes ?? []) freeVolume(world, volumeKey(volume))

    throw error
  }

  if (pool !== undefined) moveToPool(world, pool, vmid)
}

/** Adds options that Proxmox VE generates: boot order, UUID and VM generation ID. */
function withDefaults(world: World, config: GuestConfig): GuestConfig {
  const isArm = config['arch'] === 'aarch64'
  return withOptions(config, {
    boot: config['boot'] ?? defaultBootOrder(config),
    smbios1: config['smbios1'] ?? `uuid=${newUuid()}`,
    ...(!isArm && (config['vmgenid'] === undefined || config['vmgenid'] === '1') && {vmgenid: newUuid()}),
    ...(config['tags'] !== undefined && {tags: uniqueTags(world, String(config['tags']))}),
  })
}

/** The default boot order: the first disk, the first CD-ROM drive and the first NIC. Without any of them, its value is a single blank. */
function defaultBootOrder(config: GuestConfig): string {
  const bootable = drivesOf(config).filter(([key]) => key !== 'efidisk0' && key !== 'tpmstate0')
  const disk = bootable.find(([, drive]) => !isCdrom(drive))
  const cdrom = bootable.find(([, drive]) => isCdrom(drive))
  const net = Object.keys(config)
    .filter((key) => /^net\d+$/.test(key))
    .sort()[0]
  const devices = [disk?.[0], cdrom?.[0], net].filter((device) => device !== undefined)
  return devices.length === 0 ? ' ' : `order=${devices.join(';')}`
}

/** @throws PveError 500 `SSH public key validation error` */
export function checkSshKeys(keys: number | string | undefined): void {
  if (keys !== undefined && !areSshKeys(String(keys))) die('SSH public key validation error')
}

function checkCreateRights(call: Call, pool: string | undefined, storage: string | undefined): void {
  if (pool !== undefined) checkPoolExists(call, pool)
  if (storage !== undefined) call.check(`/storage/${storage}`, 'Datastore.AllocateSpace')

  checkStartAccess(call, pool)
  if (!mayAllocate(call, pool)) permissionError()
}

function checkOptions(
  call: Call,
  options: Readonly<Record<string, number | string>>,
  pool: string | undefined,
  storage: string | undefined,
): void {
  const {vmid} = call
  checkDriveAccess(call, vmid, options, storage)
  checkOptionAccess(call, vmid, pool, Object.keys(options))
  checkDeviceAccess(call, vmid, pool, options)
  checkBridgeAccess(call, options)
  checkDriveOptions(options)
  checkDriveRights(call, pool, options)
}

/** Checks the privileges for disks and for CD-ROM drives. */
function checkDriveRights(
  call: Call,
  pool: string | undefined,
  options: Readonly<Record<string, number | string>>,
): void {
  for (const [key, drive] of drivesOf(options)) {
    if (!isDriveKey(key)) continue

    const privilege = isCdrom(drive) ? 'VM.Config.CDROM' : 'VM.Config.Disk'
    if (pool !== undefined && call.has(`/pool/${pool}`, privilege)) continue

    call.check(`/vms/${call.vmid}`, privilege)
  }
}
