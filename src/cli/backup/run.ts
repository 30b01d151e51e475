import {err, type Result} from 'neverthrow'
import type {Failure} from '../../domain/failure.js'
import {guestNameOrId, guestLabel, type Guest} from '../../domain/guest.js'
import {formatSize} from '../../domain/text/size.js'
import {withCreatedAt, type WithCreatedAt} from '../../domain/time/output.js'
import {BackupRunService, type BackupPreview, type BackupResult} from '../../services/backup/run.js'
import type {BackupRequest} from '../../services/backup/send.js'
import type {ApplyOptions} from '../../services/operation/plan.js'
import type {BaseCommand} from '../base-command.js'
import {runChanges, type ChangeFlags, type ChangeOutput} from '../change.js'
import {BACKUP_TIMEOUT_MS} from './run-flags.js'

/** The JSON output of `backup run` and `job run`. */
export type BackupRunOutput = ChangeOutput<Partial<BackupPreview>, WithCreatedAt<BackupResult>>

interface Backups {
  readonly guests: readonly Guest[]
  /** Print a list of results even for a single guest. */
  readonly several: boolean
  /** The options of a guest's backup. A failure affects only that guest. */
  readonly requestFor: (guest: Guest) => Promise<Result<BackupRequest, Failure>>
}

/** Backs up guests, one at a time on each node, and reports the results. With `--dry-run`, prints the plans instead. */
export async function backUpGuests(
  command: BaseCommand,
  flags: ChangeFlags & {readonly wait: boolean; readonly 'dry-run': boolean},
  {guests, requestFor, several}: Backups,
): Promise<BackupRunOutput> {
  const service = await command.use(BackupRunService)
  if (guests.length === 0) command.note('no guests found')

  const onBusy = (guest: Guest, upids: readonly string[]): void =>
    command.note(`${guestLabel(guest)} is waiting for other backups on ${guest.node}: ${upids.join(', ')}`)
  const plan = async (guest: Guest) => {
    const request = await requestFor(guest)
    if (request.isErr()) return err(request.error)

    const checked = flags['dry-run'] || flags['fail-fast'] ? await service.plan(guest, request.value) : undefined
    if (checked?.isErr()) return err(checked.error)

    const planned =
      flags['dry-run'] && checked !== undefined ? checked : service.planQueued(guest, request.value, onBusy)
    return planned.map((backup) => ({
      ...backup,
      apply: (options: ApplyOptions) => backup.apply(options).map(backupOutput),
    }))
  }

  return runChanges<Guest, Partial<BackupPreview>, WithCreatedAt<BackupResult>>(
    command,
    {targets: guests, several, nameOf: guestNameOrId, queueOf: ({node}) => node, plan},
    {...flags, timeout: flags.timeout ?? BACKUP_TIMEOUT_MS},
    {
      planned: ({storage}, guest) => `would back up ${guestLabel(guest)} on ${guest.node} to ${storage}`,
      begun: (guest) => `back up ${guestLabel(guest)} on ${guest.node}`,
      done: backupText,
      progress: 'backup',
      summary: ({summary: {failed, ok, skipped}}) =>
        `${ok} ${flags.wait ? 'backed up' : 'started'}, ${failed} failed${skipped === undefined ? '' : `, ${skipped} not started`}`,
    },
  )
}

function backupOutput(result: BackupResult): WithCreatedAt<BackupResult> {
  return 'volume' in result ? withCreatedAt(result) : result
}

function backupText(made: WithCreatedAt<BackupResult>): string {
  if (!('volume' in made)) return made.upid

  const size = made.sizeBytes === undefined ? '' : `, ${formatSize(made.sizeBytes)}`
  const how = made.adopted === true ? ' (was already running)' : ''
  const warned = made.task.outcome === 'warnings' ? ` with warnings (${made.task.exitStatus})` : ''
  const excluded = (made.excludedDisks ?? []).map(({key}) => key).join(', ')
  const without = excluded === '' ? '' : `, without ${excluded}`
  return `${guestLabel(made)} on ${made.node} backed up${warned}: ${made.volume}${size}${without}${how}`
}
