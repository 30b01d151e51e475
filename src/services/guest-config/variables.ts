import {ok, safeTry, type ResultAsync} from 'neverthrow'
import {hasPrivilege} from '../../domain/access/permissions.js'
import {fail, type Failure} from '../../domain/failure.js'
import type {ConfigValues} from '../../domain/guest-config/config.js'
import {hidesVariables, mergeVariables, variableNames} from '../../domain/guest-config/variables.js'
import {guestLabel, type Guest} from '../../domain/guest.js'
import {isApplicationContainer} from '../../domain/guest/application.js'
import {CONTAINER_ENVIRONMENT, ENVIRONMENT_WITHOUT_PATH} from '../../domain/shell/container-environment.js'
import {AccessRepository} from '../../repositories/access/access.js'
import {GuestRepository} from '../../repositories/guest/guests.js'
import type {Pve} from '../../repositories/pve.js'

/** The parts of a configuration change that can affect a container's variables. */
interface VariableRequest {
  readonly set: Readonly<Record<string, string>>
  readonly delete?: readonly string[]
  readonly deleteVariables?: readonly string[]
}

/**
 * Adds the variables that a request does not name, because Proxmox VE replaces all of `env`. Fails with `permission`
 * if the login cannot read them, and with `usage` for a name that cannot be removed.
 */
export function keepOtherVariables<R extends VariableRequest>(
  pve: Pve,
  guest: Guest,
  current: ConfigValues,
  request: R,
): ResultAsync<R, Failure> {
  const {delete: deletedKeys = [], deleteVariables = []} = request
  const {env: added, ...others} = request.set
  return safeTry(async function* () {
    const deletesAll = deletedKeys.includes('env')
    if (added === undefined && deleteVariables.length === 0 && !deletesAll) return ok(request)

    if (deleteVariables.some((name) => name.includes('='))) {
      return fail('usage', '--unset-env takes only names', {hint: 'Leave out =VALUE'})
    }

    const twice = variableNames(added).find((name) => deleteVariables.includes(name))
    if (twice !== undefined) {
      return fail('usage', `the variable ${twice} is both set and removed`, {hint: 'Leave one of them out'})
    }

    if (current['env'] === undefined) yield* checkReadable(pve, guest)
    if (deletesAll) return ok(request)

    const env = mergeVariables(current['env'], added, deleteVariables)
    if (env === '') return ok({...request, set: others, delete: [...deletedKeys, 'env']})
    return ok({...request, set: {...others, env}})
  })
}

/** The variables to add for a command in a container. They leave the PATH of its image or configuration alone. */
export async function commandEnvironment(pve: Pve, container: Guest): Promise<readonly string[]> {
  const read = await pve.repository(GuestRepository).config(container, {current: true})
  const hasOwnPath = read.match(
    (config) => isApplicationContainer(config) || variableNames(config['env']).includes('PATH'),
    hidesVariables,
  )
  return hasOwnPath ? ENVIRONMENT_WITHOUT_PATH : CONTAINER_ENVIRONMENT
}

/** Without the privilege, a later release may answer as if the container had no variables. */
function checkReadable(pve: Pve, guest: Guest): ResultAsync<void, Failure> {
  const path = `/vms/${guest.vmid}`
  return safeTry(async function* () {
    const permissions = yield* pve.repository(AccessRepository).permissions(path)
    if (hasPrivilege(permissions, path, 'VM.Config.Options')) return ok()

    return fail('permission', `cannot change the variables of ${guestLabel(guest)}: this login may not read them`, {
      hint: `Grant VM.Config.Options on ${path}`,
    })
  })
}
