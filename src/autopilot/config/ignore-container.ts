import {ok, type Result} from 'neverthrow'
import {compact} from '../../domain/compact.js'
import {fail, type Failure} from '../../domain/failure.js'
import type {Autopilot} from '../core/autopilot.js'
import {readApplication} from '../platforms/docker/application.js'
import {inline} from './draft.js'
import type {ServiceEntry} from './ignore.js'

/**
 * Returns the entry that leaves a container out of the built-in health check of its service. Fails with `not-found` if
 * there is no such Docker service or container.
 * @param path `SERVICE/CONTAINER`
 */
export async function containerEntry(
  {programs, settings}: Autopilot,
  path: string,
): Promise<Result<ServiceEntry, Failure>> {
  const [name, ...rest] = path.split('/')
  const entry = rest.join('/')
  const services = settings.services.filter(({type}) => type === 'docker')
  const service = services.find((candidate) => candidate.name === name)
  if (service === undefined) {
    const known = services.map((other) => other.name).join(', ') || 'none'
    return fail('not-found', `Docker service "${name}" not found in ${settings.file}`, {
      hint: `Docker services: ${known}`,
    })
  }

  // The machine that has deployed an autopilot may not reach the Docker host.
  const application = (await readApplication(service, programs)).unwrapOr(undefined)
  const declared = application?.project?.services.map((own) => own.name) ?? []
  const existing = application?.containers.flatMap((container) => compact([container.service, container.name])) ?? []
  const names = [...new Set([...declared, ...existing])]
  if (application !== undefined && !names.includes(entry)) {
    return fail('not-found', `${name} has no container "${entry}"`, {hint: `Its containers: ${names.join(', ')}`})
  }

  return ok({
    service,
    setting: 'ignore',
    subject: entry,
    entry,
    line: `ignore: ${inline([entry])}`,
    isListed: service.ignoredContainers?.includes(entry) === true,
    effect: `${entry} may then stop or crash without an alert. Backups do not change.`,
  })
}
