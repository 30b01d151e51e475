import {ok, safeTry, type ResultAsync} from 'neverthrow'
import type {Failure} from '../../domain/failure.js'
import {guestLabel, parseTags, type Guest} from '../../domain/guest.js'
import {ConfigRepository} from '../../repositories/guest/config.js'
import {GuestRepository} from '../../repositories/guest/guests.js'
import type {Pve} from '../../repositories/pve.js'

const PREFIX = 'pending tags: '

/**
 * Returns options that save a new container's tags in its notes, for `applyPendingTags` to apply later. The API token
 * may only tag guests in its resource pool, and a container that is still being created is not in the pool yet
 * (`assert_tag_permissions` in pve-guest-common).
 */
export function pendingTags(tags: readonly string[]): Record<string, string> {
  return {description: PREFIX + tags.join(';')}
}

/**
 * A new container cannot be tagged during its creation, so its tags are first saved in its notes. This turns them into
 * real tags, and returns the updated container. Fails if the API request fails.
 */
export function applyPendingTags(pve: Pve, guest: Guest): ResultAsync<Guest, Failure> {
  return safeTry(async function* () {
    const notes = String((yield* pve.repository(GuestRepository).config(guest))['description'] ?? '')
    if (!notes.startsWith(PREFIX)) return ok(guest)

    const tags = notes.slice(PREFIX.length).trim()
    const changes = {tags, delete: 'description'}
    yield* pve.repository(ConfigRepository).change(guest, `tag ${guestLabel(guest)}`, changes, {inTask: false})
    return ok({...guest, tags: parseTags(tags)})
  })
}
