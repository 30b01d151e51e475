import {errAsync} from 'neverthrow'
import {compact} from '../../domain/compact.js'
import {failure} from '../../domain/failure.js'
import {homelab, prose} from '../../domain/text/advice.js'
import {DAY_MS} from '../../domain/time/duration.js'
import type {Autopilot} from '../core/autopilot.js'
import {copyTargets, isActive, type BackupTarget} from '../core/settings/target.js'
import type {FindingDraft, Receipt} from '../core/state/catalog-records.js'
import {StoredValue} from '../core/state/stored-value.js'
import {ALL_SERVICES} from './catalog/findings.js'
import {assess, isUsable} from './catalog/verdict.js'
import {reportFindings} from './findings.js'

const IMMUTABILITY_PROBES = new StoredValue<Probes>('immutability-probes')

/**
 * The interval between immutability tests. It is a little less than a day, so that a nightly run that starts a minute
 * early still runs the test.
 */
const DAILY_MS = 22 * 3_600_000
/**
 * How long a destination counts as immutable after it refused a test deletion. The test runs daily, so this allows for
 * two missed or inconclusive tests.
 */
const PROOF_MS = 3 * DAY_MS
const UNTESTABLE = failure('not-supported', 'it is a folder, so root on this machine can delete its backups')
const NEXT_STEP = prose`Make the backup server refuse deletion, or replace "immutable: true" with "prune: false" in the config file. To test it again: ${homelab`autopilot status`}`

/** The results of testing whether a destination refuses deletions. Times are in ms since 1970. */
interface Probes {
  readonly triedAt: number
  /**
   * When the destination last proved that it is immutable, by refusing a test deletion. Absent if a later test deletion
   * succeeded.
   */
  readonly provenAt?: number | undefined
  /**
   * Why the destination may not be immutable. The text is shown after the destination's name. Absent if the last
   * immutability test passed.
   */
  readonly doubt?: string | undefined
}

/**
 * Tests once a day that each immutable destination really refuses deletions, and reports those that do not. Never
 * fails.
 * @param isInteractive true to test again on the same day. Ignored for a server that has passed and that logs every
 * deletion attempt.
 */
export async function probeTargets(
  autopilot: Autopilot,
  targets: readonly BackupTarget[],
  isInteractive = false,
): Promise<void> {
  const {catalog} = autopilot
  const done = new Set<string>()
  for (const target of targets.filter(isActive)) {
    if (!target.destination.isImmutable || done.has(keyOf(autopilot, target))) continue

    const stored = catalog.replicas(target).find((replica) => isUsable(assess(replica)))
    if (stored === undefined || catalog.scan(target)?.failure !== undefined) continue

    done.add(keyOf(autopilot, target))
    await probe(autopilot, target, stored.receipt, isInteractive)
  }

  review(autopilot)
}

/**
 * Returns a sentence that says why a destination is not proven to be immutable, or undefined if it is. Uses only
 * recorded test results.
 */
function whyNotImmutable(autopilot: Autopilot, target: BackupTarget): string | undefined {
  const {name} = target.destination
  const probes = probesOf(autopilot, target)
  if (probes === undefined) return `${name} has not been tested for immutability yet`

  const isProven = probes.provenAt !== undefined && Math.abs(autopilot.timing.now() - probes.provenAt) < PROOF_MS
  if (isProven) return undefined
  return probes.doubt === undefined
    ? `${name} has not passed the immutability test (refusing a deletion) in the last 3 days`
    : `${name} ${probes.doubt}`
}

async function probe(
  autopilot: Autopilot,
  target: BackupTarget,
  stored: Receipt,
  isInteractive: boolean,
): Promise<void> {
  const {drivers, signal, state, timing} = autopilot
  const destination = await drivers.destination(target)
  const before = probesOf(autopilot, target)
  const now = timing.now()
  const isRecent = before !== undefined && Math.abs(now - before.triedAt) < DAILY_MS
  const isQuiet = destination.isOk() && destination.value.deletionProbe?.isLogged !== true
  // Test immutability once a day, but retry sooner if a destination that used to pass could not be tested last time.
  const isRepeated =
    before?.doubt === undefined ? isInteractive && isQuiet : isInteractive || before.provenAt !== undefined
  if (isRecent && !isRepeated) return

  const result = await destination.asyncAndThen(({deletionProbe}) => deletionProbe?.run(stored) ?? errAsync(UNTESTABLE))
  if (signal.aborted) return

  const found = result.match<Omit<Probes, 'triedAt'>>(
    (probed) => (probed.isRefused ? {provenAt: now} : {doubt: `is not immutable: ${probed.reason}`}),
    ({kind, message}) => ({
      doubt: `cannot be proven immutable: ${message}`,
      provenAt: kind === 'not-supported' ? undefined : before?.provenAt,
    }),
  )
  IMMUTABILITY_PROBES.set(state, keyOf(autopilot, target), {...found, triedAt: now})
}

function review(autopilot: Autopilot): void {
  const {catalog, settings} = autopilot
  const reported = catalog.findings(ALL_SERVICES).filter(({code}) => code === 'not-immutable')
  const immutable = settings.copies.filter(({isImmutable}) => isImmutable)
  const names = [...immutable.map(({name}) => name), ...compact(reported.map(({destination}) => destination))]
  const services = settings.services.filter(({backup}) => backup)
  const targets = copyTargets({copies: immutable}, services)
  for (const name of new Set(names)) {
    // Do not alert if the immutability test merely has not run lately. This happens when the destination is offline,
    // and the user is then alerted about overdue copies anyway.
    const [message] = targets
      .filter((target) => target.destination.name === name && probesOf(autopilot, target)?.doubt !== undefined)
      .map((target) => whyNotImmutable(autopilot, target))
      .filter((reason) => reason !== undefined)
    const drafts: FindingDraft[] =
      message === undefined
        ? []
        : [{code: 'not-immutable', subject: '', severity: 'problem', message, advice: NEXT_STEP}]
    reportFindings(autopilot, {service: ALL_SERVICES, destination: name, codes: ['not-immutable']}, drafts)
  }
}

function probesOf(autopilot: Autopilot, target: BackupTarget): Probes | undefined {
  return IMMUTABILITY_PROBES.get(autopilot.state, keyOf(autopilot, target))
}

/**
 * Returns the database key under which a destination's immutability test results are saved. It includes the address,
 * because a destination can have two: a Proxmox storage and a restic repository.
 */
function keyOf({catalog}: Autopilot, target: BackupTarget): string {
  return JSON.stringify([target.destination.name, catalog.scan(target)?.address])
}
