import {errAsync, ok, ResultAsync} from 'neverthrow'
import {fail, type Failure} from '../../../domain/failure.js'
import {homelab, prose} from '../../../domain/text/advice.js'
import type {Programs} from '../../core/programs/program.js'
import {hostSetting, type RemoteHost} from '../../core/programs/remote-host.js'

/** Shell condition that holds if `docker` is really Podman, or if only Podman is installed. */
export const IS_PODMAN = `if command -v docker >/dev/null
then { docker --version; docker version; } 2>/dev/null | grep -qi podman
else command -v podman >/dev/null; fi`

/** Fails with `not-supported` if a host runs Podman in place of Docker. A host that cannot be asked passes. */
export function refusePodman(host: RemoteHost | undefined, programs: Programs): ResultAsync<void, Failure> {
  const script = `if ${IS_PODMAN}; then echo podman; fi`
  return ResultAsync.fromSafePromise(programs.run({command: 'sh', args: ['-c', script], host})).andThen((printed) => {
    if (printed.unwrapOr('').trim() !== 'podman') return ok()

    const where = host?.destination ?? 'this machine'
    const hostOption = host === undefined ? [] : ['--host', hostSetting(host)]
    return fail('not-supported', `Podman on ${where} is not supported, but its data folders can be backed up`, {
      hint: prose`Add each folder: ${homelab`autopilot add folder PATH ${hostOption}`}`,
    })
  })
}

/** Replaces a failure of Docker with that of `refusePodman`, if Podman is the reason. */
export function blamePodman(
  failed: Failure,
  host: RemoteHost | undefined,
  programs: Programs,
): ResultAsync<never, Failure> {
  if (failed.kind === 'unreachable') return errAsync(failed)
  return refusePodman(host, programs).andThen(() => errAsync(failed))
}
