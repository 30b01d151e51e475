import {ok, okAsync, safeTry, type Result, type ResultAsync} from 'neverthrow'
import {bootDisk, parseStorageId} from '../../domain/device/disks.js'
import {cloudInitSlot} from '../../domain/device/slots.js'
import type {FailureDetails} from '../../domain/failure-details.js'
import {fail, type Failure} from '../../domain/failure.js'
import {cloudInitDrive} from '../../domain/guest-config/cloud-init.js'
import type {GuestOptions} from '../../domain/guest-config/options.js'
import {attachedSeed, seedFileName} from '../../domain/guest-config/seed-volume.js'
import {seedImage} from '../../domain/guest-config/seed.js'
import {guestLabel, type GuestOnNode} from '../../domain/guest.js'
import {readOrigin, withOrigin, type Unfinished} from '../../domain/guest/origin.js'
import {hasAgent} from '../../domain/restore-test/boot-watch.js'
import {homelab, inSequence, prose, type Prose} from '../../domain/text/advice.js'
import {bytesSource} from '../../domain/text/bytes.js'
import {ConfigRepository} from '../../repositories/guest/config.js'
import {GuestRepository} from '../../repositories/guest/guests.js'
import type {Pve} from '../../repositories/pve.js'
import {FileUploadService} from '../file/upload.js'
import {seedDeleteCommand, SeedImages} from '../guest/seed-images.js'
import {GuestProbe} from '../guest/wait-checks.js'
import {Inventory} from '../lookup/inventory.js'
import {retryIfLocked, retryIfLost} from '../operation/repeat.js'
import type {WaitOptions} from '../operation/wait-options.js'
import {TaskService} from '../task/tasks.js'
import {waitForCloudInit, type FirstBoot} from './cloud-init-wait.js'
import {seedStorage} from './first-boot-checks.js'

type Config = Readonly<Record<string, unknown>>

const LOG_FILE = '/var/log/cloud-init-output.log'
/** User data runs only once, so `--if-not-exists` cannot repair a failure with these details. */
export const CANNOT_RESUME: FailureDetails = {reason: 'first-boot-failed'}

/**
 * Uploads the seed image of a stopped VM, and puts it in the place of the cloud-init drive. The VM must be fully
 * configured, because the image contains its settings. Fails like `seedStorage`, or with the failure of a request.
 */
export function attachSeed(
  pve: Pve,
  vm: GuestOnNode,
  boot: FirstBoot,
  options: WaitOptions,
): ResultAsync<void, Failure> {
  return safeTry(async function* () {
    const config: Config = yield* pve.repository(GuestRepository).config(vm)
    if (readFirstBootState(vm, config) === 'done') return ok()

    const configs = pve.repository(ConfigRepository)
    const image = seedImage(boot, {
      user: yield* configs.dump(vm, 'user'),
      network: yield* configs.dump(vm, 'network'),
      meta: yield* configs.dump(vm, 'meta'),
    })
    const upload = yield* await pve.service(FileUploadService).plan({
      content: 'iso',
      name: seedFileName(vm.vmid, config),
      source: bytesSource(image),
      node: vm.node,
      storage: yield* seedStorage(pve, boot, vm.node, yield* pve.repository(Inventory).resources()),
      verify: true,
      overwrite: true,
      ignoreSpace: true,
    })
    const {volume} = yield* upload.apply(options)
    const slot = attachedSeed(config)?.key ?? cloudInitDrive(config) ?? (yield* cloudInitSlot(config))
    const agent = boot.installsAgent && !hasAgent(config) ? {agent: '1'} : {}
    yield* setOptions(pve, vm, {[slot]: `${volume},media=cdrom`, ...agent}, options)
    // Proxmox VE appends a drive with an ISO image to the boot order.
    return config['boot'] === undefined ? ok() : setOptions(pve, vm, {boot: String(config['boot'])}, options)
  })
}

/**
 * Waits for cloud-init in a VM that has started with its seed image. Then restores the cloud-init drive and deletes the
 * image. Fails like `waitForCloudInit`, with `check-failed` if cloud-init reports errors, and with `conflict` if the VM
 * was started without the image.
 * @returns a warning if the image stays attached, because the end of the boot cannot be seen
 */
export function completeFirstBoot(
  pve: Pve,
  vm: GuestOnNode,
  boot: FirstBoot,
  options: WaitOptions,
): ResultAsync<Prose[], Failure> {
  return safeTry(async function* () {
    const guests = pve.repository(GuestRepository)
    const seeds = pve.service(SeedImages)
    const config: Config = yield* guests.config(vm)
    if (readFirstBootState(vm, config) === 'done') {
      return seeds.delete(vm.node, await seeds.find(vm, config), options).map(() => [])
    }

    const seed = attachedSeed(config)
    if (seed === undefined) return recordedOutcome(vm, config)

    const end = boot.userData?.format === 'other' ? 'unknown' : yield* await waitForCloudInit(pve, vm, boot, options)
    const current: Config = yield* guests.config(vm)
    // Another command may have watched the same boot, and occupied the serial console.
    if (end === 'unknown' && attachedSeed(current) === undefined) return recordedOutcome(vm, current)

    const drive = `${parseStorageId(String(config[bootDisk(config) ?? ''])) ?? 'STORAGE'}:cloudinit`
    if (end === 'unknown' && boot.isTemplate) {
      return fail('not-supported', 'neither the guest agent nor the serial console shows whether the VM was cleaned', {
        hint: 'Close other consoles of the VM during the build. The login needs VM.Console, and an API token needs Proxmox VE 9',
      })
    }

    if (end === 'unknown') {
      const eject = homelab`proxmox vm config set ${vm.vmid} ${seed.key}=${drive}`
      const remove = inSequence(eject, seedDeleteCommand(vm.node, seed.volume))
      return ok([
        prose`the end of the first boot cannot be seen, so the seed image ${seed.volume} stays attached until "vm delete". To remove it earlier: ${remove}`,
      ])
    }

    // cloud-init forgets its errors at the next boot, so the request that ejects the image also records the outcome.
    const notes = notesWithState(vm, current, end.length === 0 ? 'done' : 'failed')
    if (cloudInitDrive(current) !== seed.key) yield* await ejectSeed(pve, vm, {[seed.key]: drive, ...notes}, options)

    yield* seeds.delete(vm.node, [seed.volume], options)
    if (end.length === 0) return ok([])
    return fail('check-failed', `cloud-init failed: ${end.join('; ')}`, {
      hint: prose`See its log: ${await logCommand(pve, vm, options)}`,
      details: {...CANNOT_RESUME, cloudInitErrors: end, logFile: LOG_FILE},
    })
  })
}

/** The outcome of the first boot of a VM without a seed image. Another command may have finished it and removed the marker. */
function recordedOutcome(vm: GuestOnNode, config: Config): Result<Prose[], Failure> {
  const state = readFirstBootState(vm, config)
  if (state === undefined || state === 'done') return ok([])
  if (state === 'failed') return fail('check-failed', 'cloud-init failed at its first boot', {details: CANNOT_RESUME})
  return fail('conflict', 'the VM was started without its user data', {details: CANNOT_RESUME})
}

/**
 * Replaces the seed image with the cloud-init drive. The drive's volume has a fixed name, so the change fails if a lost
 * request or another command has already made it. The configuration then tells the outcome.
 */
async function ejectSeed(
  pve: Pve,
  vm: GuestOnNode,
  values: GuestOptions,
  options: WaitOptions,
): Promise<Result<void, Failure>> {
  const changed = await setOptions(pve, vm, values, options)
  if (changed.isOk() || changed.error.kind === 'interrupted') return changed

  const config = await pve.repository(GuestRepository).config(vm).unwrapOr({})
  return cloudInitDrive(config) !== undefined && attachedSeed(config) === undefined ? ok() : changed
}

/** A command that shows cloud-init's log. SELinux can deny this file to an agent that runs other commands. */
async function logCommand(pve: Pve, vm: GuestOnNode, options: WaitOptions): Promise<Prose> {
  const read = await pve.service(GuestProbe).run(vm, ['head', '-c', '1', LOG_FILE], options)
  return read.isOk() && read.value.exitCode === 0
    ? homelab`proxmox vm exec ${vm.vmid} -- tail -n 50 ${LOG_FILE}`
    : homelab`proxmox vm ssh ${vm.vmid} -- sudo tail -n 50 ${LOG_FILE}`
}

/** The state of the user data in a guest's marker. */
export function readFirstBootState({vmid}: GuestOnNode, {description}: Config): Unfinished['firstBoot'] {
  return readOrigin(description, vmid)?.unfinished?.firstBoot
}

/** The option that records a state in the guest's marker. Empty without a marker. */
export function notesWithState(
  {vmid}: GuestOnNode,
  {description}: Config,
  firstBoot: Unfinished['firstBoot'],
): GuestOptions {
  const origin = readOrigin(description, vmid)
  if (origin?.unfinished === undefined) return {}
  return {description: withOrigin(description, vmid, {...origin, unfinished: {...origin.unfinished, firstBoot}})}
}

function setOptions(pve: Pve, vm: GuestOnNode, values: GuestOptions, options: WaitOptions): ResultAsync<void, Failure> {
  const drive = `the cloud-init drive of ${guestLabel(vm)}`
  const send = () => pve.repository(ConfigRepository).change(vm, `change ${drive}`, values)
  const wait = (upid: string | undefined) =>
    upid === undefined
      ? okAsync()
      : pve
          .service(TaskService)
          .waitOk(upid, `change of ${drive}`, options)
          .map(() => undefined)
  return retryIfLocked(() => retryIfLost(send).andThen(wait))
}
