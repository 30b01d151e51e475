import fs from 'node:fs'
import path from 'node:path'
import {ok, safeTry, type Result} from 'neverthrow'
import {defined} from '../../domain/defined.js'
import type {Failure} from '../../domain/failure.js'
import type {Autopilot} from '../core/autopilot.js'
import type {Async} from '../core/drivers/payload.js'
import type {RestoreCapabilities, RestoreTarget} from '../core/drivers/restorer.js'
import {backupWarnings} from '../backup/catalog/selection.js'
import {PageClock} from '../server/dashboard/data/page-clock.js'
import type {ActionPlan, Field} from '../server/dashboard/site.js'
import {problemOf} from '../backup/catalog/verdict.js'
import {knownBackups} from '../backup/lookup.js'
import {chooseForRestore} from '../restore/choice.js'
import {RestoreRuns, type RestoreJob} from '../backup/restore.js'
import type {ServiceSettings} from '../core/settings/settings.js'
import {primaryTarget} from '../core/settings/target.js'
import {heldBefore, heldWarning} from './held-backups.js'
import type {Backup} from '../core/state/catalog-records.js'

export interface RestoreEngine {
  /** Starts a restore in the background, and returns its run ID. */
  restore(service: ServiceSettings, order: RestoreJob): Result<string, Failure>
  /** Returns the command line of an autopilot command. */
  command(...words: readonly string[]): string
  /** The folder under which the dashboard proposes to put restored files. */
  readonly home: string
}

/** The values of the dashboard's restore form. An empty string means the default. */
interface Form {
  readonly inPlace: boolean
  readonly backup?: string
  readonly as?: string
  readonly to?: string
}

/** The destination of a restore, together with the CLI flags and form fields that select it. */
interface TargetChoice {
  readonly target: RestoreTarget
  readonly flags: readonly string[]
  readonly fields: readonly Field[]
}

/** Plans a restore for the dashboard, as `autopilot backup restore` does. */
export function planRestore(
  autopilot: Autopilot,
  {command, home, restore}: RestoreEngine,
  service: ServiceSettings,
  form: Form,
): Async<ActionPlan> {
  const id = form.backup || undefined
  const {capabilities} = autopilot.drivers.source(service)
  const {fields, flags, target} = targetOf(form, capabilities, `${service.name}-restored`, home)
  return safeTry(async function* () {
    const {backup, problem, skipped} = yield* chooseForRestore(autopilot, service, defined({id}))
    const order = {...target, from: backup}
    const {confirmation, text, warnings} = yield* autopilot.part(RestoreRuns).preview(service, order, id !== undefined)
    const held = heldBefore(autopilot, service, backup).map((hold) => heldWarning(hold))
    const reasons = [skipped, problem].filter((reason) => reason !== undefined)
    return ok({
      text,
      warnings: [...reasons, ...backupWarnings(backup, autopilot.timing.now()), ...held, ...warnings],
      command: command('backup', 'restore', service.name, '--backup', backup.id, ...flags),
      fields: [backupField(autopilot, service, backup), ...fields],
      ...(confirmation !== undefined && {answer: confirmation.name ?? service.name}),
      begin: () => restore(service, order),
    })
  })
}

/**
 * Returns the form field that selects the backup. It always holds a specific ID, because a newer backup may appear
 * before the user confirms.
 */
function backupField(autopilot: Autopilot, service: ServiceSettings, chosen: Backup): Field {
  const known = knownBackups(autopilot, primaryTarget(autopilot.settings, service))
  const clock = new PageClock(autopilot.timing.now(), autopilot.settings.timeZone)
  const options = [chosen, ...known.filter(({id}) => id !== chosen.id)]
    .sort((a, b) => b.time - a.time)
    .map((backup) => {
      const {heldBy, id, state, time} = backup
      const words = [
        clock.dateAndAge(time),
        heldBy && 'held',
        state !== 'ok' && state,
        problemOf(backup) && 'has a problem',
      ]
      return [id, words.filter(Boolean).join(', ')] as const
    })
  return {name: 'backup', label: 'Backup', value: chosen.id, options}
}

function targetOf(form: Form, {asNewGuest}: RestoreCapabilities, defaultName: string, home: string): TargetChoice {
  if (form.inPlace) return {target: {inPlace: true}, flags: ['--in-place'], fields: []}
  if (asNewGuest) {
    const {as = defaultName} = form
    const fields = [{name: 'as', label: 'Name of the new guest', value: as}]
    if (as === '') return {target: {inPlace: false}, flags: [], fields}
    return {target: {inPlace: false, as}, flags: ['--as', as], fields}
  }

  const folder = form.to ? path.resolve(home, form.to) : unusedFolder(home, defaultName)
  return {
    target: {inPlace: false, target: folder},
    flags: ['--to', folder],
    fields: [{name: 'to', label: 'Folder on this machine', value: folder}],
  }
}

function unusedFolder(home: string, name: string): string {
  for (let number = 1; ; number++) {
    const folder = path.join(home, number === 1 ? name : `${name}-${number}`)
    if (!fs.existsSync(folder)) return folder
  }
}
