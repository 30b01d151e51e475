import type {Autopilot} from '../core/autopilot.js'
import type {RunOptions, RunResult} from '../core/runs/definition.js'
import {targetNamed} from '../core/settings/target.js'
import type {ServiceResult} from './backup.js'
import {targetStatus} from './catalog/target-status.js'
import {CopyRuns} from './copy.js'
import {withDeletedCopies} from './deleted-copies.js'
import {allCopyTargets, dueCopies} from './due-copies.js'
import {copiesAhead} from './running-copies.js'
import {refreshTargets} from './verify.js'

export interface BackupsWithCopies extends RunResult<ServiceResult> {
  /** The failed copies, except those that wait for an unplugged disk and are not yet overdue. */
  readonly failedCopies: RunResult<never>['results']
}

/**
 * After a backup run, copies the new backups to all destinations that have no schedule of their own. Adds the copies
 * to the run's results. If the daemon has begun to copy these backups, this waits for it. It does not wait for the copy
 * of an earlier backup, which may take days.
 */
export async function copyNewBackups(
  autopilot: Autopilot,
  {results, run}: RunResult<ServiceResult>,
  options: RunOptions,
): Promise<BackupsWithCopies> {
  // The results of a resumed run lack the services that were done before the interruption.
  const names = new Set(autopilot.state.steps(run).map(({service}) => service))
  const due = dueCopies(autopilot).filter(
    ({destination, service}) => destination.schedule === undefined && names.has(service.name),
  )
  const postponed = due.filter((target) => copiesAhead(autopilot, target).some((backup) => backup.run !== run))
  const ready = due.filter((target) => !postponed.includes(target))
  const runner = autopilot.part(CopyRuns)
  const copied = ready.length === 0 ? [] : (await runner.start(ready, {...options, waitsForLock: true})).results
  await refreshTargets(
    autopilot,
    allCopyTargets(autopilot).filter(({destination}) => destination.isSynced),
  )

  const withCopies = results.map((result) => {
    const own = copied.filter(({target}) => target.startsWith(`${result.target}@`))
    const delays = postponed
      .filter(({service}) => service.name === result.target)
      .map(({destination}) => `not copied to ${destination.name} yet: an earlier copy is still running`)
    const deletedCopies = own
      .filter((copy) => copy.ok)
      .map(({value}) => ({place: value.place, deleted: value.deleted}))
      .filter(({deleted}) => deleted.length > 0)
    if (!result.ok) return {...result, error: withDeletedCopies(result.error, deletedCopies)}
    if (own.length === 0 && delays.length === 0) return result

    const copies = own.filter((copy) => copy.ok).map(({value}) => value.place)
    const copyWarnings = own.flatMap((copy) =>
      copy.ok
        ? (copy.value.warnings ?? [])
        : `not copied to ${targetNamed(autopilot.settings, copy.target)?.destination.name}: ${copy.error.message}`,
    )
    const warnings = [...(result.value.warnings ?? []), ...copyWarnings, ...delays]
    const value = {...result.value, copies, ...(deletedCopies.length > 0 && {deletedCopies})}
    return {...result, value: {...value, ...(warnings.length > 0 && {warnings})}}
  })
  const failedCopies = copied
    .filter((copy) => !copy.ok)
    .filter((copy) => {
      const target = due.find(({name}) => name === copy.target)
      const isUnplugged = target !== undefined && copy.error.details?.reason === 'folder-away'
      return !isUnplugged || targetStatus(autopilot, target, autopilot.timing.now()).isOverdue
    })
  return {run, results: withCopies, failedCopies}
}
