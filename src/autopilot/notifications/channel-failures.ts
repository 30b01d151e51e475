/** Tells the ledger which notification channels work. The other channels then carry the alert. */

import type {Failure} from '../../domain/failure.js'
import {homelab} from '../../domain/text/advice.js'
import {nextStep} from '../core/alert.js'
import type {Autopilot} from '../core/autopilot.js'
import {monitored} from '../core/settings/monitored.js'
import type {Channel} from '../core/settings/settings.js'
import {recovered} from '../problems/ledger.js'
import {reasonOf} from '../problems/problem.js'
import {channelSubject} from '../problems/subject.js'

const ENDING = recovered('alerts are delivered again')

/** True if a delivery has failed because this machine has no network. */
export function isOffline({ledger}: Autopilot, {kind}: Failure): boolean {
  return (
    kind === 'unreachable' &&
    [monitored('internet'), monitored('network')].some((link) => ledger.find(link) !== undefined)
  )
}

/**
 * Reports the result of a delivery or a test.
 * @param scope `recipient` if the result is about some recipients only. They have a problem of their own, so that the
 * channel can still tell its other recipients.
 */
export function reportChannel(
  autopilot: Autopilot,
  {name}: Channel,
  failed?: Failure,
  scope: 'channel' | 'recipient' = 'channel',
): void {
  const {ledger} = autopilot
  const subject = channelSubject(scope, name)
  if (failed === undefined) return void ledger.report([subject], [], ENDING)
  if (isOffline(autopilot, failed)) return

  const step = nextStep('To test the channel', homelab`autopilot notify ${name}`)
  const isNew = ledger.find(subject)?.text !== failed.message
  const description = {code: 'channel_failed', text: failed.message, reason: reasonOf(failed), nextStep: step} as const
  ledger.report([subject], [{subject, ...description, isNew}], ENDING)
}
