/** For channels with several recipients, each of which can fail by itself. */

import {err, ok, type Result} from 'neverthrow'
import {failure, type Failure} from '../../../domain/failure.js'
import type {Audience} from '../../core/settings/settings.js'

/** Returns the recipients that get a message. Empty only if `audience.only` has left the settings. */
export function chooseRecipients(all: readonly string[], {except = [], only}: Audience = {}): readonly string[] {
  if (only !== undefined) return all.filter((recipient) => recipient === only)

  // A message that went to nobody must not count as sent.
  const others = all.filter((recipient) => !except.includes(recipient))
  return others.length === 0 ? all : others
}

/**
 * Combines the results of one message. Fails with `partial` if only some recipients got it. `details.retryFor` then
 * lists those that have not refused it for good.
 * @param count how many recipients the message was sent to
 */
export function combineFailures(count: number, failures: ReadonlyMap<string, Failure>): Result<void, Failure> {
  const all = [...failures.values()]
  if (all[0] === undefined) return ok(undefined)

  const message = all.map((failed) => failed.message).join('; ')
  if (all.length === count) return err({...all[0], message})

  const retryFor = [...failures].filter(([, {details}]) => details?.isPermanent !== true).map(([id]) => id)
  const isBusy = all.every(({details}) => details?.isBusy === true)
  return err(failure('partial', message, {details: {retryFor, ...(isBusy && {isBusy})}}))
}
