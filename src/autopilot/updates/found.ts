import {failure, type Failure} from '../../domain/failure.js'
import type {SeenTag} from '../../domain/image/newer-tags.js'
import {homelab, prose} from '../../domain/text/advice.js'
import {updateLabel, type AvailableUpdate} from '../core/settings/update.js'
import {isLoginRefused} from './package-report.js'

/** True for a regular update, and for a half-installed package whose installation needs to be finished. */
export function isInstallable({state}: AvailableUpdate): boolean {
  return state === undefined || state === 'half-installed'
}

/** True if a check has read all package sources, and found nothing to install now or after `min_age`. */
export function hasNothingToUpdate(found: readonly AvailableUpdate[]): boolean {
  const pending = ['out of reach', 'refused', 'waiting']
  return !found.some((update) => isInstallable(update) || pending.includes(update.state ?? ''))
}

/** True for an entry that is no update, but says what the check has left out. */
export function isUnchecked({state}: AvailableUpdate): boolean {
  return state === 'not checked' || state === 'pinned'
}

/**
 * Returns a warning for each update that will not be installed automatically, and for each unreachable package source.
 */
export function skippedUpdateWarnings(found: readonly AvailableUpdate[]): string[] {
  return found.flatMap((update) => {
    const {name, newerTags, reason, seenTags, state} = update
    if (newerTags !== undefined && Object.keys(newerTags).length === 0 && seenTags === undefined) return []

    const reasonSuffix = reason === undefined ? '' : `: ${reason}`
    if (state === 'kept back') return [`${updateLabel(update)} is kept back${reasonSuffix}`]
    if (state === 'downgrade') return [`${updateLabel(update)} is a downgrade${reasonSuffix}`]
    if (state === 'refused') return [`${updateLabel(update)} would lose data${reasonSuffix}`]
    if (state === 'half-installed') return [`${name} is only partly installed${reasonSuffix}`]
    if (state === 'not checked') return [`${name} was not checked${reasonSuffix}`]
    if (state === 'pinned') return [`${name} is pinned to a version${reasonSuffix}`]
    return state === 'out of reach' ? [`cannot read ${name}${reasonSuffix}`] : []
  })
}

/** Names the highest tag for each reason, as in `not offered: 2.0.0-rc.1 (prerelease)`. */
export function seenTagsText(seen: readonly SeenTag[] = []): string | undefined {
  const texts = new Map(seen.map(({reason, tag}) => [reason, `${tag} (${reason})`]))
  return texts.size === 0 ? undefined : `not offered: ${[...texts.values()].join(', ')}`
}

/** Returns a failure if package sources could not be read, so that updates may be missing. */
export function unreachableSourcesFailure(found: readonly AvailableUpdate[]): Failure | undefined {
  const unread = found.filter(({state}) => state === 'out of reach')
  if (unread.length === 0) return undefined

  const isRefused = unread.some(isLoginRefused)
  return failure(
    isRefused ? 'refused' : 'unreachable',
    `the update check is incomplete: ${skippedUpdateWarnings(unread).join('; ')}`,
    {
      ...(isRefused && {
        hint: unread.some(({name}) => name.includes('://enterprise.proxmox.com/'))
          ? prose`This repository needs a subscription. To switch to the free repository: ${homelab`proxmox node no-subscription`}`
          : 'Disable the repository, or correct its credentials',
      }),
    },
  )
}
