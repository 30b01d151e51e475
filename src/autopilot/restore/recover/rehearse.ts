import {err, type Result} from 'neverthrow'
import {fail, type Failure} from '../../../domain/failure.js'
import type {Autopilot} from '../../core/autopilot.js'
import {bundleTargets, PRIMARY, storesFiles} from '../../core/settings/target.js'
import {missingLogins} from '../kit/printed.js'
import {Survival} from '../survival/survival.js'
import {openRecovery} from './open.js'
import {planRecovery} from './plan.js'
import type {RecoveryHost} from './read-bundle.js'
import type {PlannedService, RecoveryPlan} from './types.js'

/**
 * Plans a dry run of a disaster recovery. It reads the backed-up configuration from a secondary destination, or from
 * the primary one if no other can store it. Fails with `not-found` if no destination stores the configuration. Also
 * returns the failures of `openRecovery`.
 */
export async function rehearseRecovery(
  host: RecoveryHost,
  autopilot: Autopilot,
): Promise<Result<RecoveryPlan, Failure>> {
  if (bundleTargets(autopilot.settings).length === 0) {
    return fail('not-found', 'cannot rehearse a recovery: no destination holds a recovery bundle (config backup)', {
      hint: 'Set backup.root or add a restic repository to backup.copies, and leave backup.export_cluster on. Without a recovery bundle, the cluster settings cannot be recovered',
    })
  }

  const copies = autopilot.settings.copies
    .filter(({backup, isPaused}) => !isPaused && storesFiles(backup))
    .map(({name}) => name)
  const failures: Failure[] = []
  for (const from of copies.length === 0 ? [PRIMARY] : copies) {
    const source = {from}
    const opened = await openRecovery(host, source)
    if (opened.isOk()) {
      const plan = await planRecovery({
        autopilot,
        bundle: {...opened.value.bundle, warnings: await missingLogins(autopilot)},
        request: {source, map: [], only: []},
        isRehearsal: true,
      })
      return plan.isOk() ? withLostParts(autopilot, plan.value) : plan
    }

    failures.push(opened.error)
  }

  return err(failures[0]!)
}

/** Adds the lost parts of each restored service. If it comes from a copy, its primary destination counts as lost. */
async function withLostParts(autopilot: Autopilot, plan: RecoveryPlan): Promise<Result<RecoveryPlan, Failure>> {
  const restored = new Map(
    plan.services.filter(({action}) => action === 'restore').map((planned) => [planned.name, planned]),
  )
  const services = autopilot.settings.services.filter(({name}) => restored.has(name))
  const isLeft = (service: string, destination: string): boolean =>
    destination !== PRIMARY || restored.get(service)?.backup?.place === undefined
  const forecast = await new Survival(autopilot).withoutOriginals(services, isLeft)

  return forecast.map((survivors) => {
    function withLosses(planned: PlannedService): PlannedService {
      const {lostParts = []} = survivors.find(({service}) => service === planned.name) ?? {}
      const lost = lostParts
        .filter(({state}) => state !== 'unknown')
        .map(({name, reason, state}) => ({
          name,
          reason: String(reason),
          ...(state === 'intended' && {isIntended: true as const}),
        }))
      return {...planned, lost}
    }

    const doubts = survivors
      .filter(({state}) => state === 'unknown')
      .map(({problem = '', service}) => ({subject: service, message: problem}))
    return {...plan, services: plan.services.map(withLosses), warnings: [...plan.warnings, ...doubts]}
  })
}
