/** The daemon's work at the destinations that is no run. A share can go silent at any moment, and block its thread. */

import pLimit from 'p-limit'
import {allCopyTargets} from '../../backup/due-copies.js'
import {bundleWarning} from '../../backup/lost-guests.js'
import {storeExport} from '../../backup/recovery-bundle.js'
import {refreshTargets} from '../../backup/verify.js'
import type {Autopilot} from '../../core/autopilot.js'
import {destinationsOf, localFolder, primaryTargets} from '../../core/settings/target.js'
import type {Chore, RunExecutor} from './execute.js'

type Scope = Extract<Chore, {kind: 'scan'}>['scope']
type Log = (text: string) => void

/** Performs a chore in this process. */
export async function performChore(autopilot: Autopilot, chore: Chore, log: Log): Promise<void> {
  const {settings} = autopilot
  if (chore.kind === 'scan') {
    const targets = {copies: allCopyTargets(autopilot), primary: primaryTargets(settings), review: []}
    return refreshTargets(autopilot, targets[chore.scope], chore.verifies ? Infinity : 0)
  }

  if (settings.clusterExport === undefined) return

  const stored = await storeExport(autopilot, settings.clusterExport)
  const problems = stored.isOk() ? (stored.value.warnings ?? []) : [bundleWarning(stored.error)]
  for (const problem of problems) log(`cluster configuration export: ${String(problem)}`)
}

/** Performs the daemon's chores, in a worker if any destination is a folder. */
export class Chores {
  readonly #scans = new Set<string>()
  readonly #inTurn = pLimit(1)

  /** @param inWorker if absent, this process performs all chores */
  constructor(
    private readonly autopilot: Autopilot,
    private readonly log: Log,
    private readonly inWorker?: RunExecutor,
  ) {}

  /**
   * Scans destinations, unless the same scan is in progress. Beside a scan that still verifies backups, or hangs, it
   * only lists them, which reports a silent share.
   */
  async scan(scope: Scope, wantsVerification: boolean, signal: AbortSignal): Promise<void> {
    const verifies = wantsVerification && !this.#scans.has(`${scope} true`)
    const key = `${scope} ${verifies}`
    if (this.#scans.has(key)) return

    this.#scans.add(key)
    await this.#perform({kind: 'scan', scope, verifies}, signal).finally(() => this.#scans.delete(key))
  }

  /** Stores the recovery bundle. Exports take turns, because jobs that catch up together would find each other's lock. */
  export(signal: AbortSignal): Promise<void> {
    return this.#inTurn(() => this.#perform({kind: 'export'}, signal))
  }

  async #perform(chore: Chore, signal: AbortSignal): Promise<void> {
    if (signal.aborted) return

    const autopilot = this.autopilot.fresh()
    const {settings, state} = autopilot
    const destinations = [...destinationsOf(settings), ...primaryTargets(settings).map(({destination}) => destination)]
    // Another process cannot see a temporary database.
    const needsWorker = !state.isTemporary && destinations.some(({backup}) => localFolder(backup) !== undefined)
    const reporter = {log: this.log, deliver: async () => {}}
    const end = needsWorker ? await this.inWorker?.(chore, settings, signal, reporter) : undefined
    if (end?.type === 'crashed') this.log(`${chore.kind}: its process ${end.cause}`)
    if (end === undefined || end.type === 'unavailable') await performChore(autopilot, chore, this.log)
  }
}
