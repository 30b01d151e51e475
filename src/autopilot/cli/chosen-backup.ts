import path from 'node:path'
import {Flags} from '@oclif/core'
import {ok, type Result} from 'neverthrow'
import {carryOut, type ChangeFlags} from '../../cli/change.js'
import {momentFlag, textFlag} from '../../cli/flags.js'
import {defined} from '../../domain/defined.js'
import type {Failure} from '../../domain/failure.js'
import {counted} from '../../domain/text/lines.js'
import {momentAt, type Moment} from '../../domain/time/moment.js'
import type {Autopilot} from '../autopilot.js'
import type {FoundBackup} from '../backup/check.js'
import {GuestArchives} from '../copies/guests.js'
import {planGuestRestore} from '../backup/restore-guest.js'
import {restoreSteps, restoredText} from '../../cli/backup/restore-text.js'
import {parseBackupVolume} from '../../domain/backup/backup.js'
import {guestLabel, nameOf} from '../../domain/guest.js'
import {RestoreRuns} from '../backup/restore-runs.js'
import {ChosenFiles} from '../copies/chosen-files.js'
import {CopyChoice, doubtsAbout} from '../copies/choice.js'
import type {ServiceSettings} from '../settings/settings.js'
import type {AutopilotCommand} from './command.js'

/** Flags that choose a backup. */
export const backupFlags = {
  before: momentFlag({
    description: 'Use the latest backup made before this time, e.g. 2d (two days ago) or 2026-01-31.',
  }),
  backup: Flags.string({
    description: 'ID of the backup to use, as shown by `homelab autopilot backup list`.',
    exclusive: ['before'],
    helpValue: 'ID',
  }),
  from: textFlag(
    'Use the backup copy stored at this destination. Default: the primary backup, or a copy if the primary backup is missing.',
    'PLACE',
  ),
}

interface Chosen {
  readonly backup?: string | undefined
  readonly before?: Moment | undefined
  readonly from?: string | undefined
}

/** Returns the backup that these flags choose, and warns of what the user should know about it. */
export async function chosenBackup(
  command: AutopilotCommand,
  autopilot: Autopilot,
  service: ServiceSettings,
  {backup: id, before, from}: Chosen,
): Promise<FoundBackup> {
  const now = autopilot.timing.now()
  const wanted = {before: before === undefined ? undefined : momentAt(before, now).getTime(), id, from}
  const backup = await command.unwrap(autopilot.part(CopyChoice).choose(service, defined(wanted)))
  for (const doubt of doubtsAbout(backup, now, from)) await command.warning(doubt)
  return backup
}

/**
 * Uses a backup, and if that turns out to be damaged or cannot be read, its copies, one after the other. An older backup is never taken instead
 * without a new command.
 */
export async function withCopies<T>(
  command: AutopilotCommand,
  autopilot: Autopilot,
  {backup, flags, service}: {readonly service: ServiceSettings; readonly backup: FoundBackup; readonly flags: Chosen},
  use: (backup: FoundBackup) => PromiseLike<Result<T, Failure>>,
): Promise<Result<T, Failure>> {
  let [last, used] = [backup, await use(backup)]
  const damage = (): Failure | undefined =>
    used.isErr() && (used.error.kind === 'check-failed' || used.error.details?.['isUnread'] === true)
      ? used.error
      : undefined
  if (damage() === undefined || autopilot.signal.aborted || (flags.from ?? flags.backup) !== undefined) return used
  for await (const copy of autopilot.part(CopyChoice).copiesOf(service, backup)) {
    await command.warning(`${last.place ?? last.id}: ${damage()?.message}; using the copy in ${copy.place}`)
    ;[last, used] = [copy, await use(copy)]
    if (damage() === undefined || autopilot.signal.aborted) break
  }

  return used
}

/** Restores one file or folder of a backup. */
export async function restorePath(
  command: AutopilotCommand,
  autopilot: Autopilot,
  service: ServiceSettings,
  backup: FoundBackup,
  {to = '.', wanted, ...flags}: ChangeFlags & Chosen & {readonly to?: string | undefined; readonly wanted: string},
): Promise<object> {
  const folder = path.resolve(command.runtime.cwd, to)
  const plan = await command.unwrap(
    withCopies(command, autopilot, {service, backup, flags}, (one) =>
      autopilot.part(ChosenFiles).plan(service, one, {folder, wanted}),
    ),
  )
  return carryOut(command, plan, flags, {
    planned: ({path: from, target}) => `would restore ${from} to ${target}`,
    done: ({files, path: from, target}) =>
      `${from} restored to ${target}${files > 1 ? ` (${counted(files, 'file')})` : ''}`,
    progress: `restore ${wanted}`,
    nameKey: 'target',
  })
}

/** Restores a VM or container. A copy that is not on a storage is brought back to the cluster for that. */
export async function restoreGuest(
  command: AutopilotCommand,
  autopilot: Autopilot,
  service: ServiceSettings,
  backup: FoundBackup,
  flags: ChangeFlags & Chosen & {readonly as?: string | undefined; readonly 'in-place': boolean},
): Promise<object> {
  const choice = {inPlace: flags['in-place'], ...defined({as: flags.as})}
  const isAway = parseBackupVolume(backup.id) === undefined
  if (isAway && flags['dry-run'])
    return command.present(choice, {text: `would bring ${backup.volume} back to the cluster, and restore it`})
  if (isAway) command.progress.start(`bring ${backup.volume} back to the cluster`)
  const {id, isBrought} = await command.unwrap(
    withCopies(command, autopilot, {service, backup, flags}, async (one) =>
      parseBackupVolume(one.id) === undefined
        ? (await autopilot.part(GuestArchives).bringBack(service, one)).map((volume) => ({
            id: volume,
            isBrought: true,
          }))
        : ok({id: one.id, isBrought: false}),
    ),
  )
  const plan = await command.unwrap(planGuestRestore(await command.unwrap(autopilot.cluster()), service, id, choice))
  const recorded = autopilot.part(RestoreRuns).recorded(plan, service, {...choice, from: {...backup, id}})
  const {target} = plan.prepared
  const restored = await carryOut(command, recorded, flags, {
    planned: () => restoreSteps(plan.prepared),
    done: restoredText,
    progress: `restore ${id}`,
    ...(target !== undefined && {question: `Overwrite ${guestLabel(target)}?`, answer: nameOf(target)}),
  })
  // After a failure it stays, so that the restore can be continued.
  const left = isBrought
    ? (await autopilot.part(GuestArchives).remove(id)).map(() => undefined).unwrapOr(id)
    : undefined
  if (left !== undefined) await command.warning(`${left} is not needed any more, but could not be deleted`)
  return restored
}
