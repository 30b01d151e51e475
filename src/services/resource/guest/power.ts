import {ok, safeTry, type Result, type ResultAsync} from 'neverthrow'
import {failure, type Failure} from '../../../domain/failure.js'
import {guestLabel, type Guest} from '../../../domain/guest.js'
import type {Change} from '../../../domain/resource/resource.js'
import {pollDelay} from '../../../domain/task/task.js'
import {until} from '../../../domain/time/until.js'
import {GuestRepository} from '../../../repositories/guest/guests.js'
import {PowerService} from '../../guest/power.js'
import {pollingOptions} from '../../operation/wait-options.js'
import type {Assessment, WriteContext} from '../kind.js'

/** Checks a change of the power state. */
export function assessPower(guest: Guest, {keys, settings}: Change): Assessment {
  if (!keys.includes('state')) return {}
  if (guest.template) {
    const refusal = failure('invalid-parameter', 'a template cannot run', {hint: 'Remove state'})
    return {refusals: [{key: 'state', failure: refusal}]}
  }

  const haState = settings['state'] === 'running' ? 'started' : 'stopped'
  return guest.haState === undefined ? {} : {warnings: [`this also sets the state of its HA resource to ${haState}`]}
}

/**
 * Starts a guest or shuts it down gracefully, and waits. Nothing is sent if it is already in that state. Fails like
 * `PowerService.power`, e.g. with `task-failed`, `locked` or `timeout`.
 */
export function setPower(
  verb: 'shutdown' | 'start',
  guest: Guest,
  {reader, wait}: WriteContext,
): ResultAsync<unknown, Failure> {
  return reader.pve.service(PowerService).power(verb, guest, {}, wait)
}

/**
 * Reboots a running guest to apply its pending changes, and waits until it is running. A stopped guest stays stopped.
 * Fails like `PowerService.power`, or with `timeout` or `interrupted` while waiting.
 */
export function restartGuest(guest: Guest, {reader: {pve}, wait}: WriteContext): ResultAsync<void, Failure> {
  return safeTry(async function* () {
    if (guest.status === 'stopped') return ok(undefined)

    yield* pve.service(PowerService).power('reboot', guest, {}, wait)
    // The reboot task of a VM ends with the shutdown. Another task starts the VM again.
    const isRunning = async () => {
      const status = await pve.repository(GuestRepository).status(guest)
      return status.unwrapOr('') === 'running' ? ok(undefined) : undefined
    }

    return until<Result<void, Failure>>(
      isRunning,
      pollingOptions(wait, pve.clock, pollDelay, `the start of ${guestLabel(guest)}`),
    )
  })
}
