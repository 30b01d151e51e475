import {ok, safeTry, type ResultAsync} from 'neverthrow'
import * as z from 'zod/mini'
import {fail, type Failure} from '../../../domain/failure.js'
import {docker, inspect, type Docker} from '../../platforms/docker/backup/definitions.js'
import {findImage, obtainImage} from '../../platforms/docker/backup/images.js'
import type {TestService} from './isolated-project.js'
import type {RecordedService} from './recorded-services.js'

const imageSchema = z.object({
  Id: z.string(),
  Config: z.nullish(
    z.object({
      Cmd: z.optional(z.unknown()),
      Entrypoint: z.optional(z.unknown()),
      ExposedPorts: z.nullish(z.record(z.string(), z.unknown())),
    }),
  ),
})

/**
 * Makes the Docker image of a service available on a host, and returns its ID, TCP ports and default command.
 * Uses the exact version recorded in the backup if there is one. Images are pulled, never built. Fails with `not-found` or
 * `task-failed`.
 */
export function imageFor(
  {config, container, name}: RecordedService,
  daemon: Docker,
): ResultAsync<Pick<TestService, 'defaults' | 'exposed' | 'image'>, Failure> {
  const {host, programs} = daemon
  return safeTry(async function* () {
    const image = container === undefined ? config['image'] : yield* obtainImage(container.image, host, programs)
    if (typeof image !== 'string' || image.startsWith('-')) {
      return fail('not-found', `the Compose service ${name} has no image`)
    }

    if ((yield* findImage([image], host, programs)) === undefined) {
      yield* docker(['pull', '--quiet', image], daemon)
    }

    const [found] = yield* inspect('image', [image], imageSchema, daemon)
    const ports = Object.keys(found?.Config?.ExposedPorts ?? {}).filter((port) => port.endsWith('/tcp'))
    const defaults = {command: found?.Config?.Cmd, entrypoint: found?.Config?.Entrypoint}
    return ok({image: found?.Id ?? image, defaults, exposed: ports.map((port) => Number.parseInt(port, 10))})
  })
}
