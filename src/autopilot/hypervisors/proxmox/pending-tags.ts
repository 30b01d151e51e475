import {ok, safeTry} from 'neverthrow'
import {guestLabel, parseTags, type Guest} from '../../../domain/guest.js'
import {ConfigRepository} from '../../../repositories/guest/config.js'
import {GuestRepository} from '../../../repositories/guest/guests.js'
import type {Pve} from '../../../repositories/pve.js'
import type {Async} from '../../catalog/payload.js'

const PREFIX = 'pending tags: '

/**
 * Returns options that temporarily store a new container's tags in its notes. `applyPendingTags` sets the real tags
 * later. Setting tags needs the pool's privileges, which apply only after the container has been created in the pool
 * (`assert_tag_permissions` in pve-guest-common).
 */
export function pendingTags(tags: readonly string[]): Record<string, string> {
  return {description: PREFIX + tags.join(';')}
}

/**
 * Sets the tags that were stored in a container's notes when it was created, and returns the updated container. Fails
 * if the API request fails.
 */
export function applyPendingTags(pve: Pve, guest: Guest): Async<Guest> {
  return safeTry(async function* () {
    const notes = String((yield* pve.repository(GuestRepository).config(guest))['description'] ?? '')
    if (!notes.startsWith(PREFIX)) return ok(guest)
    const tags = notes.slice(PREFIX.length).trim()
    const changes = {tags, delete: 'description'}
    yield* pve.repository(ConfigRepository).change(guest, `tag ${guestLabel(guest)}`, changes, {inTask: false})
    return ok({...guest, tags: parseTags(tags)})
  })
}
