import {defined} from '../../domain/defined.js'
import {isMonitoredKind, serviceOf, type Monitored, type MonitoredKind} from '../core/settings/monitored.js'
import type {AutopilotSettings} from '../core/settings/settings.js'
import {PRIMARY, targetNamed} from '../core/settings/target.js'

/** The kinds of subjects whose problem is a failed run. Copies count as `backup`, and rollbacks as `update`. */
const RUN_KINDS = ['backup', 'restore-test', 'update'] as const
export type RunSubjectKind = (typeof RUN_KINDS)[number]

/** The kinds of subjects whose problem is a task that waits for the owner of a service. */
const TASK_KINDS = ['image', 'reboot', 'untested'] as const
type TaskKind = (typeof TASK_KINDS)[number]

export type SubjectKind =
  | MonitoredKind
  | RunSubjectKind
  | TaskKind
  // A notification channel, and one that reaches only some of its recipients.
  | 'channel'
  | 'recipient'
  // What `homelab doctor` found. A guest's lock is known by its VMID, so that a failed backup can name it as its cause.
  | 'doctor'
  | 'lock'
  // A finding of the catalog, and the attempt to list a service's backups.
  | 'finding'
  | 'scan'
  // A series of rolling snapshots.
  | 'snapshots'
  // The state database.
  | 'state'
  // A guest that a restore test could not delete, by its VMID.
  | 'test-guest'

/** What a problem is about. A subject has at most one open problem. */
export interface Subject {
  readonly kind: SubjectKind
  /** Tells the subject from others of its kind. If it is not a finding and has a `service`, the key starts with that. */
  readonly key: string
  /** The name in alerts and on pages, which `autopilot mute` also takes. Never take it apart. */
  readonly name: string
  /** The configured service that the subject belongs to. */
  readonly service?: string
  /** The copy destination that the subject belongs to. */
  readonly destination?: string
  /** The check of `homelab doctor`, and the node, guest or storage that it examined. */
  readonly examined?: {readonly check: string; readonly item: string}
}

export type SubjectId = Pick<Subject, 'key' | 'kind'>

export const isSameSubject = (a: SubjectId, b: SubjectId): boolean => a.kind === b.kind && a.key === b.key

/** True for the subjects that health checks report on. */
export const isMonitored = (subject: Subject): subject is Monitored & Subject => isMonitoredKind(subject.kind)

export const isRun = ({kind}: SubjectId): boolean => RUN_KINDS.some((known) => known === kind)

export const isTask = ({kind}: SubjectId): boolean => TASK_KINDS.some((known) => known === kind)

export const isChannel = ({kind}: SubjectId): boolean => kind === 'channel' || kind === 'recipient'

export function healthSubject({key, kind, name}: Monitored): Subject {
  return {kind, key, name, ...defined({service: serviceOf({key, kind, name})})}
}

/** Returns a subject that each service has once, such as its backups or its need for a reboot. */
export function serviceSubject(kind: RunSubjectKind | TaskKind | 'scan', service: string): Subject {
  return {kind, key: service, name: service, service}
}

export function channelSubject(kind: 'channel' | 'recipient', channel: string): Subject {
  return {kind, key: channel, name: kind === 'channel' ? `channel ${channel}` : `part of channel ${channel}`}
}

/** Stored findings of the audit refer to a lock by this name. Its own alert is named after the guest. */
export function lockSubject(vmid: number): Subject {
  return {kind: 'lock', key: String(vmid), name: `locks ${vmid}: guest-locked`}
}

export function testGuestSubject(vmid: number): Subject {
  return {kind: 'test-guest', key: String(vmid), name: `test guest ${vmid}`}
}

/** The fields of a stored finding that say what it is about. */
interface FindingOwner {
  readonly id: string
  /** Empty if the finding concerns all services at a destination, or the cluster. */
  readonly service: string
  readonly destination?: string
  readonly audit?: {readonly job?: string}
  readonly guestDisk?: {readonly name: string; readonly service?: string}
}

/** The name is `db` for a service, and `db@usb` for its copies at the destination `usb`. */
export function findingSubject({audit, destination, guestDisk, id, service}: FindingOwner): Subject {
  const identity = {kind: 'finding', key: id} as const
  if (guestDisk !== undefined) {
    return {...identity, name: guestDisk.service ?? guestDisk.name, ...defined({service: guestDisk.service})}
  }

  if (audit !== undefined) return {...identity, name: audit.job === undefined ? 'backup audit' : `job ${audit.job}`}

  const name = [service, destination].filter(Boolean).join('@') || PRIMARY
  return {...identity, name, ...defined({service: service || undefined, destination})}
}

/** Returns the subject of the failed runs with a step of this name: a service, a copy, a node or a step of a drill. */
export function runSubject(settings: AutopilotSettings, kind: RunSubjectKind, step: string): Subject {
  const target = targetNamed(settings, step)
  const destination = target?.destination.isPrimary ? undefined : target?.destination.name
  return {kind, key: step, name: step, ...defined({service: target?.service.name, destination})}
}

/** Returns a subject of a renamed service as it is called afterwards. Others stay as they are. */
export function renamedSubject(subject: Subject, from: string, to: string): Subject {
  if (subject.service !== from) return subject

  const renamed = (text: string): string => to + text.slice(from.length)
  const key = subject.kind === 'finding' ? subject.key : renamed(subject.key)
  return {...subject, key, name: renamed(subject.name), service: to}
}
