import {commandTopic} from '../guest.js'
import {homelab} from '../text/advice.js'
import {DAY_MS} from '../time/duration.js'
import type {AuditFacts} from './facts.js'
import {warning, type Fault} from './finding.js'
import {lifetimeOf} from './lifetime.js'

/**
 * Reports test guests that are older than a day. Only the restore task tells the age, because the configuration is the
 * original's. A guest whose task is no longer in the node's history counts as old.
 */
export function leftoverFaults(facts: AuditFacts): Fault[] {
  return facts.testGuests
    .filter(({node}) => facts.nodes.get(node)?.history !== undefined)
    .filter((guest) => facts.nowMs - lifetimeOf(guest, undefined, facts).arrivedMs > DAY_MS)
    .map((guest) => {
      const fault = warning('test-guest-left', 'left over from a restore test for more than a day', {
        advice: 'It takes up space, and jobs for all guests back it up.',
        fix: (guests) => homelab`proxmox ${commandTopic(guest.type)} delete ${guests} --force`,
      })
      return {...fault, guest}
    })
}
