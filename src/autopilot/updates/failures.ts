import {failure, type Failure} from '../../domain/failure.js'
import {commandLinesIn, homelab, joinProse, mapText, prose, sentences, type Prose} from '../../domain/text/advice.js'
import {formatTimeWithZone} from '../../domain/time/format.js'
import {shortBackupId} from '../backup/catalog/selection.js'
import type {ServiceSettings} from '../core/settings/settings.js'
import type {RollbackPoint} from '../core/settings/update.js'
import type {RestoredData} from './rollback.js'

/** @param isConfirmed true if a health check of the application itself has passed since */
export function notInstalled(
  name: string,
  problem: string,
  rollbackPoint: RollbackPoint | undefined,
  isConfirmed: boolean,
): Failure {
  const state = isConfirmed ? 'but the service still works' : 'and no health check tests the application'
  return failure('task-failed', `the update of ${name} failed, ${state}: ${problem}`, {
    hint:
      rollbackPoint === undefined
        ? prose`To try again: ${homelab`autopilot update ${name}`}`
        : prose`To undo what was installed: ${homelab`autopilot rollback ${name}`}`,
  })
}

interface Undone {
  readonly restored: RestoredData | undefined
  /** The period whose data the rollback has taken back, such as `from … to …`. Absent if it has kept the data. */
  readonly period: string | undefined
  readonly notes: readonly Prose[]
}

export function rolledBack(name: string, problem: string, {notes, period, restored}: Undone): Failure {
  const message = sentences(
    `${name} did not work after its update, which was undone: ${problem}`,
    restored !== undefined &&
      `The old version did not work with the changed data, so backup ${shortBackupId(restored.backup)} from just before the update was restored`,
    period !== undefined && `All changes to its data ${period} were undone too`,
  )
  if (restored === undefined) {
    const check = prose`To see what is available: ${homelab`autopilot update ${name} --check`}`
    return failure('rolled-back', String(message), {hint: notes.length === 0 ? check : sentences(...notes)})
  }

  const summary = joinProse([restored.summary, ...notes], '\n')
  return failure('rolled-back', String(message), {
    hint: mapText(summary, (part) => part.replaceAll('\n', '\n  ')),
    details: {restored},
  })
}

export function cannotUndo(service: ServiceSettings, problem: string): Failure {
  return failure(
    'rollback-failed',
    `${service.name} does not work after its update, and there is no rollback point: ${problem}`,
    {hint: prose`Repair the service manually. ${restoreHint(service)}`},
  )
}

export function tooLateToRollBack(name: string, problem: string, {time}: RollbackPoint): Failure {
  return failure(
    'rollback-failed',
    `${name} does not work after its update of ${formatTimeWithZone(time)}, which was not undone: ${problem}`,
    {hint: prose`To roll back (all data stored since the update will be lost): ${homelab`autopilot rollback ${name}`}`},
  )
}

export function notUndone(service: ServiceSettings, problem: string, {hint, message}: Failure): Failure {
  const suggested = commandLinesIn(hint).flatMap(({commands}) => commands)
  const namesBackup = suggested.some(
    ([, topic, command, name]) => topic === 'autopilot' && command === 'restore' && name === service.name,
  )
  return failure(
    'rollback-failed',
    `${service.name} does not work after its update (${problem}), and the rollback failed: ${message}`,
    {hint: sentences(hint, !namesBackup && restoreHint(service))},
  )
}

function restoreHint({name}: ServiceSettings): Prose {
  return prose`To restore the latest backup: ${homelab`autopilot restore ${name} --in-place`}`
}
