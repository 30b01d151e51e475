import {formatRetention, type Retention} from '../backup/retention.js'
import {defined} from '../defined.js'
import {dictionary} from '../dictionary.js'
import type {Guest} from '../guest.js'
import {listItems} from '../text/lines.js'

export const BACKUP_MODES = ['snapshot', 'suspend', 'stop'] as const
export type BackupMode = (typeof BACKUP_MODES)[number]
export const MAIL_NOTIFICATION_MODES = ['always', 'failure'] as const
export const NOTIFICATION_MODES = ['auto', 'legacy-sendmail', 'notification-system', 'none'] as const

/** The guests of a backup job: a list, all, or those of a pool. */
export interface JobSelection {
  readonly vmids?: readonly number[]
  readonly all: boolean
  readonly pool?: string
  /** True if the login cannot tell the members of the pool. Only `Visibility.withHiddenPools` sets it. */
  readonly isPoolHidden?: true
  /** VMIDs that are not backed up, with `all` or a pool. */
  readonly exclude: readonly number[]
}

/** A backup job in the configuration of the cluster. */
export interface BackupJob extends JobSelection {
  readonly id: string
  readonly enabled: boolean
  readonly schedule?: string
  readonly comment?: string
  /** Restricts the job to one node. */
  readonly node?: string
  readonly storage?: string
  readonly mode: BackupMode
  readonly compress?: string
  readonly keep?: Retention
  readonly notesTemplate?: string
  readonly protected?: boolean
  readonly fleecing?: string
  readonly mailTo?: readonly string[]
  readonly mailNotification?: string
  readonly notificationMode?: string
  readonly repeatMissed?: boolean
  readonly bandwidthKib?: number
  /** ISO 8601 UTC. */
  readonly nextRunAt?: string
  /** All options as the API names them. */
  readonly options: Readonly<Record<string, unknown>>
}

/** State of a replication job after its last run. */
export interface ReplicationRun {
  readonly id: string
  readonly vmid: number
  /** The guest's node. */
  readonly node: string
  readonly target: string
  /** Number of failed runs since the last success. */
  readonly failures: number
  readonly error?: string
  /** Time of the last success, in ms since 1970. */
  readonly syncedAt?: number
}

/** Requested settings of a job. Absent ones are not changed; for a new job they have Proxmox VE's defaults. */
export interface JobOptions extends Partial<Omit<BackupJob, 'id' | 'mode' | 'nextRunAt' | 'options'>> {
  readonly mode?: string
}

/** Settings that can be unset, by their names on the command line. */
export const UNSETTABLE = {
  bwlimit: 'bwlimit',
  comment: 'comment',
  compress: 'compress',
  exclude: 'exclude',
  fleecing: 'fleecing',
  keep: 'prune-backups',
  mailto: 'mailto',
  'mail-notification': 'mailnotification',
  mode: 'mode',
  node: 'node',
  notes: 'notes-template',
  'notification-mode': 'notification-mode',
  protected: 'protected',
  'repeat-missed': 'repeat-missed',
} as const
export type Unsettable = keyof typeof UNSETTABLE

export type JobParameters = Readonly<Record<string, boolean | number | string>>

/** The parameters of `POST /cluster/backup`. Lists are sent as text with commas, which all releases understand. */
export function jobParameters(request: JobOptions): JobParameters {
  const {vmids, exclude, keep, mailTo} = request
  return defined({
    schedule: request.schedule,
    vmid: vmids?.join(','),
    all: request.all === true ? true : undefined,
    pool: request.pool,
    exclude: exclude?.join(','),
    node: request.node,
    storage: request.storage,
    mode: request.mode,
    compress: request.compress,
    'prune-backups': keep === undefined ? undefined : formatRetention(keep),
    'notes-template': request.notesTemplate,
    protected: request.protected,
    fleecing: request.fleecing,
    comment: request.comment,
    enabled: request.enabled,
    mailto: mailTo?.join(','),
    mailnotification: request.mailNotification,
    'notification-mode': request.notificationMode,
    'repeat-missed': request.repeatMissed,
    bwlimit: request.bandwidthKib,
  })
}

/** A change of one setting; absent values are not set. */
export interface JobDifference {
  readonly key: string
  readonly before?: string
  readonly after?: string
}

/** The changes that these parameters make to a job, by the names of the API. */
export function jobDifferences(
  options: Readonly<Record<string, unknown>>,
  desired: JobParameters,
  unset: readonly string[],
): JobDifference[] {
  const dropped = new Set([...unset, ...impliedUnset(desired)])
  return [...new Set([...Object.keys(desired), ...dropped])].flatMap((key) => {
    const before = optionText(key, options[key])
    const after = desired[key] === undefined ? undefined : optionText(key, desired[key])
    return before === after ? [] : [{key, ...defined({before, after})}]
  })
}

/**
 * Returns the settings that a change removes implicitly. A new way of selecting guests replaces the old one
 * (docs/proxmox/backups.md, "Backup jobs"), and exclusions do not apply to a list of guests.
 */
export function impliedUnset(desired: JobParameters): string[] {
  if (desired.vmid !== undefined) return ['all', 'pool', 'exclude']
  if (desired.all !== undefined) return ['vmid', 'pool']
  return desired.pool === undefined ? [] : ['all', 'vmid']
}

const LISTS: ReadonlySet<string> = new Set(['exclude', 'mailto', 'vmid'])
const FLAGS: ReadonlySet<string> = new Set(['all', 'enabled', 'protected', 'repeat-missed'])
/** Defaults: setting an option to its default changes nothing. */
const DEFAULTS = dictionary<string>({enabled: '1'})

/** An option as text, in whatever form the server returns it. */
export function optionText(key: string, value: unknown): string | undefined {
  if (value === undefined || value === null || value === '') return DEFAULTS[key]
  if (FLAGS.has(key)) {
    if (value === true || value === 1 || value === '1') return '1'
    return DEFAULTS[key] === undefined ? undefined : '0'
  }

  if (typeof value === 'object') {
    return Object.entries(value)
      .map(([name, part]) => `${name}=${String(part)}`)
      .sort()
      .join(',')
  }

  const text = String(value)
  if (key === 'prune-backups' || key === 'fleecing') return text.split(',').sort().join(',')
  if (!LISTS.has(key)) return text
  return listItems(text).join(',')
}

/**
 * The guests that a job is known to back up. To rule a guest out, use `mayInclude`. vzdump takes only a pool's direct
 * members, so `lab` does not include `lab/inner`.
 */
export function guestsOfJob<G extends Pick<Guest, 'node' | 'pool' | 'vmid'>>(
  job: JobSelection & {readonly node?: string},
  guests: readonly G[],
): G[] {
  const excluded = new Set(job.exclude)
  const named = job.vmids === undefined ? undefined : new Set(job.vmids)
  return guests.filter(
    ({node, pool, vmid}) =>
      (job.node === undefined || job.node === node) &&
      (named === undefined ? !excluded.has(vmid) : named.has(vmid)) &&
      (named !== undefined || job.all || (pool !== undefined && pool === job.pool)),
  )
}

/** True if a job backs up a guest, or would if the guest is in its hidden pool. */
export function mayInclude(job: JobSelection & {readonly node?: string}, guest: Guest): boolean {
  const pool = guest.pool ?? (job.isPoolHidden && job.pool)
  return guestsOfJob(job, [{...guest, ...defined({pool})}]).length > 0
}

/** True if only the members of a job's hidden pool would tell whether it backs up a guest. */
export function isUndecided(job: BackupJob, guest: Guest): boolean {
  return job.isPoolHidden === true && guest.pool === undefined && mayInclude(job, guest)
}

/** The jobs that start a task on a node. A job for all guests starts one even if it has no guest there. */
export function jobsOnNode(jobs: readonly BackupJob[], node: string, guests: readonly Guest[]): BackupJob[] {
  const local = guests.filter((guest) => guest.node === node)
  const listsDeleted = ({vmids = []}: BackupJob) => vmids.some((vmid) => !guests.some((guest) => guest.vmid === vmid))
  return jobs.filter(
    (job) =>
      (job.node ?? node) === node && (job.all || listsDeleted(job) || local.some((guest) => mayInclude(job, guest))),
  )
}

/** A random id for a new job. */
export function newJobId(random: () => number): string {
  const digits = Array.from({length: 8}, () => Math.floor(random() * 16).toString(16)).join('')
  return `backup-${digits}`
}

/** A configuration id (docs/proxmox/api.md, "Names and limits"). */
export function isJobId(text: string): boolean {
  return /^[a-z][\w-]+$/i.test(text) && text.length <= 50
}

/** The same defaults as in the web UI. */
export const NEW_JOB_DEFAULTS = {mode: 'snapshot', compress: 'zstd', notesTemplate: '{{guestname}}'} as const
