import {containerProblems} from '../programs/compose-project.js'
import {containersOf, readProject} from '../programs/compose.js'
import type {RemoteHost} from '../programs/program.js'
import type {HealthCheck} from '../settings/health-check.js'
import {problemOf} from './command.js'
import type {CheckKind} from './kind.js'

interface ComposeCheck extends HealthCheck {
  /** Folder or file of the Compose project. */
  readonly path: string
  readonly host?: RemoteHost
}

/** Checks whether all containers of a Compose project work. */
export const compose: CheckKind = {
  type: 'compose',
  description: 'The health check passes if all containers of a Compose project are running and none is unhealthy.',
  usesPrograms: true,
  targetOf: ({path}: ComposeCheck) => path,
  async find(check: ComposeCheck, {programs}) {
    const project = await readProject(check, programs)
    if (project.isErr()) return problemOf(project.error)
    const containers = await containersOf(project.value, programs)
    if (containers.isErr()) return problemOf(containers.error)
    const problems = containerProblems(project.value.services, containers.value)
    const lasting = problems.filter(({state}) => state !== 'starting').map(({text}) => text)
    return lasting.length === 0 ? undefined : lasting.join(', ')
  },
}
