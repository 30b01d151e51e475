import {posix} from 'node:path'
import {ok, type Result} from 'neverthrow'
import {fail, type Failure} from '../../../../domain/failure.js'
import {prose, runOn} from '../../../../domain/text/advice.js'
import {isWithin} from '../../../core/programs/paths.js'
import {filesToRead} from './invocations.js'
import type {ComposeInvocation} from './types.js'

interface MountingContainer {
  readonly name: string
  readonly mounts: readonly {readonly source: string; readonly isReadOnly: boolean}[]
}

/**
 * Fails with `refused` if a container can write to the Compose or env files of its own project. Compose obeys those
 * files as root, so the container could give itself the host. Checking their contents would not help, because they can
 * change again before Compose reads them.
 */
export function checkFilesProtected(
  invocation: ComposeInvocation,
  containers: readonly MountingContainer[],
): Result<void, Failure> {
  const {envFiles, files} = filesToRead(invocation)
  const definitions = [...files, ...envFiles]
  for (const {mounts, name} of containers.filter((container) => !controlsDocker(container))) {
    const mount = mounts.find(
      ({isReadOnly, source}) => !isReadOnly && definitions.some((file) => isWithin(file, source)),
    )
    if (mount === undefined) continue

    const message = `the container ${name} can change its own Compose project, because it can write to ${mount.source}`
    return fail('refused', message, {
      hint: prose`Check the Compose files for changes that are not yours. Make that mount read-only, or mount only a subfolder. Then run ${runOn('host')`docker compose up -d`}`,
    })
  }

  return ok()
}

/** Such a container, like Portainer or Dockge, has root on its host already. */
function controlsDocker({mounts}: MountingContainer): boolean {
  return mounts.some(({source}) => posix.basename(source) === 'docker.sock')
}
