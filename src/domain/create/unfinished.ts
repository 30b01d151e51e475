import {ok, type Result} from 'neverthrow'
import {defined} from '../defined.js'
import {bootDisk, isNewVolume} from '../device/disks.js'
import {fail, failure, type Failure} from '../failure.js'
import {isDiskKey} from '../guest-config/keys.js'
import type {GuestOptions} from '../guest-config/options.js'
import {guestLabel, commandTopic, type Guest, type GuestOnNode, type GuestType} from '../guest.js'
import type {Unfinished} from '../guest/origin.js'
import {homelab, prose, sentences, type Prose} from '../text/advice.js'
import {scriptLogHint} from './setup-script.js'

type Config = Readonly<Record<string, unknown>>

/** The mark of a new clone of this template. */
export function unfinishedClone(template: Guest, config: Config): Unfinished {
  return {
    template: [String(template.vmid), ...(template.name === undefined ? [] : [template.name])],
    devices: Object.keys(config)
      .filter((key) => isDevice(template.type, key))
      .toSorted(),
    ...defined({bootDisk: template.type === 'qemu' ? bootDisk(config) : undefined}),
  }
}

/**
 * Returns the options that an unfinished clone still needs. Disks and NICs go to free slots, so their slots are
 * calculated from the devices that the clone inherited. Devices that an earlier attempt added are then omitted, so none
 * is added twice.
 * @param optionsFor calculates all options for an unchanged clone; its failure is returned
 */
export function remainingOptions(
  type: GuestType,
  mark: Unfinished,
  config: Config,
  optionsFor: (inherited: Config) => Result<GuestOptions, Failure>,
): Result<GuestOptions, Failure> {
  const isAdded = (key: string): boolean => key in config && isDevice(type, key) && !mark.devices.includes(key)
  const inherited = Object.fromEntries(Object.entries(config).filter(([key]) => !isAdded(key)))
  if (mark.bootDisk !== undefined) inherited['boot'] = `order=${mark.bootDisk}`

  // A container keeps a mount point that could not be allocated as a pending change.
  const isDone = (key: string): boolean => isAdded(key) && !isNewVolume(String(config[key]))
  return optionsFor(inherited).map((options) =>
    Object.fromEntries(Object.entries(options).filter(([key]) => !isDone(key))),
  )
}

/** True if the options allocate a volume, so that sending them twice would leave an unused disk. */
export function allocatesVolume(type: GuestType, options: GuestOptions): boolean {
  return Object.entries(options).some(([key, value]) => isDiskKey(type, key) && isNewVolume(String(value)))
}

/** True if the settings of a new guest name an existing volume of its VMID. Removing the guest would delete that volume. */
export function adoptsVolume(vmid: number, settings: Config): boolean {
  const owned = new RegExp(`:${vmid}/|(?:vm|base|subvol|basevol)-${vmid}-`)
  return Object.values(settings).some((value) => typeof value === 'string' && owned.test(value))
}

/** Tells the user how to finish or remove an unfinished guest. */
export function finishHint(guest: GuestOnNode & {readonly status?: string}): Prose {
  const force = guest.status === 'running' ? ['--force'] : []
  const removal = homelab`proxmox ${commandTopic(guest.type)} delete ${guest.vmid} ${force}`
  return prose`To finish it, run its create command again with --if-not-exists. To remove it: ${removal}`
}

/** Adds how to go on after Ctrl-C or a timeout in a step before the guest exists, such as a download. */
export function withRepeatHint(failed: Failure): Failure {
  if (failed.kind !== 'interrupted' && failed.kind !== 'timeout') return failed
  return {...failed, hint: sentences(failed.hint, 'To finish the creation, run the command again')}
}

/** Tells the user how to start over with a guest whose first boot has failed. */
export function recreateHint({type, vmid}: GuestOnNode): Prose {
  if (type === 'lxc') {
    return prose`The script runs only once, so delete the container before you try again: ${homelab`proxmox lxc delete ${vmid} --force`}`
  }

  return prose`cloud-init runs only once, so delete the VM before you try again: ${homelab`proxmox vm delete ${vmid} --force`}`
}

/** Fails with `conflict` if finishing a guest would hide that its user data was not applied. */
export function checkUserDataResumable(
  guest: GuestOnNode,
  {firstBoot}: Unfinished,
  hasUserData: boolean,
): Result<void, Failure> {
  const refuse = (reason: string, hint: Prose) =>
    fail('conflict', `cannot finish ${guestLabel(guest)} on ${guest.node}: ${reason}`, {
      hint,
      details: {reason: 'unfinished', vmid: guest.vmid, node: guest.node},
    })
  if (firstBoot === 'failed' && guest.type === 'lxc') {
    return refuse('its script failed', sentences(scriptLogHint(guest), recreateHint(guest)))
  }

  if (firstBoot === 'failed') return refuse('cloud-init failed at its first boot', recreateHint(guest))
  if (firstBoot === undefined && hasUserData) return refuse('it was created without --user-data', recreateHint(guest))
  if (firstBoot !== undefined && !hasUserData) {
    return refuse('it was created with --user-data', 'Add the same --user-data')
  }

  return ok()
}

/**
 * Returns the `conflict` failure for a request that cannot finish a guest, because the guest was created from another
 * source.
 */
export function otherSource(guest: GuestOnNode, {template}: Unfinished): Failure {
  const source = template.length === 0 ? 'is not a clone' : `was cloned from ${template.at(-1)}`
  return failure('conflict', `cannot finish ${guestLabel(guest)} on ${guest.node} from this source: it ${source}`, {
    hint: prose`Use its original source, or remove it and try again: ${homelab`proxmox ${commandTopic(guest.type)} delete ${guest.vmid}`}`,
    details: {reason: 'unfinished', vmid: guest.vmid, node: guest.node},
  })
}

function isDevice(type: GuestType, key: string): boolean {
  return isDiskKey(type, key) || /^net\d+$/.test(key)
}
