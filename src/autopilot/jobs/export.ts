import os from 'node:os'
import {errAsync, ok, safeTry} from 'neverthrow'
import type {Failure} from '../../domain/failure.js'
import {DAY_MS, formatDuration} from '../../domain/time/duration.js'
import type {Autopilot} from '../autopilot.js'
import {withCleanup, type Async} from '../catalog/payload.js'
import type {FindingDraft, Label, Receipt} from '../catalog/records.js'
import {targetStatus} from '../catalog/target-status.js'
import {addressOf} from '../programs/program.js'
import {isAway, newRunId} from '../settings/run.js'
import type {ServiceSettings} from '../settings/settings.js'
import {copyTargets, primaryTarget, type Target} from '../settings/target.js'
import type {ServiceResult} from './backup.js'
import {newestIntact} from './backups.js'
import {reportFindings, scopeOf} from './findings.js'
import {maintainTarget} from './maintenance.js'
import {copyExport} from './replicate.js'
import {scanTarget} from './scan.js'
import {recordStored, storeReplica} from './store.js'

/** A little less than a day, so that a nightly job that starts a minute early does not skip its export. */
const DAILY_MS = 22 * 3_600_000

/**
 * Stores an export of the cluster, applies the retention policy, and copies it to the destinations without their own schedule.
 * An export is no recorded run, because repeating it is cheaper than resuming it. It is not compared with the previous one, because
 * a deleted resource is no loss of data. Fails with `locked` while another export is running.
 */
export function storeExport(autopilot: Autopilot, service: ServiceSettings): Async<ServiceResult> {
  const {settings, state, timing} = autopilot
  const target = primaryTarget(settings, service)
  const run = newRunId(timing.now(), () => timing.random())
  const locked = state.lock(run, target.name)
  if (locked.isErr()) return errAsync(locked.error)

  const stored = safeTry(async function* () {
    const receipt = yield* storeNew(autopilot, target, run).orTee((failed) => review(autopilot, target, failed))
    review(autopilot, target, undefined)
    const {deleted, warnings: ofPruning} = await maintainTarget(autopilot, {target, time: receipt.time})
    const targets = copyTargets(settings, [service]).filter(({destination}) => destination.schedule === undefined)
    const {copies, warnings: ofCopying} = await copyExport(autopilot, run, targets)
    const warnings = [...ofPruning, ...ofCopying]
    const {components: leftOut = [], id: backup, sizeBytes, time} = receipt
    return ok({
      service: service.name,
      run,
      backup,
      time: new Date(time).toISOString(),
      sizeBytes,
      deleted,
      ...(warnings.length > 0 && {warnings}),
      ...(leftOut.length > 0 && {leftOut}),
      ...(targets.length > 0 && {copies}),
    })
  })
  return withCleanup(stored, async () => state.unlock(run, target.name))
}

/** True unless there is an intact export from the last day. */
export function isExportDue(autopilot: Autopilot, service: ServiceSettings): boolean {
  const newest = newestIntact(autopilot, primaryTarget(autopilot.settings, service))
  return newest === undefined || Math.abs(autopilot.timing.now() - newest.time) >= DAILY_MS
}

/** Returns what is wrong with the exports, from the catalog. It never changes the state of a service. */
export function exportNotes(autopilot: Autopilot): string[] {
  const {catalog, settings, timing} = autopilot
  const {clusterExport: service} = settings
  if (service === undefined) return []
  const {ageSeconds = 0, isOverdue, newest} = targetStatus(autopilot, primaryTarget(settings, service), timing.now())
  const notes = catalog.openFindings(service.name).map(({message, nextStep}) => `${message}. ${nextStep}`)
  if (notes.length === 0 && isOverdue && ageSeconds * 1000 > 2 * DAY_MS)
    notes.push(`the last export of the cluster is ${formatDuration(ageSeconds)} old. ${retryStep(service)}`)

  const gaps = newest?.components ?? []
  for (const cause of new Set(gaps.map(({leftOut}) => leftOut))) {
    const kinds = gaps.filter(({leftOut}) => leftOut === cause)
    const text = `the last export of the cluster is incomplete (${kinds.map(({name}) => name).join(', ')}): ${cause}`
    notes.push([text, kinds[0]?.remedy].filter(Boolean).join('. '))
  }

  return notes
}

function storeNew(autopilot: Autopilot, target: Target, run: string): Async<Receipt> {
  const {drivers, settings, timing} = autopilot
  const {service} = target
  const host = addressOf(service.host)
  const label: Label = {run, time: timing.now(), configFile: settings.file, computer: os.hostname(), host}
  const source = drivers.source(service)
  return safeTry(async function* () {
    // As for other backups, a failed scan does not prevent storing.
    await scanTarget(autopilot, target)
    yield* source.check()
    const {stored} = yield* storeReplica(autopilot, target, {label, options: {isResumed: false}}, (upload) =>
      source
        .capture({run, earlier: []}, (payload) => upload.write(payload))
        .andThen(({components}) => upload.commit({components, findings: []}))
        .map((listed) => ({stored: listed})),
    )
    recordStored(autopilot, target, stored)
    return ok(stored.receipt)
  })
}

/** Opens a notice once failures have made the exports overdue. The monitoring and the backups already report outages. */
function review(autopilot: Autopilot, target: Target, failed: Failure | undefined): void {
  const scope = scopeOf(target, ['export-failed'])
  if (failed === undefined) return reportFindings(autopilot, scope, [])
  const {isOverdue} = targetStatus(autopilot, target, autopilot.timing.now())
  if (!isOverdue || isAway(failed) || autopilot.signal.aborted) return
  const message = `cannot export the cluster: ${failed.message}`
  const nextStep = retryStep(target.service)
  const draft: FindingDraft = {kind: 'export-failed', subject: '', severity: 'notice', message, nextStep}
  reportFindings(autopilot, scope, [draft])
}

function retryStep({name}: ServiceSettings): string {
  return `To export it now: homelab autopilot backup run ${name}`
}
