import {dictionary} from '../../../domain/dictionary.js'
import type {GuestBehaviour, GuestRecord} from '../../kernel/state.js'
import type {World} from '../../kernel/world.js'

/** Agent commands without parameters that have their own path in the API and return `{result}`. */
export const PLAIN_COMMANDS = dictionary<'GET' | 'POST'>({
  'fsfreeze-freeze': 'POST',
  'fsfreeze-status': 'POST',
  'fsfreeze-thaw': 'POST',
  fstrim: 'POST',
  'get-fsinfo': 'GET',
  'get-host-name': 'GET',
  'get-memory-block-info': 'GET',
  'get-memory-blocks': 'GET',
  'get-osinfo': 'GET',
  'get-time': 'GET',
  'get-timezone': 'GET',
  'get-users': 'GET',
  'get-vcpus': 'GET',
  info: 'GET',
  'network-get-interfaces': 'GET',
  ping: 'POST',
  shutdown: 'POST',
  'suspend-disk': 'POST',
  'suspend-hybrid': 'POST',
  'suspend-ram': 'POST',
})

/** All commands of the agent that the API uses. */
export const AGENT_COMMANDS: readonly string[] = [
  ...Object.keys(PLAIN_COMMANDS),
  'exec',
  'exec-status',
  'file-open',
  'file-read',
  'file-write',
  'set-user-password',
]

/** Commands that the agent accepts while the guest's file systems are frozen. */
const WHILE_FROZEN: ReadonlySet<string> = new Set(['fsfreeze-status', 'fsfreeze-thaw', 'info', 'ping'])

/** The programmed replies of a VM's agent; undefined if none is installed, or if it does not start during this boot. */
export function agentAnswers({behaviour, run}: GuestRecord): GuestBehaviour['agent'] {
  if (run?.cloudInit?.agentSeconds === 'never') return undefined
  return behaviour?.agent ?? (behaviour?.system?.agent && {})
}

/** An error message of the agent. */
type Refusal = {readonly class: string; readonly desc: string}

/** Why the guest agent refuses a command; undefined if it accepts it. */
export function refusalOf(world: World, {behaviour, vmid, run}: GuestRecord, command: string): Refusal | undefined {
  for (const {spec} of world.store.of('faults').values()) {
    if (spec.kind !== 'agent-refusal' || spec.vmid !== vmid || spec.command !== command) continue
    return spec.text === undefined
      ? disabled(command, 'the command is not allowed')
      : {class: 'GenericError', desc: spec.text}
  }

  if (behaviour?.system?.agent === 'restricted' && /^(?:exec|file-)/.test(command)) {
    return disabled(command, 'the command is not allowed')
  }

  return run?.agent?.frozen && !WHILE_FROZEN.has(command)
    ? disabled(command, 'the agent is in frozen state')
    : undefined
}

const disabled = (command: string, reason: string): Refusal => ({
  class: 'CommandNotFound',
  desc: `Command guest-${command} has been disabled: ${reason}`,
})
