/** Interprets our own sentences in records that have no field for their meaning. Their wording is part of the format. */

import type {FailureDetails} from '../../../domain/failure-details.js'

/** Part of a component's `problem` if a mount hides files that an application has written. They outlast the problem. */
export const HIDDEN_FILES = 'writes to a hidden folder'

/** True if a finding, which may come from a signed receipt, is about `HIDDEN_FILES`. */
export function isAboutHiddenFiles({message}: {readonly message: string}): boolean {
  return message.includes(HIDDEN_FILES)
}

/** The `problem` of a database whose files may be of different instants. */
export const TORN_DATABASE = 'the database changed while its files were copied'
/** Ends the `problem` of a store whose files may be of different instants. */
export const TORN_STORE = 'changed while it was read, so it may come back damaged'

/** True if a component's `problem` is about data that is in the backup, but may be inconsistent. */
export function isAboutTornCopy(problem: string): boolean {
  return problem.startsWith(TORN_DATABASE) || problem.endsWith(TORN_STORE)
}

/** Reads the verdict of a restore test from the message of its step, where versions up to 0.12.0 have stored it. */
export function verdictInMessage(message: string): Pick<FailureDetails, 'obstacle' | 'verdict'> {
  const [, verdict, obstacle] = /^(skipped|unconfirmed): (.*)/s.exec(message) ?? []
  return verdict === 'skipped' || verdict === 'unconfirmed' ? {verdict, obstacle} : {}
}

/** How the name of a component begins if it is a Docker image, or a device of a libvirt host. */
export const IMAGE_PREFIX = 'image '
export const HOST_DEVICE_PREFIX = 'host device '

export function isImage({name}: {readonly name: string}): boolean {
  return name.startsWith(IMAGE_PREFIX)
}

/** True for a USB or PCI device, such as a Zigbee stick or a graphics card. A SCSI device is a disk. */
export function isPassedThroughDevice({name}: {readonly name: string}): boolean {
  return name.startsWith(HOST_DEVICE_PREFIX) && !name.startsWith(`${HOST_DEVICE_PREFIX}scsi`)
}
