import {ok, Result} from 'neverthrow'
import {numberedNames} from '../../domain/create/names.js'
import type {Failure} from '../../domain/failure.js'
import type {GuestKind} from './kind.js'
import type {GuestBatch, GuestCreateRequest} from './request.js'

/**
 * Splits a batch into one request per guest, with consecutive names, VMIDs and static IP addresses. Fails with `usage`
 * if a resulting name or address is invalid.
 */
export function singleGuests<R extends GuestCreateRequest>(
  kind: GuestKind<R>,
  {count, request}: GuestBatch<R>,
): Result<GuestBatch<R>[], Failure> {
  if (count === undefined) return ok([{request}])

  const {vmid} = request
  const guestAt = (name: string, index: number): Result<GuestBatch<R>, Failure> => {
    const numbered = {...request, name, hasSiblings: count > 1, ...(vmid !== undefined && {vmid: vmid + index})}
    return (kind.countUp?.(numbered, index) ?? ok(numbered)).map((counted) => ({request: counted}))
  }

  return numberedNames(request.name, count).andThen((names) => Result.combine(names.map(guestAt)))
}
