import {ok, safeTry, type ResultAsync} from 'neverthrow'
import type {Failure} from '../../../../domain/failure.js'
import type {Programs} from '../../../core/programs/program.js'
import {containersOf, type ComposeProject} from '../compose/project.js'
import {LABEL} from '../containers.js'

/** Compose creates a replacement as `OLDID_name`. Then it stops and deletes the old container, and renames the new one. */
const TEMPORARY_NAME = /^([\da-f]{12})_(.+)$/

/**
 * Cleans up after a killed `compose up`, whose temporary container would make the next one fail on its name. Deletes no
 * volume. Returns the names of the affected services, which must be started, or the failures of `Programs.run`.
 */
export function settleReplacements(project: ComposeProject, programs: Programs): ResultAsync<string[], Failure> {
  const docker = (...args: string[]) => programs.run({command: 'docker', args, host: project.host})
  return safeTry(async function* () {
    const containers = yield* await containersOf(project, programs)
    const services: string[] = []
    for (const {id, labels, name, service = ''} of containers.filter(({status}) => status === 'created')) {
      const [, replacedId, finalName] = TEMPORARY_NAME.exec(name) ?? []
      if (replacedId === undefined || finalName === undefined) {
        // Compose replaces all containers before it starts the first.
        if (`${LABEL}.replace` in labels) services.push(service)

        continue
      }

      // Compose v1 gives such a name to the old container instead.
      if (id.startsWith(replacedId)) continue

      services.push(service)
      const replaced = containers.find((other) => other.id.startsWith(replacedId))
      if (replaced === undefined) {
        // Only this container still refers to the anonymous volumes.
        if (!containers.some((other) => other.name === finalName)) yield* await docker('rename', id, finalName)

        continue
      }

      // The old container may be shutting down. Compose would take it for running, and not start it after a rollback.
      yield* await docker('stop', replaced.id)
      yield* await docker('rm', id)
    }

    return ok(services)
  })
}
