import {err, ok, safeTry, type Result, type ResultAsync} from 'neverthrow'
import {fail, type Failure} from '../../domain/failure.js'
import {rejectedAmong, rejectLastFailure} from '../backup/catalog/rejected-versions.js'
import type {RunOptions} from '../core/runs/definition.js'
import type {AvailableUpdate} from '../core/settings/update.js'
import {withDowngradesAllowed} from './downgrades.js'
import {isInstallable} from './found.js'
import {forgetUpdates, recordCheck, recordUnchecked} from './last-check.js'
import {findUpdates} from './min-age.js'
import {deleteExpiredRollbackPoints} from './rollback-points.js'
import type {Change} from './rollback.js'
import {TagChecks} from './tags/check.js'
import {chooseScheduledTags, recordedPlan, withTagUpdates, type ChosenTags} from './tags/install.js'

export interface OfferOptions {
  /** True to also install updates that have not reached the minimum age (`min_age`). */
  readonly ignoresAge?: boolean
  /** True to also install images that are older than the running ones. */
  readonly allowsDowngrade?: boolean
  /** The tags that `--newer` has left out because of `min_age`. */
  readonly waitingTags?: readonly AvailableUpdate[] | undefined
}

/** The updates that a run has found for a service. */
export interface Offer {
  /** The updates to install. */
  readonly updates: readonly AvailableUpdate[]
  /** The versions that a scheduled run leaves out, because they were rolled back earlier. */
  readonly rejected: readonly AvailableUpdate[]
  /** The versions that have not reached the minimum age (`min_age`). */
  readonly waiting: readonly AvailableUpdate[]
  /** The images that are left out, because they are older than the running ones. */
  readonly downgrades: readonly AvailableUpdate[]
  /** All of the above, and those that cannot be installed. */
  readonly found: readonly AvailableUpdate[]
  readonly tags: ChosenTags
}

/** Finds the updates to install, and records the check. Fails with `refused` if the updater skips the service. */
export function findOffer(change: Change<never, OfferOptions & RunOptions>): ResultAsync<Offer, Failure> {
  const {autopilot, options, target: service, updater} = change
  const {state, timing} = autopilot
  const {name} = service
  return safeTry(async function* () {
    const skipped = yield* (await updater.whySkipped?.()) ?? ok(undefined)
    if (skipped !== undefined) {
      forgetUpdates(state, name)
      return fail('refused', skipped)
    }

    const tags = yield* await prepareTags(change)
    const available = await findUpdates(autopilot, service, updater, options.ignoresAge)
    if (available.isErr()) {
      recordUnchecked(state, name, available.error.message, timing.now())
      return err(available.error)
    }

    await deleteExpiredRollbackPoints(autopilot, service, updater)
    // Which tag a moved image ends up with is not known yet, so only the next check reports on it.
    const stays = (image: string): boolean => !tags.plan?.images.some(({to}) => to === image)
    const images = {
      registryImages: updater.registryImages?.filter(stays) ?? [],
      builtAt: async (image: string) => updater.builtAt?.(image),
    }
    const offered = options.allowsDowngrade ? withDowngradesAllowed(available.value) : available.value
    const checked = await autopilot.part(TagChecks).add(service, offered, images)
    const staying = checked.filter((update) => stays(update.name))
    recordCheck(state, name, staying, timing.now())

    const found = [...withTagUpdates(checked, tags.plan), ...tags.waiting, ...(options.waitingTags ?? [])]
    const installable = found.filter((update) => isInstallable(update))
    rejectLastFailure(state, name)
    const rejected = options.isScheduled ? rejectedAmong(state, name, installable) : []
    const updates = installable.filter((update) => !rejected.includes(update))
    const waiting = found.filter((update) => update.state === 'waiting')
    const downgrades = checked.filter((update) => update.state === 'downgrade')
    return ok({updates, rejected, waiting, downgrades, found, tags})
  })
}

/** Returns the tags that the user or the schedule wants. The updater then works with those, but no file changes yet. */
async function prepareTags(change: Change<never>): Promise<Result<ChosenTags, Failure>> {
  const {autopilot, options, run, target: service, updater} = change
  const confirmed = recordedPlan(autopilot.state.step(run, service.name, 'update')?.result ?? {})
  const chosen =
    options.isScheduled && confirmed === undefined
      ? await chooseScheduledTags(autopilot, service, updater)
      : ok({plan: confirmed, waiting: [], warnings: []})
  if (chosen.isErr() || chosen.value.plan === undefined) return chosen

  const prepared =
    (await updater.tags?.prepare(chosen.value.plan)) ??
    fail('refused', `${service.name} is no Compose project any more`)
  return prepared.map(() => chosen.value)
}
