/** Tells the ledger which notification channels work. The other channels then carry the alert. */

import type {Failure} from '../../domain/failure.js'
import {homelab} from '../../domain/text/advice.js'
import {nextStep} from '../core/alert.js'
import type {Autopilot} from '../core/autopilot.js'
import {monitored} from '../core/settings/monitored.js'
import type {Channel} from '../core/settings/settings.js'
import {recovered} from '../problems/ledger.js'
import {channelSubject} from '../problems/subject.js'

/** Reports the result of a delivery or a test. */
export function reportChannel({ledger}: Autopilot, {name}: Channel, failed?: Failure): void {
  const whole = channelSubject('channel', name)
  // A rejected recipient has a problem of its own, so that the channel can still tell its other recipients.
  const part = channelSubject('recipient', name)
  const ending = recovered('alerts are delivered again')
  if (failed === undefined) return void ledger.report([whole, part], [], ending)

  const isOffline = [monitored('internet'), monitored('network')].some((link) => ledger.find(link) !== undefined)
  if (failed.kind === 'unreachable' && isOffline) return

  const subject = failed.kind === 'partial' ? part : whole
  const step = nextStep('To test the channel', homelab`autopilot notify ${name}`)
  const isNew = ledger.find(subject)?.text !== failed.message
  ledger.report([whole], [{subject, code: 'channel_failed', text: failed.message, nextStep: step, isNew}], ending)
}
