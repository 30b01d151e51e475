import {err, ok, Result} from 'neverthrow'
import type {Retention} from '../../domain/backup/retention.js'
import type {ClusterResources} from '../../domain/cluster/resources.js'
import {fail, failure, type Failure} from '../../domain/failure.js'
import {vmidIn} from '../../domain/guest.js'
import type {BackupJob, JobOptions, Unsettable} from '../../domain/job/job.js'
import {homelab, prose} from '../../domain/text/advice.js'
import {resolveGuest} from '../lookup/guests.js'

/** Settings of a job, with guests by name or VMID. */
export interface JobRequest extends Omit<JobOptions, 'exclude' | 'vmids'> {
  /** Replaces the list of guests. */
  readonly guests?: readonly string[]
  readonly add?: readonly string[]
  readonly remove?: readonly string[]
  readonly exclude?: readonly string[]
  readonly unset?: readonly Unsettable[]
  /** Changes single rules of the policy that the job has or inherits, whereas `keep` replaces the policy. */
  readonly keepRules?: Retention
}

export const SCHEDULE_HINT = prose`Use a schedule such as "02:00", "sat 03:00", "mon..fri 22:30", "*/6:00", "sun *-1..7 04:00" or "daily"; to test it: ${homelab`proxmox job next --schedule TEXT`}`

/**
 * Converts a request to job options, with VMIDs instead of guest names.
 * Fails with `not-found` or `ambiguous-name` for a guest. Fails with `usage` if guests are added to or removed from a
 * job without a guest list, or if none would remain.
 */
export function optionsFrom(
  {guests, add, remove, exclude, unset: _unset, keepRules: _keepRules, ...rest}: JobRequest,
  before: BackupJob | undefined,
  resources: ClusterResources,
): Result<JobOptions, Failure> {
  const ids = (names: readonly string[] | undefined): Result<number[] | undefined, Failure> => {
    if (names === undefined) return ok(undefined)

    const found: number[] = []
    for (const name of names) {
      const guest = resolveGuest(resources.guests, undefined, name)
      // The job may still have the VMID of a deleted guest.
      if (guest.isErr() && !(guest.error.kind === 'not-found' && isNamed(before, name))) return err(guest.error)

      found.push(guest.isOk() ? guest.value.vmid : (vmidIn(name) ?? 0))
    }

    return ok([...new Set(found)])
  }

  return Result.combine([ids(guests), ids(add), ids(remove), ids(exclude)]).andThen(
    ([chosen, added, removed, excluded]): Result<JobOptions, Failure> => {
      const change = (added ?? removed) !== undefined
      if (change && before?.vmids === undefined) return err(noGuestList())

      const drop = new Set(removed)
      const vmids = change
        ? [...new Set([...(before?.vmids ?? []), ...(added ?? [])])].filter((vmid) => !drop.has(vmid))
        : chosen
      if (change && vmids?.length === 0) return err(noGuestsLeft())
      return ok({...rest, ...(vmids !== undefined && {vmids}), ...(excluded !== undefined && {exclude: excluded})})
    },
  )
}

function noGuestList(): Failure {
  return failure('usage', 'this job has no list of guests to change', {
    hint: 'Name the guests to back up, or use --exclude',
    details: {field: 'add'},
  })
}

function noGuestsLeft(): Failure {
  return failure('usage', 'the job would have no guests', {
    hint: 'Delete the job, or disable it with --disable',
    details: {field: 'remove'},
  })
}

function isNamed(job: BackupJob | undefined, name: string): boolean {
  return [...(job?.vmids ?? []), ...(job?.exclude ?? [])].some((vmid) => vmid === vmidIn(name))
}

/** The job after the change, with the options that checks need. */
export function jobAfterChange(
  before: BackupJob | undefined,
  request: JobOptions,
  unset: readonly string[],
): JobOptions {
  const kept = before === undefined ? {} : {...before}
  const gone = new Set(unset)
  const {vmids, all, pool, exclude, node, storage, notesTemplate, ...rest} = {...kept, ...request}
  return {
    ...rest,
    ...(vmids !== undefined && !gone.has('vmid') && {vmids}),
    ...(all === true && !gone.has('all') && {all}),
    ...(pool !== undefined && !gone.has('pool') && {pool}),
    ...(exclude !== undefined && exclude.length > 0 && !gone.has('exclude') && {exclude}),
    ...(node !== undefined && !gone.has('node') && {node}),
    ...(storage !== undefined && {storage}),
    ...(notesTemplate !== undefined && !gone.has('notes-template') && {notesTemplate}),
  }
}

/**
 * Fails with `usage` unless the job has a schedule and selects its guests in exactly one way. A guest list cannot have
 * exclusions.
 */
export function checkComplete({vmids, all, pool, exclude, schedule}: JobOptions): Result<void, Failure> {
  if (schedule === undefined) {
    return fail('usage', 'missing schedule', {hint: SCHEDULE_HINT, details: {field: 'schedule'}})
  }

  const hint = 'Name guests, or use --all or --pool'
  const invalid = (field: string, message: string) => fail('usage', message, {hint, details: {field}})
  const selectionCount = [vmids !== undefined, all === true, pool !== undefined].filter(Boolean).length
  if (selectionCount === 0) return invalid('guest', 'missing guests')
  if (selectionCount > 1) {
    return invalid('guest', 'a job can have a list of guests, all guests, or a pool, but only one of these')
  }

  if (vmids !== undefined && exclude !== undefined) {
    return invalid('exclude', '--exclude cannot be used with a list of guests')
  }

  return ok()
}

export function badSchedule(schedule: string, rest: string): Failure {
  const where = rest === schedule || rest === '' ? '' : ` at "${rest}"`
  return failure('usage', `invalid schedule "${schedule}"${where}`, {
    hint: SCHEDULE_HINT,
    details: {field: 'schedule', value: schedule},
  })
}
