import {homelab, prose, type Prose} from '../../domain/text/advice.js'
import {nextStep} from '../core/alert.js'
import type {Channel} from '../core/settings/settings.js'
import type {AutopilotState} from '../core/state/state.js'

/** Returns the name under which a notification channel's own failures are reported and stored. */
export const channelAlertName = ({name}: Channel): string => `channel ${name}`
/** Like `channelAlertName`, for a delivery that reached only some recipients. */
export const recipientOf = ({name}: Channel): string => `part of channel ${name}`

/** Returns a warning for each channel whose last delivery failed, even if no alert is queued any more. */
export function channelWarnings({messages}: AutopilotState, channels: readonly Channel[]): Prose[] {
  const warnings: Prose[] = []
  for (const {name, turns} of messages.open('channel')) {
    const channel = channels.find((known) => name === channelAlertName(known) || name === recipientOf(known))
    if (channel === undefined) continue

    const step = nextStep('To test the channel', homelab`autopilot notify ${channel.name}`)
    warnings.push(prose`alerts were not delivered to ${name}: ${turns.at(-1)?.text}. ${step}`)
  }

  return warnings
}
