import os from 'node:os'
import {isDeepStrictEqual} from 'node:util'
import {errAsync, ok, safeTry, type ResultAsync} from 'neverthrow'
import {compact} from '../../domain/compact.js'
import {failAsync, type Failure} from '../../domain/failure.js'
import {ignoreFailure} from '../../domain/minor-failure.js'
import {homelab, prose, sentences, type Prose} from '../../domain/text/advice.js'
import {DAY_MS, formatDuration} from '../../domain/time/duration.js'
import type {Autopilot} from '../core/autopilot.js'
import {withCleanup} from '../core/drivers/payload.js'
import {addressOf} from '../core/programs/remote-host.js'
import type {Component} from '../core/settings/component.js'
import {isUnreachableFailure, newRunId} from '../core/settings/run.js'
import type {ServiceSettings} from '../core/settings/settings.js'
import {
  activeBundleTargets,
  copyTargets,
  isActive,
  primaryTarget,
  targetsOf,
  type BackupTarget,
} from '../core/settings/target.js'
import type {Backup, FindingDraft, Label, Receipt} from '../core/state/catalog-records.js'
import {StoredValue} from '../core/state/stored-value.js'
import type {ServiceResult} from './backup.js'
import {targetStatus} from './catalog/target-status.js'
import {reportFindings, scopeOf} from './findings.js'
import {newestIntact} from './lookup.js'
import {bundleWarning, checkNoLostGuests, guestComponents, isLostGuests, LOST_GUESTS_STEP} from './lost-guests.js'
import {BUNDLE_CHECK, reviewBundles} from './missing-bundles.js'
import {bundleProtections} from './protections.js'
import {maintainTarget, type Maintenance} from './prune.js'
import {copiesAhead} from './running-copies.js'
import {scanTarget} from './scan.js'
import {recordStored, storeReplica} from './store.js'
import {scrubTarget} from './verify.js'

/** The run that last stored a recovery bundle, by target name. */
const BUNDLE_RUN = new StoredValue<string>('bundle-run')

/**
 * The interval between exports of the cluster's configuration. It is a little less than a day, so that a nightly job
 * does not skip the export when it starts slightly early.
 */
const DAILY_MS = 22 * 3_600_000

/**
 * The recovery bundle counts as outdated if it is this much older than the newest backup. A day's lag is normal,
 * because not every backup refreshes the bundle.
 */
const GRACE_MS = 26 * 3_600_000
/** The name under which a recovery bundle's checksum is stored in the bundle's metadata. */
const CONTENTS = 'recovery bundle'

interface BundleOptions {
  readonly run: string
  /** Store a new recovery bundle even if nothing has changed. */
  readonly isForced?: boolean
  /** Delete no old bundles. Pruning would also delete the data that an interrupted copy has uploaded. */
  readonly skipsPrune?: boolean
}

interface StoredBundle {
  readonly receipt: Receipt
  readonly isNew: boolean
}

/**
 * Updates the recovery bundle (the backup of the configuration) at each destination, except those with their own
 * schedule. A failure at one destination does not stop the others.
 * @param isForced stores a new bundle at every destination, even if nothing has changed
 */
export function storeExport(
  autopilot: Autopilot,
  service: ServiceSettings,
  isForced = false,
): ResultAsync<ServiceResult, Failure> {
  const {settings, timing} = autopilot
  const target = primaryTarget(settings, service)
  const options = {run: newRunId(timing.now(), () => timing.random()), isForced}
  // A running copy may occupy its repository for days, and refreshes the bundle when it ends.
  const isDue = (copy: BackupTarget): boolean =>
    copy.destination.schedule === undefined && copiesAhead(autopilot, copy).length === 0
  const targets = copyTargets(settings, [service])
    .filter(isActive)
    .filter((copy) => isForced || isDue(copy))
  return safeTry(async function* () {
    const primary = await refreshBundle(autopilot, target, options)
    review(autopilot, target, primary.isErr() ? primary.error : undefined)
    const copies: string[] = []
    const ofCopies: Prose[] = []
    for (const copy of targets) {
      const {name} = copy.destination
      const stored = await refreshBundle(autopilot, copy, options)
      if (stored.isOk()) copies.push(name)

      ofCopies.push(
        ...(stored.isOk() ? stored.value.warnings : [prose`not stored in ${name}: ${bundleWarning(stored.error)}`]),
      )
    }

    const {deleted, receipt, warnings: ofPruning} = yield* primary
    const warnings = [...ofPruning, ...ofCopies]
    const leftOut = exportGaps(receipt)
    return ok({
      service: service.name,
      run: receipt.run,
      backup: receipt.id,
      time: new Date(receipt.time).toISOString(),
      sizeBytes: receipt.sizeBytes,
      deleted,
      ...(warnings.length > 0 && {warnings}),
      ...(leftOut.length > 0 && {leftOut}),
      ...(targets.length > 0 && {copies}),
    })
  })
}

/**
 * Backs up the configuration before the very first data backups, so that `recover` works even if those take days.
 * Errors are ignored, because `storeExport` tries again later.
 * Does nothing for a Proxmox cluster, whose configuration backup must list the finished guest backups.
 */
export async function storeFirstBundle(autopilot: Autopilot): Promise<void> {
  const {catalog, settings, timing} = autopilot
  const {clusterExport, monitoring, services} = settings
  if (clusterExport === undefined || monitoring.cluster) return

  const targets = [clusterExport, ...services].map((service) => primaryTarget(settings, service))
  if (targets.some((target) => catalog.replicas(target).length > 0)) return

  const run = newRunId(timing.now(), () => timing.random())
  const stored = await refreshBundle(autopilot, primaryTarget(settings, clusterExport), {run})
  ignoreFailure(stored, 'the configuration backup tries again and reports its failure')
}

/** The attempts of `storeBundleBeforeCopy` by target name, which the copies of a run share. */
class EarlyBundles {
  readonly attempts = new Map<string, ReturnType<typeof refreshBundle>>()
}

/**
 * Stores the recovery bundle ahead of a copy, which may take days, if the destination has none. Also updates it before a
 * service's first copy, because an older bundle may not list that service. A failure does not stop the copy.
 */
export async function storeBundleBeforeCopy(autopilot: Autopilot, copy: BackupTarget): Promise<void> {
  const {settings, timing} = autopilot
  const target = activeBundleTargets(settings).find(({destination}) => destination.name === copy.destination.name)
  if (target === undefined) return
  if (newestIntact(autopilot, target) !== undefined && newestIntact(autopilot, copy) !== undefined) return

  const {attempts} = autopilot.part(EarlyBundles)
  const run = newRunId(timing.now(), () => timing.random())
  const attempt = attempts.get(target.name) ?? refreshBundle(autopilot, target, {run, skipsPrune: true})
  attempts.set(target.name, attempt)
  ignoreFailure(await attempt, 'the run tries again after its copies, and reports that failure')
}

/**
 * Stores a recovery bundle at one destination if needed, and prunes old ones. Fails with `locked` while another process
 * stores a bundle there. Also returns the failures of `ensureBundle`.
 */
export function refreshBundle(
  autopilot: Autopilot,
  target: BackupTarget,
  options: BundleOptions,
): ResultAsync<Maintenance & StoredBundle, Failure> {
  const {signal, state} = autopilot
  if (signal.aborted) return failAsync('interrupted', 'the run was interrupted')

  const locked = state.lock(options.run, target.name)
  if (locked.isErr()) return errAsync(locked.error)

  const refreshed = ensureBundle(autopilot, target, options).map(async (stored) => {
    if (!stored.isNew || options.skipsPrune) return {...stored, deleted: [], warnings: []}
    return {...stored, ...(await maintainTarget(autopilot, {target, time: stored.receipt.time}))}
  })
  return withCleanup(refreshed, async () => state.unlock(options.run, target.name))
}

/**
 * Stores a recovery bundle (the backup of the configuration), unless the destination's newest is intact and identical.
 * A Proxmox cluster gets a new bundle at least daily.
 * Fails with `not-supported` if this installation stores no bundles, and with `refused` if guests have vanished from
 * the cluster. Also fails if the bundle cannot be created or stored.
 */
export function ensureBundle(
  autopilot: Autopilot,
  target: BackupTarget,
  {isForced, run}: BundleOptions,
): ResultAsync<StoredBundle, Failure> {
  const {installation, settings, state, timing} = autopilot
  const {bundle} = installation
  if (bundle === undefined) {
    return failAsync('not-supported', 'this autopilot installation cannot create recovery bundles (config backups)')
  }

  return safeTry(async function* () {
    const content = yield* await bundle(autopilot, target.destination)
    const {digest, gaps, payload} = content
    const {destination, foreign} = yield* scanTarget(autopilot, target)
    const protections = bundleProtections(autopilot)
    const current = (): Receipt | undefined => {
      const newest = newestIntact(autopilot, target)
      if (newest === undefined || isSuperseded(newest, foreign, timing.now())) return undefined

      if (!isDeepStrictEqual(newest.protections ?? [], protections)) return undefined

      const isSame = newest.components?.some(({identity, name}) => name === CONTENTS && identity === digest)
      return isSame === true && !isForced && !isExportDue(autopilot, target) ? newest : undefined
    }

    if (current() !== undefined) yield* scrubTarget(autopilot, target, destination)

    const kept = current()
    if (kept !== undefined) return ok({receipt: kept, isNew: false})

    if (!isForced && activeBundleTargets(settings).some(({name}) => name === target.name)) {
      const [ofOtherFile] = foreign.filter((backup) => backup.state === 'ok').sort((a, b) => b.time - a.time)
      const previous = newestIntact(autopilot, target) ?? ofOtherFile
      yield* checkNoLostGuests(previous, content, BUNDLE_RUN.get(state, target.name) !== undefined)
    }

    const host = addressOf(target.service.host)
    const label: Label = {run, time: timing.now(), configFile: settings.file, computer: os.hostname(), host}
    const components = [{name: CONTENTS, identity: digest}, ...guestComponents(content), ...gaps]
    const summary = {components, findings: [], ...(protections.length > 0 && {protections})}
    const {stored} = yield* storeReplica(autopilot, target, {label, options: {isResumed: false, summary}}, (upload) =>
      upload
        .write(payload)
        .andThen(() => upload.commit(summary))
        .map((listed) => ({stored: listed})),
    )
    recordStored(autopilot, target, stored)
    BUNDLE_RUN.set(state, target.name, run)
    return ok({receipt: stored.receipt, isNew: true})
  })
    .andTee(() => {
      BUNDLE_CHECK.set(state, target.name, timing.now())
      reviewBundles(autopilot, [target])
    })
    .orTee((failed) => {
      if (!isUnreachableFailure(failed) && !autopilot.signal.aborted) {
        BUNDLE_CHECK.set(state, target.name, isLostGuests(failed) ? 'kept' : 'failed')
      }
    })
}

/**
 * True if another installation has stored a newer bundle, such as a laptop on which the recovery kit was tried. A
 * recovery would use its settings. A bundle with a date in the future does not count, because no new one would be newer.
 */
function isSuperseded(own: Receipt, foreign: readonly Backup[], now: number): boolean {
  return foreign.some(({state, time}) => state !== 'damaged' && time > own.time && time <= now)
}

/**
 * True if a Proxmox cluster is configured, and the destination has no intact export of the cluster's configuration from
 * the last day.
 */
function isExportDue(autopilot: Autopilot, target: BackupTarget): boolean {
  if (!autopilot.settings.monitoring.cluster) return false

  const newest = newestIntact(autopilot, target)
  return newest === undefined || Math.abs(autopilot.timing.now() - newest.time) >= DAILY_MS
}

/**
 * Returns a warning for each destination that has backups but no up-to-date recovery bundle. Uses only recorded data.
 */
export function bundleNotes(autopilot: Autopilot): Prose[] {
  const {catalog, settings, state} = autopilot
  const kept = keptBundleNotes(autopilot)
  if (state.activeRuns().size > 0) return kept

  const stored = settings.services.filter(({backup}) => backup).flatMap((service) => targetsOf(settings, service))
  const outdated = activeBundleTargets(settings).map((target) => {
    const {name} = target.destination
    const beside = stored.filter(({destination}) => destination.name === name)
    const backupTime = Math.max(...compact(beside.map((other) => newestIntact(autopilot, other)?.time)))
    if (!Number.isFinite(backupTime) || catalog.scan(target)?.failure !== undefined) return undefined

    const where = destinationLabel(target)
    const newest = newestIntact(autopilot, target)
    const command = homelab`autopilot backup run ${target.service.name}`
    const checked = BUNDLE_CHECK.get(state, target.name)
    if (checked === 'kept') return undefined
    // Beside copies, a missing bundle is reported as a problem instead.
    if (newest === undefined && !target.destination.isPrimary) return undefined
    if (newest === undefined) return prose`${where} has no recovery bundle (config backup); to store it: ${command}`

    const validUntil = checked === 'failed' ? newest.time : Math.max(newest.time, checked ?? 0) + GRACE_MS
    if (backupTime <= validUntil) return undefined
    return prose`the recovery bundle (config backup) in ${where} is older than the other backups there; to update it: ${command}`
  })
  return [...kept, ...compact(outdated)]
}

/**
 * Returns a warning for each destination whose recovery bundle (the backup of the configuration) is frozen. A bundle is
 * frozen when guests disappear from the cluster, because a new one would lack the information needed to recover them.
 */
export function keptBundleNotes({settings, state}: Autopilot): Prose[] {
  return activeBundleTargets(settings)
    .filter((target) => BUNDLE_CHECK.get(state, target.name) === 'kept')
    .map(
      (target) =>
        prose`the recovery bundle (config backup) in ${destinationLabel(target)} is not updated, because it lists guests that are missing from the cluster. ${LOST_GUESTS_STEP}`,
    )
}

function destinationLabel({destination: {isPrimary, name}}: BackupTarget): string {
  return isPrimary ? 'the primary destination' : name
}

function exportGaps(receipt: Receipt | undefined): Component[] {
  return (receipt?.components ?? []).filter(({leftOut}) => leftOut !== undefined)
}

/**
 * Returns warnings if the stored export of the cluster's configuration is outdated or incomplete. They never affect the
 * status of a service.
 */
export function exportNotes(autopilot: Autopilot): Prose[] {
  const {catalog, settings, timing} = autopilot
  const {clusterExport: service} = settings
  if (service === undefined || !settings.monitoring.cluster) return []

  const {ageSeconds = 0, isOverdue, newest} = targetStatus(autopilot, primaryTarget(settings, service), timing.now())
  const notes = catalog.openFindings(service.name).map(({message, advice}) => prose`${message}. ${advice}`)
  const isKept = BUNDLE_CHECK.get(autopilot.state, primaryTarget(settings, service).name) === 'kept'
  if (notes.length === 0 && !isKept && isOverdue && ageSeconds * 1000 > 2 * DAY_MS) {
    notes.push(prose`the last export of the cluster config is ${formatDuration(ageSeconds)} old. ${retryStep(service)}`)
  }

  const gaps = exportGaps(newest)
  for (const cause of new Set(gaps.map(({leftOut}) => leftOut))) {
    const kinds = gaps.filter(({leftOut}) => leftOut === cause)
    const missingKinds = kinds.map(({name}) => name).join(', ')
    const text = `the last export of the cluster config is incomplete (${missingKinds}): ${cause}`
    notes.push(sentences(text, kinds[0]?.remedy))
  }

  return notes
}

/**
 * Reports a failed export of the cluster's configuration, once the last successful export is too old. Reporting every
 * failure would only add noise during a cluster outage, which has its own alerts.
 */
function review(autopilot: Autopilot, target: BackupTarget, failed: Failure | undefined): void {
  const scope = scopeOf(target, ['export-failed'])
  if (failed === undefined) return reportFindings(autopilot, scope, [])
  // The export was skipped on purpose, because guests have vanished from the cluster. That has its own warning. Do not
  // suggest a retry, which would replace the last export that includes those guests.
  if (isLostGuests(failed)) return
  // Another process is storing the export, and reports its own result.
  if (failed.kind === 'locked' && failed.details?.service === target.name) return

  const {isOverdue} = targetStatus(autopilot, target, autopilot.timing.now())
  if (
    !isOverdue ||
    !autopilot.settings.monitoring.cluster ||
    isUnreachableFailure(failed) ||
    autopilot.signal.aborted
  ) {
    return
  }

  const message = `cannot export the cluster config: ${failed.message}`
  const nextStep = retryStep(target.service)
  const draft: FindingDraft = {code: 'export-failed', subject: '', severity: 'warning', message, advice: nextStep}
  reportFindings(autopilot, scope, [draft])
}

function retryStep({name}: ServiceSettings): Prose {
  return prose`To export it now: ${homelab`autopilot backup run ${name}`}`
}
