import {ok} from 'neverthrow'
import {hasOnAllGuests} from '../../domain/access/privileges.js'
import {creationOn} from '../../domain/create/defaults.js'
import type {GuestOptions} from '../../domain/guest-config/options.js'
import type {Guest} from '../../domain/guest.js'
import {AccessRepository} from '../../repositories/access/access.js'
import type {Pve} from '../../repositories/pve.js'
import type {SetupSteps} from './finish.js'
import type {GuestCreateRequest} from './request.js'

/**
 * Splits off the tags if the creation request must not have them. Proxmox VE checks them before the guest joins its
 * pool, so a login that is limited to that pool can only set them afterwards.
 */
export async function splitTags(pve: Pve, all: GuestOptions): Promise<{initial: GuestOptions; late: GuestOptions}> {
  const {tags, ...initial} = all
  if (tags === undefined || all['pool'] === undefined) return {initial: all, late: {}}

  const permissions = await pve.repository(AccessRepository).permissions()
  const isLimited = permissions.isOk() && !hasOnAllGuests(permissions.value, 'VM.Config.Options')
  return isLimited ? {initial, late: {tags}} : {initial: all, late: {}}
}

/** The tags that an interrupted creation has not set yet. */
export function remainingTags({layers}: GuestCreateRequest, guest: Guest): GuestOptions {
  const {pool, tags = []} = creationOn(guest.node, layers)
  return pool !== undefined && tags.length > 0 && guest.tags.length === 0 ? {tags: tags.join(';')} : {}
}

/** The step that sets options after the creation; empty if there are none. */
export function optionStep(options: GuestOptions): SetupSteps {
  return Object.keys(options).length === 0 ? {} : {configure: () => ok(options)}
}
