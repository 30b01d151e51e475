import {compact} from '../../../domain/compact.js'
import {described} from '../../../domain/described.js'
import type {CheckKind, CheckWith} from '../../core/drivers/check.js'
import {checkFailed} from '../../core/settings/check-outcome.js'
import {sshHost, text} from '../../core/settings/fields.js'
import {command, commandRunner, type CommandCheck} from '../../monitoring/checks/command.js'
import {inspectContainers} from './containers.js'
import {reportCrashes} from './crashes.js'

const STATE = '{{.State.Status}}{{if .State.Health}} {{.State.Health.Status}}{{end}}'
const PASSING = ['running', 'running starting', 'running healthy']
const settings = {container: described(text, 'Name or ID of the Docker container.'), host: sshHost}

export const docker: CheckKind = {
  ...commandRunner,
  type: 'docker',
  description: 'The health check passes if a Docker container is running and is not unhealthy.',
  settings,
  read: ({container, host}: CheckWith<typeof settings>, service) => ({
    ...containerCheck(container),
    ...service.hostOf(host),
  }),
  async find(check: CommandCheck, context) {
    const {crashWatch, programs} = context
    const {host} = check
    const reference = check.command.at(-1)!
    const filters = [`name=^/?${reference.replaceAll(/[^\w-]/g, '.')}$`]
    const listed = crashWatch === undefined ? [] : (await inspectContainers(filters, host, programs)).unwrapOr([])
    const container = listed.find(({name}) => name === reference)
    // Docker's own answer explains a container that is missing, and finds one by its ID.
    if (container === undefined) return command.find(check, context)

    await reportCrashes([container], crashWatch, {host, programs})
    const state = compact([container.status, container.health]).join(' ')
    return container.isRepeatingJob || PASSING.includes(state) ? undefined : checkFailed(`${reference} is ${state}`)
  },
}

/**
 * Returns a health check that passes while a Docker container is running and Docker does not report it as unhealthy.
 */
export function containerCheck(container: string) {
  return {
    type: command.type,
    command: ['docker', 'inspect', `--format=${STATE}`, '--', container],
    outputs: PASSING,
  }
}

/** True for a check that `containerCheck` has created. */
export function isContainerCheck({command: words}: Readonly<Record<string, unknown>>): boolean {
  return Array.isArray(words) && words.includes(`--format=${STATE}`)
}
