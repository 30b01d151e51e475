import path from 'node:path'
import {Flags} from '@oclif/core'
import {ok, okAsync, ResultAsync, safeTry, type Result} from 'neverthrow'
import {runChange} from '../../cli/change.js'
import {backupMomentFlag, textFlag} from '../../cli/flags.js'
import type {FlagValues} from '../../cli/list-command.js'
import {isDamageInLog} from '../../domain/backup/damage.js'
import {defined} from '../../domain/defined.js'
import {EXIT_CODES, type Failure} from '../../domain/failure.js'
import {joinProse, prose, type Advice, type Prose} from '../../domain/text/advice.js'
import {counted} from '../../domain/text/lines.js'
import {formatTime} from '../../domain/time/format.js'
import {momentAt} from '../../domain/time/moment.js'
import type {GuestRestorePlan} from '../../services/backup/restore.js'
import {makePlan} from '../../services/operation/plan.js'
import {isDataLoss} from '../backup/catalog/findings.js'
import {backupWarnings, isNewer, isTrusted, shortBackupId} from '../backup/catalog/selection.js'
import {externalRefusal, isExternalBackup} from '../backup/external.js'
import {chooseBackup, heldBackups, knownBackups, skippedWarnings} from '../backup/lookup.js'
import type {RestoreJob} from '../backup/restore-job.js'
import {checkPartInPlace, previewRestore} from '../backup/restore-preview.js'
import {runRestore} from '../backup/restore.js'
import type {Autopilot} from '../core/autopilot.js'
import type {RestoreResult, RestoreTarget} from '../core/drivers/restorer.js'
import {restoreOutput} from '../core/runs/output.js'
import {Transfers} from '../core/runs/transfers.js'
import {isHostFolder} from '../core/settings/host-folder.js'
import type {ServiceSettings} from '../core/settings/settings.js'
import {isInCluster, targetsOf} from '../core/settings/target.js'
import type {Backup} from '../core/state/catalog-records.js'
import {confined} from '../platforms/files/confinement/confinement.js'
import {checkFolderSpace} from '../platforms/files/folder-space.js'
import {anyReplica, onlyReplica, type ReplicaReader} from '../platforms/files/replicas.js'
import {clearFolder, isEmptyOrNew} from '../platforms/files/restore-files.js'
import {isReplicaAtFault} from '../platforms/files/unpack.js'
import {planPathRestore, type ChosenFile} from '../restore/browse/chosen-files.js'
import {findPart, type WantedPath} from '../restore/browse/listing.js'
import {chooseForRestore, optionsOf, type Choice, type Question} from '../restore/choice.js'
import {questionTexts} from '../restore/question.js'
import {askBackup, newerDataText, withDate} from './backup-question.js'
import type {AutopilotCommand} from './command.js'
import type {AnyRestore} from './output/runs.js'
import {unusedFolder} from './unused-folder.js'

/** Flags that select which backup a command uses. */
export const backupFlags = {
  before: backupMomentFlag({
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

export const undoFlag = Flags.boolean({
  description: 'Undo the last in-place restore of a file backup, and put back the files that the restore moved aside.',
  exclusive: ['as', 'backup', 'before', 'from', 'path', 'to'],
})

type BackupFlags = Partial<FlagValues<typeof backupFlags>>

/** Context of a command that operates on one backup of a service. */
interface BackupCommand {
  readonly command: AutopilotCommand
  readonly autopilot: Autopilot
  readonly service: ServiceSettings
  readonly flags: BackupFlags & {readonly path?: string | undefined}
  /** Returns the command line that repeats this command with another backup, and optionally into a folder. */
  readonly commandFor?: (backup: Backup, folder?: string) => Advice
}

export interface RestoreCommand extends BackupCommand {
  readonly commandFor: NonNullable<BackupCommand['commandFor']>
  readonly flags: BackupFlags & {
    readonly to?: string | undefined
    readonly path?: string | undefined
    readonly as?: string | undefined
    readonly 'allow-other-disk'?: boolean | undefined
    readonly 'in-place'?: boolean | undefined
    readonly overcommit?: boolean | undefined
    readonly yes: boolean
    readonly 'dry-run': boolean
  }
}

/** Returns the backup selected by the flags, and warns if it is unverified or otherwise doubtful. */
export async function chosenBackup(context: BackupCommand, {withExternal = false} = {}): Promise<Backup> {
  const {autopilot, command, flags, service} = context
  const request = {...requestOf(context), withExternal}
  const backup = await command.unwrap(chooseBackup(autopilot, service, request))
  if (flags.backup === undefined) await warnAboutSkipped(context, backup, request.before)
  return withWarnings(context, backup)
}

/** Prints the `skippedWarnings`. */
export async function warnAboutSkipped(
  {autopilot, command, service}: Omit<BackupCommand, 'flags'>,
  chosen: Backup,
  before = Infinity,
): Promise<void> {
  for (const warning of skippedWarnings(autopilot, service, chosen, before)) await command.warning(warning)
}

/** Warns if a backup was made after a loss that is still open, so that it may have the ruined files. */
export async function warnAboutLosses(
  {autopilot, command, service}: Omit<BackupCommand, 'flags'>,
  chosen: Backup,
): Promise<void> {
  for (const {backup, finding} of heldBackups(autopilot, service)) {
    if (!isDataLoss({kind: finding.code}) || !isNewer(chosen, backup)) continue

    const [id, held] = [shortBackupId(chosen.id), shortBackupId(backup.id)]
    await command.warning(`${id} was made after a loss, which holds the backup ${held}: ${finding.message}`)
  }
}

function requestOf({autopilot, flags}: BackupCommand): {before?: number; id?: string; from?: string} {
  const before = flags.before && momentAt(flags.before, autopilot.timing.now()).getTime()
  return defined({before, id: flags.backup, from: flags.from})
}

/**
 * Returns the backup to restore, and prints its warnings. If it lacks requested data, or is in doubt with nothing older
 * to offer, the command will exit with `partial`. Ends the command with `usage` if the user must choose, and cannot be asked.
 * `folder` is set if the user has chosen an offer that restores into a new folder.
 */
export async function backupToRestore(
  context: RestoreCommand,
): Promise<{backup: Backup; wasAsked: boolean; folder: string | undefined}> {
  const {autopilot, command, service} = context
  const request = {
    ...requestOf(context),
    paths: pathsOf(context),
    isMissingOnly: isMissingOnly(context),
    withExternal: true,
  }
  const {gaps, verdict} = await command.unwrap(chooseForRestore(autopilot, service, request))
  if (!('offers' in verdict)) {
    refuseExternalInPlace(context, verdict.backup)
    refuseBlindOverwrite(context, verdict, gaps)
  }

  for (const gap of gaps) await command.warning(gap)

  const {choice, folder} = 'offers' in verdict ? await settle(context, verdict) : {choice: verdict}
  const {backup, problem, warnings} = choice
  for (const warning of warnings) {
    await command.warning(warning === problem ? `the restore is incomplete: ${warning}` : warning)
  }

  if (problem !== undefined) command.endWith(EXIT_CODES.partial)
  return {backup: await withWarnings(context, backup), wasAsked: 'offers' in verdict, folder}
}

function refuseExternalInPlace({autopilot, command, flags, service}: RestoreCommand, backup: Backup): void {
  if (!isExternalBackup(backup) || flags.to !== undefined) return

  command.fail(externalRefusal(backup, unusedFolder(autopilot, service, command.runtime.cwd), flags.path))
}

/** Ends the command if nobody has chosen the backup that would overwrite a service, and it may be the wrong one. */
function refuseBlindOverwrite(context: RestoreCommand, {backup, doubts}: Choice, gaps: readonly string[]): void {
  const {autopilot, command, commandFor, flags, service} = context
  if (!flags['in-place'] || (flags.backup ?? flags.before ?? flags.from) !== undefined) return

  // Only the autopilot makes the backups of other services, so the catalog knows whether a newer one exists.
  const known = targetsOf(autopilot.settings, service).flatMap((target) => knownBackups(autopilot, target))
  const mayHaveNewer = isInCluster(service) || known.some((other) => isTrusted(other) && isNewer(other, backup))
  // Files are moved aside and can be put back. A guest loses its snapshots for good.
  const failedTest = isInCluster(service) ? doubts.find(({kind}) => kind === 'test') : undefined
  const reason = failedTest?.message ?? (mayHaveNewer ? gaps[0] : undefined)
  if (reason === undefined) return

  command.fail(
    'refused',
    `cannot overwrite ${service.name} with the backup from ${formatTime(backup.time)}: ${reason}`,
    {
      hint: prose`To use this backup anyway: ${commandFor(backup)}`,
      details: {reason: 'backup-in-doubt'},
    },
  )
}

/** True if a restore only puts back missing files. */
export function isMissingOnly({autopilot, flags, service}: RestoreCommand): boolean {
  const {asNewGuest, partInPlace} = autopilot.drivers.source(service).capabilities
  return partInPlace === true && !asNewGuest && flags.to === undefined && !flags['in-place']
}

function pathsOf({flags}: BackupCommand): string[] | undefined {
  return flags.path === undefined ? undefined : [flags.path]
}

async function settle(context: RestoreCommand, question: Question): Promise<{choice: Choice; folder?: string}> {
  const {autopilot, command, commandFor, flags, service} = context
  const {capabilities} = autopilot.drivers.source(service)
  const missingOnly = isMissingOnly(context)
  const {options, reasons} = questionTexts(question, formatTime, missingOnly)
  const newerData = newerDataText(capabilities, flags['in-place'] === true, missingOnly, options)
  const folder = unusedFolder(autopilot, service, command.runtime.cwd)
  if (command.prompt.possible && !flags.yes && command.format !== 'json') {
    const choice = await askBackup(command, service.name, question, newerData, missingOnly)
    return options.some((option) => option.choice === choice && option.toFolder) ? {choice, folder} : {choice}
  }

  const commands = options.map(
    ({choice, text, toFolder}) => prose`${text}: ${commandFor(choice.backup, toFolder ? folder : undefined)}`,
  )
  const lines = [`choose the backup of ${service.name} to restore`, ...reasons, newerData]
  return command.fail('usage', lines.join('\n'), {
    hint: joinProse(['Run one of these commands:', ...commands], '\n'),
    details: {reason: 'choice-needed', backups: options.map(({choice}) => choice.backup.id)},
  })
}

async function withWarnings({autopilot, command, flags}: BackupCommand, backup: Backup): Promise<Backup> {
  for (const doubt of backupWarnings(backup, autopilot.timing.now(), flags.from)) await command.warning(doubt)
  return backup
}

/** Returns the reader of a command, which falls back to other replicas unless `--from` selects one. */
export function readerOf({autopilot, command, flags, service}: BackupCommand): ReplicaReader {
  return flags.from === undefined ? anyReplica(autopilot, service, (text) => command.warning(text)) : onlyReplica
}

/** Runs an operation on a backup with `readerOf`. If no replica is readable, the hint names an older backup. */
export function withCopies<T>(
  context: BackupCommand,
  backup: Backup,
  use: (replica: Backup) => PromiseLike<Result<T, Failure>>,
): ResultAsync<T, Failure> {
  return readerOf(context)(backup, use).mapErr((failed) => withOlderBackupHint(context, backup, failed))
}

/** If a backup could not be read, adds the command that uses the next older backup to the failure. */
async function withOlderBackupHint(context: BackupCommand, backup: Backup, failed: Failure): Promise<Failure> {
  const {autopilot, commandFor, flags, service} = context
  // After a failed rollback, only the safety copy can restore the guest.
  const isDamaged = isReplicaAtFault(failed) || (isDamageInLog(failed) && failed.kind !== 'rollback-failed')
  if (commandFor === undefined || !isDamaged || autopilot.signal.aborted) return failed

  const request = {before: backup.time - 1, paths: pathsOf(context), ...defined({from: flags.from})}
  const older = await chooseForRestore(autopilot, service, request)
  if (older.isErr()) return failed

  const {backup: previous, doubts} = optionsOf(older.value.verdict).at(-1)!
  if (previous.from !== backup.from) return failed

  // The command names its backup, which settles any doubt, so the user must hear of it first.
  const caveat = doubts[0] === undefined ? '' : `The previous backup is in doubt: ${doubts[0].message}. `
  const hint = prose`${caveat}To restore the previous backup instead: ${commandFor(previous)}`
  return {...failed, hint: failed.hint === undefined ? hint : prose`${failed.hint}. ${hint}`}
}

/** Restores a backup to a folder, as a new guest or in place, and asks before anything is overwritten. */
export async function restoreBackup(context: RestoreCommand, chosen: Backup, where: RestoreTarget) {
  const {autopilot, command, flags, service} = context
  const {inPlace, target} = where
  const orderFor = (from: Backup, wanted: WantedPath | undefined): ResultAsync<RestoreJob, Failure> =>
    wanted === undefined
      ? okAsync({...where, from})
      : findPart(autopilot, service, from, wanted).map((part) => ({...where, from, part}))
  const {order, plan} = await command.unwrap(
    withCopies(context, chosen, (from) =>
      orderFor(from, flags.path === undefined ? undefined : {wanted: flags.path}).andThen((order) =>
        previewRestore(autopilot, service, order, flags.backup !== undefined, flags['dry-run'] || !flags.yes).map(
          (plan) => ({order, plan}),
        ),
      ),
    ),
  )
  const {from: backup, part} = order
  const wasEmpty = target !== undefined && !isHostFolder(target) && isEmptyOrNew(target)
  let summary: Prose = ''
  const restoreFrom = (from: Backup) =>
    safeTry(async function* () {
      // Clear the target folder before trying a copy, because the damaged backup may have left incomplete files.
      if (from !== backup && wasEmpty) yield* clearFolder(target, confined(autopilot, service).programs)

      // Look up the confirmed path again in a copy, because the copy may store hard links differently.
      const current = from === backup ? order : yield* orderFor(from, part && {wanted: part.path, isExact: true})
      const {summary: text, ...result} = yield* performRestore(context, current, plan.warnings)
      summary = text
      if (result.problems !== undefined) command.endWith(EXIT_CODES.partial)
      return ok(restoreOutput<AnyRestore>(result))
    })

  if (flags['dry-run'] && plan.isPartial) command.endWith(EXIT_CODES.partial)

  const {confirmation, text, warnings} = plan
  const preview = restoreOutput<typeof plan.preview | GuestRestorePlan['preview']>(plan.preview)
  const apply = () => withCopies(context, backup, restoreFrom)
  return runChange(command, makePlan({preview, warnings, destructive: confirmation !== undefined, apply}), flags, {
    planned: () => (inPlace ? withDate(text, backup) : text),
    done: () => summary,
    progress: `restore ${part?.path ?? shortBackupId(backup.id)}`,
    ...('target' in preview && {nameKey: 'target'}),
    ...defined({question: confirmation?.question, answer: confirmation?.name}),
  })
}

/** Restores one file or folder to a folder on this machine. */
export async function restorePath(context: RestoreCommand, chosen: Backup, wanted: string) {
  const {autopilot, command, flags, service} = context
  const choice = {folder: path.resolve(command.runtime.cwd, flags.to ?? '.'), wanted}
  const planFrom = (backup: Backup) =>
    planPathRestore(autopilot, service, backup, choice).map((plan) => ({...plan, backup}))
  const planned = await command.unwrap(withCopies(context, chosen, planFrom))
  const needed = {backup: planned.backup, part: planned.preview, overcommit: flags.overcommit === true}
  const {programs} = confined(autopilot, service)
  await command.unwrap(checkFolderSpace({host: undefined, programs}, choice.folder, needed))

  // If restoring fails, try the backup's other copies. Planning checks just the file list, so damaged file contents
  // might first be noticed here.
  const apply = (): ResultAsync<ChosenFile, Failure> =>
    withCopies(context, planned.backup, (backup) =>
      backup === planned.backup ? planned.apply() : planFrom(backup).andThen((plan) => plan.apply()),
    )
  const tracked = () => autopilot.part(Transfers).track({name: service.name, action: 'restoring'}, apply)
  return runChange(command, makePlan({preview: planned.preview, apply: tracked}), flags, {
    planned: ({path: from, target}) => `would restore ${from} to ${target}`,
    done: ({files, path: from, target}) =>
      `${from} restored to ${target}${files > 1 ? ` (${counted(files, 'file')})` : ''}`,
    progress: `restore ${wanted}`,
    nameKey: 'target',
  })
}

/**
 * Performs a restore that has already been planned and checked. Prints its warnings, except those that were already
 * `shown` with the plan.
 */
export function performRestore(
  {autopilot, command, service}: RestoreCommand,
  order: RestoreJob,
  shown: readonly Prose[] = [],
): ResultAsync<RestoreResult, Failure> {
  return new ResultAsync(runRestore(autopilot, service, order)).map(async (restored) => {
    // Print the warnings only for a file restore. A guest restore has already printed its own.
    const isFiles = autopilot.drivers.source(service).capabilities.toFolder
    const added = (restored.warnings ?? []).filter((warning) => !shown.map(String).includes(String(warning)))
    if (isFiles) for (const warning of added) await command.warning(warning)
    return restored
  })
}

/** Undoes a service's last in-place restore, after asking for confirmation. */
export async function undoRestore(context: RestoreCommand) {
  const {autopilot, command, flags, service} = context
  const source = autopilot.drivers.source(service)
  if (source.lastRestore === undefined) {
    return command.fail(
      'not-supported',
      `cannot undo a restore of ${service.name}: restores of guests and plugin services cannot be undone`,
    )
  }

  const {backup, id, part} = await command.unwrap(source.lastRestore())
  const order = {inPlace: true, undo: id, from: backup, ...defined({part})}
  const plan = await command.unwrap(previewRestore(autopilot, service, order, true))
  let summary: Prose = ''
  const apply = () =>
    performRestore(context, order).map(({summary: text, ...result}) => {
      summary = text
      return restoreOutput<AnyRestore>(result)
    })
  return runChange(
    command,
    makePlan({preview: restoreOutput(plan.preview), warnings: plan.warnings, destructive: true, apply}),
    flags,
    {
      planned: () => plan.text,
      done: () => summary,
      progress: `undo ${id}`,
      nameKey: 'target',
      ...defined({question: plan.confirmation?.question}),
    },
  )
}

/** Ends the command with a usage error if the restore flags do not fit the kind of service. */
export function checkRestoreFlags({autopilot, command, flags, service}: RestoreCommand): void {
  const {asNewGuest, hasFiles, toFolder} = autopilot.drivers.source(service).capabilities
  if (service.isRemoved && flags.to === undefined) {
    command.fail('usage', `${service.name} was removed, so its files can only be restored to another folder`, {
      hint: 'Use --to DIR',
    })
  }

  if (flags.as !== undefined && !asNewGuest) {
    command.fail('usage', '--as cannot be used with a file backup', {hint: 'Use --to DIR'})
  }

  const isPossible = flags.path === undefined ? flags.to === undefined || toFolder : hasFiles
  if (!isPossible) {
    command.fail('usage', `--to and --path are for files, but ${service.name} is a VM or container`, {
      hint: 'Use --as NAME',
    })
  }

  if (flags.path !== undefined && flags.to === undefined) {
    command.unwrap(checkPartInPlace(autopilot, service))
  }
}
