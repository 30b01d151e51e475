import {described} from '../../../domain/described.js'
import type {CheckKind, CheckWith} from '../../core/drivers/check.js'
import {sshHost, text} from '../../core/settings/fields.js'
import {command} from '../../monitoring/checks/command.js'

const STATE = '{{.State.Status}}{{if .State.Health}} {{.State.Health.Status}}{{end}}'
const settings = {container: described(text, 'Name or ID of the Docker container.'), host: sshHost}

export const docker: CheckKind = {
  ...command,
  type: 'docker',
  description: 'The health check passes if a Docker container is running and is not unhealthy.',
  otherTypes: [],
  settings,
  read: ({container, host}: CheckWith<typeof settings>, service) => ({
    ...containerCheck(container),
    ...service.hostOf(host),
  }),
}

/**
 * Returns a health check that passes while a Docker container is running and Docker does not report it as unhealthy.
 */
export function containerCheck(container: string) {
  return {
    type: command.type,
    command: ['docker', 'inspect', `--format=${STATE}`, '--', container],
    outputs: ['running', 'running starting', 'running healthy'],
  }
}
