import {ok, ResultAsync, safeTry} from 'neverthrow'
import {fail, type Failure} from '../../../../domain/failure.js'
import type {Programs} from '../../../core/programs/program.js'
import type {RemoteHost} from '../../../core/programs/remote-host.js'
import {runDocker} from '../containers.js'
import {pullReferences} from '../image-identity.js'
import type {RecordedImage} from './record.js'

/**
 * Shell script that prints the ID of the first image that exists. It fails if the Docker daemon is down, so that this
 * is not mistaken for a missing image.
 */
const FIRST_ID = `for image; do
  if id=$(docker image inspect --format '{{.Id}}' "$image" 2>/dev/null); then echo "$id"; exit; fi
done
docker version >/dev/null`

/** Returns the ID of the first listed image that exists on a host. Fails like `Programs.run`. */
export function findImage(
  references: readonly string[],
  host: RemoteHost | undefined,
  programs: Programs,
): ResultAsync<string | undefined, Failure> {
  return new ResultAsync(runDocker(FIRST_ID, references, host, programs)).map((text) => text.trim() || undefined)
}

/**
 * Makes the exact Docker image from a backup available on a host, and returns its ID there. A missing image is pulled
 * by digest, because its tag may point to another version by now. Fails with `not-found` if that is not possible.
 */
export function obtainImage(
  image: RecordedImage,
  host: RemoteHost | undefined,
  programs: Programs,
): ResultAsync<string, Failure> {
  return safeTry(async function* () {
    const references = pullReferences(image)
    // Search by digest too. An image's ID depends on the host's image store, but its digest does not.
    const present = yield* findImage([image.id, ...references], host, programs)
    if (present !== undefined) return ok(present)

    let pullError: string | undefined
    const platform = image.platform === undefined ? [] : [`--platform=${image.platform}`]
    for (const digest of references) {
      const pulled = await programs.run({command: 'docker', args: ['pull', '--quiet', ...platform, digest], host})
      const id = yield* findImage([digest], host, programs)
      if (id !== undefined) return ok(id)
      if (pulled.isErr()) pullError ??= pulled.error.message
    }

    const where = host?.destination ?? 'this machine'
    const reason =
      pullError === undefined
        ? 'did not come from a registry'
        : `cannot be pulled, perhaps because it was built locally: ${pullError}`
    return fail('not-found', `the backed-up version of the image ${image.name} is not on ${where}, and ${reason}`)
  })
}
