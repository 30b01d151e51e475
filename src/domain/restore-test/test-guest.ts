import {isDiskKey} from '../guest-config/keys.js'
import {commandTopic, type Guest} from '../guest.js'
import type {VmidSpan} from '../guest/vmid.js'
import {homelab} from '../text/advice.js'
import {isOnline} from './isolation.js'

/** The VMIDs of `backup test`. They are far from those of real guests, and from the autopilot's default range. */
export const TEST_VMIDS: VmidSpan = {first: 900_000, last: 999_999}
/** The default VMIDs of the autopilot's test guests. */
export const AUTOPILOT_TEST_VMIDS: VmidSpan = {first: 99_000, last: 99_099}

/** The tag on every temporary guest that a restore test creates. A second tag holds the ID of the test run. */
export const TEST_TAG = 'homelab-test'
const RUN_TAG = 'run-'
const TEST_PREFIX = 'test-'

/** The Proxmox task types for restoring a VM and a container. */
export const RESTORE_TASKS = {qemu: 'qmrestore', lxc: 'vzrestore'} as const

/** True for a task that gives its VMID to a new guest. */
export function isCreationTask({type}: {readonly type: string}): boolean {
  return /^(?:qm|vz)(?:create|restore)$/.test(type)
}

/**
 * Returns a valid name for the temporary guest of a restore test. Service names may contain characters that guest names
 * do not allow.
 */
export function testGuestName(service: string): string {
  return `${TEST_PREFIX}${service.replaceAll(/[^A-Za-z\d]+/g, '-')}`.slice(0, 63).replace(/-+$/, '')
}

/** The command with which the owner deletes a test guest. It names the VMID, because test guests can share a name. */
export function testGuestDeletion({type, vmid}: Pick<Guest, 'type' | 'vmid'>) {
  return homelab`proxmox ${commandTopic(type)} delete ${vmid} --force`
}

export function testGuestTags(run: string): string[] {
  return [TEST_TAG, RUN_TAG + run]
}

/**
 * Reads the ID of a restore test run from the tags of a guest. The tags do not prove that the autopilot created the
 * guest, because other Proxmox users can set them too.
 */
export function testRunOf(tags: readonly string[]): string | undefined {
  return tags.includes(TEST_TAG) ? tags.find((tag) => tag.startsWith(RUN_TAG))?.slice(RUN_TAG.length) : undefined
}

/**
 * True for the temporary guest of a restore test. Anybody could tag a real guest, so it must also be disconnected. A
 * guest has no tags until its restore ends, and a failed restore leaves it without tags and disks.
 */
export function isTestGuest(
  {tags, type, vmid}: Pick<Guest, 'tags' | 'type' | 'vmid'>,
  config: Readonly<Record<string, unknown>> | undefined,
  autopilotVmids = AUTOPILOT_TEST_VMIDS,
): boolean {
  if (config === undefined) return false

  const isReserved = [TEST_VMIDS, autopilotVmids].some(({first, last}) => vmid >= first && vmid <= last)
  const isEmpty = !Object.keys(config).some((key) => isDiskKey(type, key))
  if (isReserved && (isEmpty || config['lock'] === 'create')) return true
  return testRunOf(tags) !== undefined && !isOnline(config)
}
