import {ok, safeTry, type Result, type ResultAsync} from 'neverthrow'
import {defined} from '../../../domain/defined.js'
import {fail, type Failure} from '../../../domain/failure.js'
import {homelab, prose} from '../../../domain/text/advice.js'
import {GuestRepository} from '../../../repositories/guest/guests.js'
import {PowerService} from '../../../services/guest/power.js'
import {GuestService} from '../../../services/lookup/guests.js'
import {skippedCheckText} from '../../core/settings/check-outcome.js'
import {isChecked} from '../../core/settings/health-check.js'
import {guestSelector, type ServiceChecks} from '../../core/settings/settings.js'
import {startTimeoutOf} from '../../core/settings/update.js'
import {awaitHealth} from '../../monitoring/await-health.js'
import {Monitor, type Checked} from '../../monitoring/monitor.js'
import {kindOf} from '../../platforms/service-kinds.js'
import type {Note} from '../bundle/bundle.js'
import {recordFirstStart, type ServiceWork} from './ownership.js'
import {dependsOn} from './plan.js'
import {resultOf} from './records.js'
import {stoppedText} from './stored-guests.js'
import {restoreStep, type StepResult} from './types.js'

/** How long the start of a recovered guest may take, in ms. */
const STARTUP_MS = 300_000

/**
 * Starts a recovered guest if it was running before the disaster, and waits for the service's health checks. Services
 * that are not guests were already started when they were restored.
 * Fails with `refused` if the service or a dependency was not restored. Also fails if the start or the health checks
 * fail.
 */
export function startService(work: ServiceWork): ResultAsync<StepResult, Failure> {
  const {autopilot, planned, run, service} = work
  const {action, guest, name} = planned
  return safeTry(async function* () {
    if (autopilot.state.step(run, restoreStep(name))?.outcome !== 'ok') {
      return fail('refused', 'the service was not started, because it was not restored')
    }

    const {held, split} = resultOf(autopilot.state, run, restoreStep(name))
    if (held !== undefined) return ok({message: 'no health check ran'})
    if (split?.ageConflict !== undefined) return ok({message: split.ageConflict.problem, hint: split.ageConflict.hint})

    if (guest?.wasRunning === false && planned.discovery !== undefined) {
      return ok({message: isKept(work) ? 'no health check ran' : stoppedText(planned.discovery)})
    }

    if (guest?.wasRunning === false) {
      return ok({
        message: isKept(work)
          ? 'no health check ran, because the guest was stopped on the old cluster'
          : 'the guest stays stopped, as it was on the old cluster',
      })
    }

    if (guest !== undefined && action === 'restore') {
      yield* checkDependencies(work)
      yield* startGuest(work)
    } else if (!isKept(work) && (planned.startsLater || isExpectedToRun(work))) {
      yield* checkDependencies(work)
      yield* await (kindOf(service).power?.('start', service, autopilot) ?? ok())
    }

    return await checkHealth(work)
  })
}

/**
 * Fails with `refused` if a service depends on another one that was not restored. Starting the service would be unsafe:
 * it might treat the dependency's data as deleted, and remove its own records of that data.
 */
export function checkDependencies({autopilot, plan, planned, run}: ServiceWork): Result<void, Failure> {
  const {settings, state} = autopilot
  const needed = new Set(dependsOn(settings, planned.name))
  // Backups of a node's system files do not count as dependencies. A recovery only extracts them to a separate folder,
  // so no service needs them to start.
  const isBack = (name: string): boolean =>
    state.step(run, restoreStep(name))?.outcome === 'ok' && resultOf(state, run, restoreStep(name)).held === undefined
  const missing = plan.services.find(({kind, name}) => kind !== 'system' && needed.has(name) && !isBack(name))
  const waiting = [...needed].find((name) => resultOf(state, run, restoreStep(name)).split?.ageConflict)
  if (waiting !== undefined) {
    return fail('refused', `not started, because its dependency ${waiting} was left stopped`, {
      hint: `Start ${waiting}, then run this recovery again`,
    })
  }

  if (missing === undefined) return ok()
  return fail('refused', `not started, because its dependency ${missing.name} was not restored`, {
    hint: `Restore ${missing.name}, then run this recovery again`,
  })
}

/**
 * True if a restored non-Proxmox guest should be started. There is no record of whether it was running, so assume that
 * it was if it has health checks.
 */
function isExpectedToRun({autopilot, service}: ServiceWork): boolean {
  const checks = autopilot.settings.monitoring.services.find(({name}) => name === service.name)
  return autopilot.drivers.source(service).capabilities.asNewGuest && checks !== undefined && isChecked(checks)
}

/**
 * True if the recovery skipped a service because its data existed. This is detected during planning or, if the host was
 * offline then, during the restore.
 */
function isKept({autopilot, planned, run}: ServiceWork): boolean {
  return planned.action === 'keep' || resultOf(autopilot.state, run, restoreStep(planned.name)).isKept === true
}

function startGuest({autopilot, planned, service}: ServiceWork): ResultAsync<void, Failure> {
  return safeTry(async function* () {
    const pve = yield* await autopilot.cluster()
    const guest = yield* pve.service(GuestService).find(...guestSelector({...service, vmid: planned.guest!.vmid}))
    await recordFirstStart(autopilot, pve, service, guest)
    const options = autopilot.installation.waitOptions(STARTUP_MS)
    const started = await pve.service(PowerService).power('start', guest, {}, options)
    // Ignore a start error if the guest is running anyway. An interrupted recovery or Proxmox high availability might
    // have started it at the same time.
    if (started.isErr() && (yield* pve.repository(GuestRepository).status(guest)) !== 'running') yield* started
    return ok()
  })
}

async function isRunning({autopilot, planned: {guest}, service}: ServiceWork): Promise<boolean> {
  if (guest === undefined) return false

  const {node, vmid} = guest
  const type = service.type === 'lxc' ? 'lxc' : 'qemu'
  const pve = await autopilot.cluster()
  const status = await pve.asyncAndThen((cluster) => cluster.repository(GuestRepository).status({node, type, vmid}))
  return status.isOk() && status.value === 'running'
}

async function checkHealth(work: ServiceWork): Promise<Result<StepResult, Failure>> {
  const {autopilot, planned} = work
  const {settings, signal, timing} = autopilot
  const checks = settings.monitoring.services.find(({name}) => name === planned.name)
  if (checks === undefined || !isChecked(checks)) return ok({message: 'the service has no health check'})
  // Query the guest's status directly. Monitoring uses the cluster's guest list, which can take ten seconds to show a
  // started guest as running.
  if (checks.checks.length === 0 && (await isRunning(work))) return ok({isHealthy: true, message: 'running'})

  let checked: Checked = {redirects: []}
  const read = async (): Promise<Checked> => {
    checked = await autopilot.part(Monitor).checkOnce(checks, {sharesLogin: true})
    return checked
  }

  // A restored guest needs time to boot, so retry its health checks for a while. A guest that was not restored is
  // checked only once.
  const timeoutMs = isKept(work) ? 0 : startTimeoutOf(work.service)
  const problem = await awaitHealth(read, {clock: timing, signal, timeoutMs})
  if (problem === undefined) return ok(passed(checks, checked))

  const canStart = isKept(work) && planned.kind === 'files' && kindOf(work.service).power !== undefined
  const hint = canStart ? prose`If it is stopped: ${homelab`autopilot start ${planned.name}`}` : undefined
  return fail('check-failed', `its health check fails: ${problem}`, defined({hint}))
}

/** Describes a service that has failed no health check. It is healthy unless every one of them was skipped. */
function passed({checks, name}: ServiceChecks, {redirects}: Checked): StepResult {
  if (redirects.length === 0) {
    return {isHealthy: true, message: checks.length === 0 ? 'running' : 'its health checks pass'}
  }

  const manual = redirects.map((problem): Note => ({
    subject: name,
    message: skippedCheckText(problem),
    kind: 'warning',
  }))
  return redirects.length < checks.length
    ? {isHealthy: true, message: 'its other health checks pass', manual}
    : {message: 'no health check reaches the application', manual}
}
