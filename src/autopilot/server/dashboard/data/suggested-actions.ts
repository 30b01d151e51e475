import {dictionary} from '../../../../domain/dictionary.js'
import {commandLinesIn, homelab, type Advice} from '../../../../domain/text/advice.js'
import type {CommandLine} from '../../../../domain/text/command-line.js'
import {openFindingsOf} from '../../../backup/catalog/status.js'
import type {Autopilot} from '../../../core/autopilot.js'
import {actionUrl} from '../components/links.js'
import type {Site} from '../site.js'

/** A link to the page that previews an action and asks for confirmation. */
export interface SuggestedAction {
  readonly label: string
  readonly url: string
  readonly isDestructive: boolean
}

/** The command that each action stands for, given the name of a service or the ID of a finding. */
const COMMANDS = dictionary<(subject: string) => Advice>({
  acknowledge: (id) => homelab`autopilot ack ${id}`,
  backup: (name) => homelab`autopilot backup run ${name}`,
  ignore: (id) => homelab`autopilot ignore ${id}`,
  mute: (name) => homelab`autopilot mute ${name}`,
  restore: (name) => homelab`autopilot restore ${name}`,
  'restore-in-place': (name) => homelab`autopilot restore ${name} --in-place`,
  'restore-test': (name) => homelab`autopilot backup test ${name}`,
  rollback: (name) => homelab`autopilot rollback ${name}`,
  start: (name) => homelab`autopilot start ${name}`,
  stop: (name) => homelab`autopilot stop ${name}`,
  update: (name) => homelab`autopilot update ${name}`,
})

/** Returns the action that does exactly what an adapted command does. With any further flag or command, there is none. */
export function suggestedAction(
  autopilot: Autopilot,
  actions: Site['actions'],
  line: CommandLine,
): SuggestedAction | undefined {
  const match = matchOf(line, autopilot)
  if (match === undefined) return undefined

  const {name, subject} = match
  const isFinding = name === 'acknowledge' || name === 'ignore'
  const service = autopilot.settings.services.find((known) =>
    isFinding ? openFindingsOf(autopilot, known).some(({id}) => id === subject) : known.name === subject,
  )
  const action = actions[name]
  if (service === undefined || action?.fits(service) !== true) return undefined
  return {
    label: `${action.labelFor?.(service) ?? action.label} (${subject})`,
    url: actionUrl(service.name, name, isFinding ? {finding: subject} : undefined),
    isDestructive: action.isDestructive === true,
  }
}

function matchOf(line: CommandLine, autopilot: Autopilot): {name: string; subject: string} | undefined {
  const keyOf = ({commands, place}: CommandLine): string => JSON.stringify([place.kind, commands])
  const wanted = keyOf(line)
  for (const subject of line.commands.flat().filter((word) => typeof word === 'string')) {
    for (const [name, commandFor] of Object.entries(COMMANDS)) {
      if (commandLinesIn(autopilot.adapt(commandFor(subject))).some((own) => keyOf(own) === wanted)) {
        return {name, subject}
      }
    }
  }

  return undefined
}
