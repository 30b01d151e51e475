import type {FailureDetails, FailureReason} from '../failure-details.js'
import {commandTopic, type GuestType} from '../guest.js'
import {homelab, type Advice, type Prose} from '../text/advice.js'
import {lockMeaning} from './locks.js'

interface CauseFacts {
  readonly reason: FailureReason
  readonly details: FailureDetails
  readonly hint?: Prose
  readonly upid: string
  readonly node: string
  readonly taskType: string
  readonly guest?: {readonly vmid: number; readonly type?: GuestType; readonly lock?: string}
}

export interface TaskCause {
  readonly reason: FailureReason | 'waits-for-lock'
  readonly cause: Prose
  /** The next command to run. */
  readonly next?: Advice
}

interface Entry {
  readonly cause: string | ((facts: CauseFacts) => string)
  readonly next?: (facts: CauseFacts) => Advice | undefined
}

const STATUS = (): Advice => homelab`proxmox cluster status`
const NODES = (): Advice => homelab`proxmox node list`
const LOG = ({upid}: CauseFacts): Advice => homelab`proxmox task log ${upid}`
const RUNNING = ({node}: CauseFacts): Advice => homelab`proxmox task list --running --node ${node}`
const STORAGES = (): Advice => homelab`proxmox storage list --by-node`
const show = (facts: CauseFacts): Advice | undefined =>
  guestCommand(facts, (noun, vmid) => homelab`proxmox ${noun} show ${vmid}`)

/** Explanations by `reason` of a failure. */
const CAUSES: Partial<Record<FailureReason, Entry>> = {
  'no-quorum': {cause: 'The cluster had no quorum: too few nodes were online.', next: STATUS},
  'cluster-files-read-only': {
    cause: 'The cluster had no quorum, so its configuration could not be written.',
    next: STATUS,
  },
  'vmid-taken': {
    cause: ({details}) => `Another guest has taken the VMID ${text(details.vmid)}.`,
    next: show,
  },
  'guest-locked': {
    cause: ({details}) => `The guest was locked (${text(details.lock)}): ${lockMeaning(text(details.lock))}.`,
    next: (facts) => guestCommand(facts, (noun, vmid) => homelab`proxmox ${noun} unlock ${vmid} --dry-run`),
  },
  'lock-timeout': {cause: 'Another task held the lock for too long.', next: RUNNING},
  'digest-changed': {cause: 'Another user changed the configuration at the same time.', next: show},
  'guest-protected': {cause: 'The guest is protected.', next: show},
  'volume-protected': {cause: ({details}) => `The backup ${text(details.volume)} is protected.`},
  'guest-not-there': {
    cause: 'The guest was not on the node: it was deleted or migrated.',
    next: show,
  },
  'guest-unknown': {
    cause: ({details}) => `The backup includes the guest ${text(details.vmid)}, which does not exist any more.`,
    next: () => homelab`proxmox job list`,
  },
  'node-unknown': {
    cause: 'The other node is not in the cluster, or its name cannot be resolved.',
    next: NODES,
  },
  'already-running': {cause: 'The guest was already running.', next: show},
  'not-running': {cause: 'The guest was not running.', next: show},
  'is-running': {cause: 'The guest was running, but has to be stopped for this.', next: show},
  'is-paused': {
    cause: 'The VM is paused.',
    next: (facts) => guestCommand(facts, (noun, vmid) => homelab`proxmox ${noun} resume ${vmid}`),
  },
  'is-template': {cause: 'Templates cannot run.', next: () => homelab`proxmox template list`},
  'guest-too-slow': {
    cause: 'The guest did not react in time: it hangs, or ignores the power button.',
    next: (facts) => guestCommand(facts, (noun, vmid) => homelab`proxmox ${noun} console ${vmid}`),
  },
  'node-too-slow': {cause: 'An operation on the node timed out.', next: show},
  'linked-clones-exist': {cause: 'Linked clones use its disks.', next: show},
  'local-storage': {cause: 'The disks are on a local storage.', next: show},
  'storage-not-on-node': {
    cause: ({details}) => `The storage ${text(details.storage)} is not available on the node ${text(details.node)}.`,
    next: ({details}) => homelab`proxmox storage show ${text(details.storage)}`,
  },
  'storage-disabled': {
    cause: ({details}) => `The storage ${text(details.storage)} is disabled.`,
    next: ({details}) => homelab`proxmox storage show ${text(details.storage)}`,
  },
  'storage-unknown': {cause: ({details}) => `The storage ${text(details.storage)} does not exist.`, next: STORAGES},
  'storage-content': {cause: 'The storage does not allow this content type.', next: STORAGES},
  'storage-full': {cause: 'The storage is full.', next: STORAGES},
  'storage-not-online': {cause: 'The node could not reach the storage.', next: STORAGES},
  'locked-work-timeout': {cause: 'The work held a cluster lock for too long, usually because a storage is slow.'},
  'storage-feature': {cause: 'The storage of one of its disks does not support this.', next: show},
  'volume-missing': {
    cause: ({details}) => `The volume ${text(details.volume)} does not exist.`,
    next: ({details, node}) =>
      homelab`proxmox storage content ${details.storage ?? text(details.volume).split(':')[0] ?? ''} --node ${node}`,
  },
  'newer-snapshots': {
    cause:
      'This storage can only roll back to the newest snapshot. On ZFS, that may be one from another tool, which "snapshot list" does not show.',
  },
  'leftover-snapshot': {cause: ({details}) => `An earlier backup left its snapshot ${text(details.volume)} behind.`},
  'tmpdir-denied': {
    cause: 'The storage denies unprivileged containers access, so /etc/vzdump.conf needs a local tmpdir.',
  },
  'disk-shrink': {cause: 'Disks cannot shrink.', next: show},
  'checksum-mismatch': {
    cause: 'The file is damaged, or the checksum belongs to another file.',
  },
  'local-disks': {cause: 'The VM is running and has disks on a local storage.', next: show},
  'local-cdrom': {cause: 'The VM uses an ISO image on a local storage.', next: show},
  'local-devices': {cause: 'The VM uses devices of its node.', next: show},
  'bind-mount': {cause: 'The container mounts a directory of its node.', next: show},
  'no-live-migration': {cause: 'Running containers cannot be migrated.', next: show},
  'target-unreachable': {cause: 'The other node could not be reached with SSH.', next: NODES},
  'bridge-missing': {cause: 'The node does not have the bridge of a NIC.', next: show},
  'qemu-start-failed': {cause: 'QEMU did not start; see its messages above.', next: show},
  'no-efi-disk': {
    cause: 'The VM boots with UEFI, but has no EFI disk: UEFI settings are lost when it stops.',
    next: show,
  },
  'wrong-backup': {cause: 'The backup is of the other guest type, or in a format that this release cannot restore.'},
  'restore-incomplete': {cause: 'The restore task ended before it had written all disks.', next: show},
  'archive-unreadable': {cause: 'The archive could not be unpacked; see the messages above.'},
  'root-only': {cause: 'Only root@pam with a password may do this, not an API token.'},
  'program-exited': {
    cause: "The image's program exited, so the container stopped. A trial start shows the program's output.",
    next: (facts) => guestCommand(facts, (_noun, vmid) => homelab`proxmox lxc start ${vmid} --trial`),
  },
  'program-failed': {cause: 'A program on the node failed; see its messages above.', next: LOG},
  'task-stopped': {
    cause: 'The task was stopped, or its node was shut down. Its changes may be incomplete.',
    next: show,
  },
  'task-died': {
    cause:
      'The task stopped without an exit status: its node lost power or was restarted, or its process was killed (e.g. out of memory). Its changes may be incomplete.',
    next: (facts) =>
      facts.guest?.lock === undefined
        ? (show(facts) ?? NODES())
        : guestCommand(facts, (noun, vmid) => homelab`proxmox ${noun} unlock ${vmid} --dry-run`),
  },
}

export function explainCause(facts: CauseFacts): TaskCause | undefined {
  const entry = CAUSES[facts.reason]
  const cause = typeof entry?.cause === 'function' ? entry.cause(facts) : (entry?.cause ?? facts.hint)
  if (cause === undefined) return undefined

  const next = entry?.next?.(facts)
  return {reason: facts.reason, cause, ...(next !== undefined && {next})}
}

/** All reasons in the table, for its test. */
export function explainedReasons(): string[] {
  return Object.keys(CAUSES)
}

function guestCommand({guest}: CauseFacts, command: (noun: string, vmid: number) => Advice): Advice | undefined {
  return guest?.type === undefined ? undefined : command(commandTopic(guest.type), guest.vmid)
}

function text(value: unknown): string {
  return typeof value === 'string' || typeof value === 'number' ? String(value) : ''
}
