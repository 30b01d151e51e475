import {monitored, serviceInName} from '../settings/monitored.js'
import type {Topic} from '../settings/notification.js'
import {shellWord} from '../../domain/text/shell-words.js'

const COMMANDS: Readonly<Record<Topic, (name: string) => string>> = {
  backup: (name) => `autopilot status ${shellWord(name.split('@')[0] ?? name)}`,
  channel: (name) => `autopilot notify ${shellWord(name.slice(name.indexOf(' ') + 1))}`,
  finding: () => 'doctor',
  health: (name) => {
    const service = serviceInName(name)
    if (service !== undefined) return `autopilot check ${service}`
    if (name === monitored('heartbeat').name) return 'autopilot validate'
    return name === monitored('internet').name ? 'autopilot check' : 'doctor'
  },
  'restore-test': () => 'autopilot runs',
  update: () => 'autopilot runs',
}

/** Returns a sentence with the command that says more about a problem. */
export function remedyFor(topic: Topic, name: string): string {
  return `To see more: homelab ${COMMANDS[topic](name)}`
}
