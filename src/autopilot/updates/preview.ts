import {err, ok, okAsync, safeTry, type Result, type ResultAsync} from 'neverthrow'
import type {Failure} from '../../domain/failure.js'
import {homelab, prose, sentences} from '../../domain/text/advice.js'
import {previewBackup} from '../backup/backup-preview.js'
import type {Autopilot} from '../core/autopilot.js'
import type {ServiceSettings} from '../core/settings/settings.js'
import type {TagChange} from '../core/settings/tag-change.js'
import {minAgeOf, type AvailableUpdate} from '../core/settings/update.js'
import {hasDeclaredStop} from '../core/state/declared-stop.js'
import {checkKeepsData, lossText} from './data-losses.js'
import {downgradeHint, refuseDowngrades, withDowngradesAllowed} from './downgrades.js'
import type {OfferOptions} from './offer.js'
import {pathsToKeep} from './shared-paths.js'
import {checkRepositoryIsRead, isBackedUpFirst, needsBackup} from './update-backups.js'

/** What an update of a service would do, for `--dry-run`. */
export interface UpdatePreview {
  readonly service: string
  readonly strategy?: string
  /** The destination of the pre-update backup. `false` for a Compose project that is updated without a backup. */
  readonly backupTo?: string | false
  /** Set if the update would be skipped because of `autopilot stop`. */
  readonly isStopped?: true
  readonly minAgeSeconds: number
  /** The tags that `--newer` would change. */
  readonly tags?: TagChange
  /**
   * The available updates, as last recorded. A dry run does not refresh this list, because that would download images
   * and package lists.
   */
  readonly updates: readonly AvailableUpdate[]
}

type PreviewOptions = OfferOptions & {readonly tags?: TagChange | undefined}

/**
 * Previews an update without changing anything. Fails with the backup preview's failure if the pre-update backup could
 * not be made, and with `refused` if a rollback could not restore its databases, or a known update would lose data,
 * or the only known one is a downgrade. Fails with `conflict` if its containers need a variable from the user's shell.
 */
export function previewUpdate(
  autopilot: Autopilot,
  service: ServiceSettings,
  options: PreviewOptions = {},
): ResultAsync<UpdatePreview, Failure> {
  const {ignoresAge = false} = options
  return safeTry(async function* () {
    const updater = yield* await autopilot.updaters.of(service)
    const preview = yield* previewSteps(autopilot, service, options)
    if (preview.isStopped) return ok(preview)

    // The last check may have refused an update whose cause is gone by now.
    const isDue = ({state}: AvailableUpdate) =>
      state === undefined || state === 'refused' || (ignoresAge && state === 'waiting')
    const due = preview.updates.filter((update) => isDue(update)).map(({state: _, ...update}) => update)
    if (due.length === 0 && options.tags === undefined) yield* checkNoDowngrade(preview, options)

    yield* checkRepositoryIsRead(autopilot, service)
    yield* await checkKeepsData(service.name, updater, due)

    const recreatable = await updater.checkRecreatable?.()
    if (recreatable?.isErr()) {
      if (due.length > 0 || options.tags !== undefined) return err(recreatable.error)

      autopilot.installation.onWarning?.(`an update of ${service.name} would fail: ${recreatable.error.message}`)
    }

    // There may be updates that no check has found yet.
    const losses = yield* (await updater.dataLosses?.()) ?? ok([])
    if (losses.length > 0) {
      autopilot.installation.onWarning?.(
        `an update of ${service.name} would be refused if it replaces a container with data: ${lossText(losses)}`,
      )
    }

    return ok(preview)
  })
}

function checkNoDowngrade({service, updates}: UpdatePreview, options: PreviewOptions): Result<void, Failure> {
  const downgrades = updates.filter(({state}) => state === 'downgrade')
  const recheck = prose`If that has changed since the last check: ${homelab`autopilot update ${service} --check`}`
  return refuseDowngrades(downgrades, sentences(downgradeHint(service, downgrades, options), recheck))
}

function previewSteps(
  autopilot: Autopilot,
  service: ServiceSettings,
  {allowsDowngrade, ignoresAge, tags, waitingTags = []}: PreviewOptions,
): ResultAsync<UpdatePreview, Failure> {
  const {name, update} = service
  const recorded = autopilot.state.updates().get(name) ?? []
  const preview = {
    service: name,
    ...(update !== undefined && {strategy: update.strategy}),
    minAgeSeconds: ignoresAge ? 0 : Math.ceil(minAgeOf(update, autopilot.settings.updates) / 1000),
    updates: [...(allowsDowngrade ? withDowngradesAllowed(recorded) : recorded), ...waitingTags],
    ...(tags && {tags}),
  }
  if (hasDeclaredStop(autopilot.state, name)) return okAsync({...preview, isStopped: true})
  if (!isBackedUpFirst(service)) return okAsync(needsBackup(service) ? {...preview, backupTo: false} : preview)
  return previewBackup(autopilot, service)
    .andThrough(() => pathsToKeep(autopilot, service))
    .map(({destination}) => ({...preview, backupTo: destination}))
}
