import {randomUUID} from 'node:crypto'
import type {Result} from 'neverthrow'
import type {Failure} from '../../domain/failure.js'
import type {Programs} from '../core/programs/program.js'
import type {Channel} from '../core/settings/settings.js'

/** Sends a test alert to a notification channel. Fails with the channel's delivery failure. */
export async function sendTestMessage(channel: Channel, programs: Programs): Promise<Result<void, Failure>> {
  // Send the test message as a `warning`, because an `info` message would arrive on the user's phone without a sound.
  const text = 'This is a test message from homelab.'
  const sent = await channel.send(
    {id: randomUUID(), title: 'Test message', text, severity: 'warning', problem: false, notifications: []},
    programs,
  )
  return sent.mapErr((failed) => ({...failed, message: `cannot send to ${channel.name}: ${failed.message}`}))
}
