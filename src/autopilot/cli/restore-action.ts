import {err, ok, safeTry, type Result, type ResultAsync} from 'neverthrow'
import {expandHome} from '../../config/locations.js'
import {defined} from '../../domain/defined.js'
import {fail, type Failure} from '../../domain/failure.js'
import {homelab, inSequence, type Advice} from '../../domain/text/advice.js'
import {backupWarnings, shortBackupId} from '../backup/catalog/selection.js'
import {problemOf} from '../backup/catalog/verdict.js'
import {externalRefusal, isExternalBackup} from '../backup/external.js'
import {reachableBackups} from '../backup/lookup.js'
import type {RestoreJob} from '../backup/restore-job.js'
import {previewRestore} from '../backup/restore-preview.js'
import type {Autopilot} from '../core/autopilot.js'
import type {RestoreCapabilities, RestoreTarget} from '../core/drivers/restorer.js'
import {folderHost, resolveTarget} from '../core/settings/host-folder.js'
import type {ServiceSettings} from '../core/settings/settings.js'
import type {Backup} from '../core/state/catalog-records.js'
import {isPlainPath} from '../platforms/files/in-place/tree.js'
import {anyReplica} from '../platforms/files/replicas.js'
import {findPart} from '../restore/browse/listing.js'
import {chooseForRestore} from '../restore/choice.js'
import {questionTexts} from '../restore/question.js'
import {PageClock} from '../server/dashboard/data/page-clock.js'
import {selectedPaths, selectionFields} from '../server/dashboard/selection.js'
import type {ActionPlan, Alternative, Field} from '../server/dashboard/site.js'
import {newerDataText} from './backup-question.js'
import {unusedFolder} from './unused-folder.js'

export interface RestoreEngine {
  /** Starts a restore in the background, and returns its run ID. */
  restore(service: ServiceSettings, order: RestoreJob): Result<string, Failure>
  /** The folder under which the dashboard proposes to put restored files. */
  readonly home: string
}

/**
 * The values of the dashboard's restore form: `backup`, `as`, `to` and the selected paths. An empty string means the
 * default. Files are restored to another folder only if `to` is present.
 */
type Form = Readonly<Record<string, string>>

/** The destination of a restore, together with the texts and form fields that belong to it. */
interface TargetChoice extends Pick<ActionPlan, 'effect' | 'fields' | 'hidden' | 'label'> {
  readonly target: RestoreTarget
  /** The flags of each command that is needed for the same result. */
  readonly commands: readonly (readonly string[])[]
}

const MAX_NAMES = 20

/**
 * Plans a restore for the dashboard, as `autopilot restore` does. Fails with `usage` for an invalid selection.
 * @param attempt the number in the name that is proposed for a new guest
 */
export function planRestoreAction(
  autopilot: Autopilot,
  engine: RestoreEngine,
  service: ServiceSettings,
  typed: Form,
  inPlace: boolean,
  attempt = 1,
): ResultAsync<ActionPlan, Failure> {
  const form: Form = {as: `${service.name}-restored${attempt === 1 ? '' : `-${attempt}`}`, ...typed}
  const {home, restore} = engine
  const id = form['backup'] || undefined
  const {capabilities} = autopilot.drivers.source(service)
  return safeTry(async function* () {
    const [file] = (inPlace && selectedPaths(form)) || []
    const choice = inPlace ? inPlaceChoice(file) : yield* targetOf(autopilot, service, form, home)
    const {commands, fields = [], target, ...texts} = choice
    const scope = {paths: file === undefined ? target.missing : [file], isMissingOnly: target.missing !== undefined}
    const {found, gaps, isInDoubt, verdict} = yield* chooseForRestore(autopilot, service, {
      ...scope,
      isExact: true,
      withExternal: true,
      ...defined({id}),
    })
    const clock = new PageClock(autopilot.timing.now(), autopilot.settings.timeZone)
    if ('offers' in verdict) {
      const {options, reasons} = questionTexts(verdict, (time) => clock.dateAndAge(time), scope.isMissingOnly)
      const newerData = newerDataText(capabilities, inPlace, scope.isMissingOnly, options)
      const page = inPlace ? 'do/restore-in-place' : 'do/restore'
      return ok<ActionPlan>({
        text: [...reasons, 'Choose the backup to restore.', newerData].join('\n'),
        warnings: gaps,
        command: restoreCommands([service.name], commands),
        alternatives: options.map(({choice: {backup}, text, toFolder}, index) => ({
          text: `Use backup ${index + 1}`,
          reason: `${text}.`,
          page,
          query: {...typed, backup: backup.id, ...(toFolder && {to: ''})},
        })),
        isEmpty: true,
        begin: () => fail('usage', 'no backup is chosen', {hint: 'Go back, and choose one of the backups'}),
      })
    }

    const isExternal = isExternalBackup(verdict.backup)
    if (isExternal && target.target === undefined) {
      return err(externalRefusal(verdict.backup, unusedFolder(autopilot, service, home), file))
    }

    let order: RestoreJob = {...target, from: verdict.backup}
    const read = anyReplica(autopilot, service)
    const plan = await read(verdict.backup, (from) =>
      safeTry(async function* () {
        const part =
          file === undefined ? undefined : yield* findPart(autopilot, service, from, {wanted: file, isExact: true})
        // A second attempt at a guest would have to know the tasks and the safety copy of the first.
        order = {...target, from, ...defined({part}), ...(capabilities.toFolder && {mayUseCopies: true})}
        return previewRestore(autopilot, service, order, id !== undefined, true, (time) => clock.text(time))
      }),
    )
    const backup = order.from
    const shown = {
      ...texts,
      command: restoreCommands([service.name, '--backup', shortBackupId(backup.id)], commands),
      fields: [backupField(clock, reachableBackups(autopilot, service, found), backup, isInDoubt), ...fields],
    }
    const isTaken = plan.isErr() && plan.error.kind === 'already-exists' && target.as !== undefined
    if (isTaken && typed['as'] === undefined && attempt < MAX_NAMES) {
      return planRestoreAction(autopilot, engine, service, typed, inPlace, attempt + 1)
    }

    // An error page would have no field in which to choose another name or folder.
    if (plan.isErr() && (isTaken || (plan.error.kind === 'no-capacity' && target.target !== undefined))) {
      const text = `${plan.error.message}\nChoose ${isTaken ? 'another name' : 'a folder on a larger disk'}.`
      return ok<ActionPlan>({...shown, text, isEmpty: true, begin: () => err(plan.error)})
    }

    const {confirmation, missing, text, warnings} = yield* plan
    const isEmpty = missing?.folders.length === 0 && missing.unknown === undefined
    const ofBackup = [...backupWarnings(backup, autopilot.timing.now()), ...warnings]
    return ok({
      ...shown,
      text,
      // The files of a running application change constantly, so their list could never be confirmed in time.
      ...(capabilities.startsService && {comparedText: String(text).split('\n')[0]!}),
      warnings: [...gaps, ...verdict.warnings, ...ofBackup],
      // The form names its backup, so the warnings about how that was chosen do not come again.
      comparedWarnings: [...verdict.doubts.map(({message}) => message), ...ofBackup],
      alternatives: isExternal ? [] : alternativesTo(order, capabilities, isEmpty, id),
      isEmpty,
      ...(confirmation !== undefined && {answer: confirmation.name ?? service.name}),
      begin: () => restore(service, order),
    })
  })
}

function restoreCommands(words: readonly string[], commands: TargetChoice['commands']): Advice {
  const [first, ...others] = commands.map((flags) => homelab`autopilot restore ${words} ${flags}`)
  return inSequence(first!, ...others)
}

/** @param backup the ID that the user has chosen. Passing on any other would settle the doubts of the linked restore. */
function alternativesTo(
  {inPlace, missing}: RestoreJob,
  {partInPlace}: RestoreCapabilities,
  isEmpty: boolean,
  backup: string | undefined,
): Alternative[] {
  const query = defined({backup})
  if (missing !== undefined) {
    const reason = isEmpty ? 'Files that were deleted before this backup are in older backups.' : undefined
    return [
      {text: 'Browse deleted files, also in older backups', page: 'files', query, reason},
      {text: 'Restore everything to a folder instead', page: 'do/restore', query: {...query, to: ''}},
      {text: 'Restore everything in place instead', page: 'do/restore-in-place', query},
    ]
  }

  const text = partInPlace ? 'Restore only missing files instead' : 'Restore without overwriting instead'
  const safe = {text, page: 'do/restore', query}
  const exact = {text: 'Restore in place instead', page: 'do/restore-in-place', query}
  if (inPlace) return [safe]
  return partInPlace ? [safe, exact] : [exact]
}

/**
 * Returns the form field that selects the backup. It always holds a specific ID, because a newer backup may appear
 * before the user confirms.
 */
function backupField(
  clock: PageClock,
  found: readonly Backup[],
  chosen: Backup,
  isInDoubt: (id: string) => boolean,
): Field {
  const options = [chosen, ...found.filter(({from, run}) => from === undefined && run !== chosen.run)]
    .sort((a, b) => b.time - a.time)
    .map((backup) => {
      const {heldBy, id, place, state, time} = backup
      const words = [
        clock.dateAndAge(time),
        place && `copy in ${place}`,
        heldBy && 'held',
        state !== 'ok' && state,
        problemOf(backup) && 'has a problem',
        isInDoubt(id) && 'in doubt',
      ]
      return [id, words.filter(Boolean).join(', ')] as const
    })
  return {name: 'backup', label: 'Backup', value: chosen.id, options}
}

/** @param file the only file or folder to restore */
function inPlaceChoice(file: string | undefined): TargetChoice {
  const target = {inPlace: true}
  if (file === undefined) return {target, commands: [['--in-place']], effect: 'The backup replaces the current data.'}
  return {
    target,
    commands: [['--in-place', '--path', file]],
    label: 'Restore this version',
    effect: 'The backup replaces only this path. The current version is moved aside.',
    hidden: selectionFields([file]),
  }
}

function targetOf(
  autopilot: Autopilot,
  service: ServiceSettings,
  form: Form,
  home: string,
): Result<TargetChoice, Failure> {
  const {capabilities} = autopilot.drivers.source(service)
  const {asNewGuest, partInPlace} = capabilities
  const [as = '', to] = [form['as']?.trim(), form['to']?.trim()]
  if (asNewGuest) {
    return ok({
      target: {inPlace: false, ...(as !== '' && {as})},
      commands: [as === '' ? [] : ['--as', as]],
      effect: 'The backup is restored as a new guest, and the current data stays unchanged.',
      fields: [{name: 'as', label: 'Name of the new guest', value: as}],
    })
  }

  if (partInPlace && to === undefined) return missingFiles(selectedPaths(form) ?? ['/'])

  const host = folderHost(service, capabilities)
  const label = host === undefined ? 'Folder on this machine' : 'HOST:DIR, or a folder on this machine'
  return resolveTarget(to ? expandHome(to, home) : unusedFolder(autopilot, service, home), host, home).map(
    (folder) => ({
      target: {inPlace: false, target: folder},
      commands: [['--to', folder]],
      label: 'Restore to a folder',
      effect: 'The backup is restored to a new folder, and the current data stays unchanged.',
      fields: [{name: 'to', label, value: folder}],
    }),
  )
}

function missingFiles(paths: readonly string[]): Result<TargetChoice, Failure> {
  if (paths.length === 0) {
    return fail('usage', 'no file is selected', {hint: 'Go back, and select the files to restore'})
  }

  const invalid = paths.find((file) => !isPlainPath(file))
  if (invalid !== undefined) {
    return fail('usage', `"${invalid}" is not a path in a backup`, {hint: 'Select the files in the file browser'})
  }

  return ok({
    target: {inPlace: false, missing: paths},
    commands: paths.map((file) => (file === '/' ? [] : ['--path', file])),
    label: 'Restore missing files',
    effect: 'Missing files are put back. Files that exist stay unchanged.',
    hidden: selectionFields(paths),
  })
}
