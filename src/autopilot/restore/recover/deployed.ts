/** The recovery that a deployed autopilot runs for its hosts. It keeps its config file, catalog and schedule. */

import {ok, type Result} from 'neverthrow'
import {defined} from '../../../domain/defined.js'
import {errorOutput, fail, type Failure} from '../../../domain/failure.js'
import {forgetKeyCommand} from '../../../domain/shell/ssh-command.js'
import {changedHostKey} from '../../../domain/shell/ssh-messages.js'
import {homelab, joinProse, prose, runOn} from '../../../domain/text/advice.js'
import type {Autopilot} from '../../core/autopilot.js'
import type {RemoteHost} from '../../core/programs/remote-host.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import {isInCluster, PRIMARY} from '../../core/settings/target.js'
import {kindOf} from '../../platforms/service-kinds.js'
import type {Note} from './cluster/types.js'
import {hasFolders} from './kept.js'
import type {OpenedRecovery} from './open.js'

/** Starts a recovery with an empty bundle, so that it has no guests and no cluster settings to restore. */
export function openDeployed({settings, timing}: Autopilot): OpenedRecovery {
  return {
    bundle: {time: timing.now(), destination: PRIMARY, exportFiles: new Map(), guests: [], storages: [], lacks: []},
    configFile: settings.file,
    install: () => ok(undefined),
  }
}

/**
 * Returns the selected services that are folders or Docker services. Fails with `usage` if `--only` names another
 * kind, and with `not-found` if none is left.
 */
export function selectFolders(
  autopilot: Autopilot,
  selected: readonly ServiceSettings[],
  only: readonly string[],
): Result<ServiceSettings[], Failure> {
  const services = selected.filter(
    (service) => !isInCluster(service) && !kindOf(service).system && hasFolders(autopilot, service),
  )
  const other = only.find((name) => !services.some((service) => service.name === name))
  if (other !== undefined) {
    return fail('usage', `--only: a deployed autopilot recovers only folders and Docker services, not ${other}`, {
      hint: prose`To restore it: ${homelab`autopilot restore ${other}`}`,
    })
  }

  if (services.length > 0) return ok(services)
  return fail('not-found', 'the deployed autopilot backs up no folders and no Docker services', {
    hint: prose`To recover guests: ${homelab`autopilot recover --storage STORAGE`}`,
  })
}

/**
 * Explains a failure to inspect a host. A reinstalled host has a new host key, and lacks the container's SSH key.
 * `deploy` renews both through the owner's own SSH, which must therefore trust the host first.
 */
export function hostProblem(host: RemoteHost | undefined, failed: Failure): Pick<Note, 'hint' | 'message'> {
  if (host === undefined || failed.kind !== 'unreachable' || failed.details?.dockerHost !== undefined) return failed

  const {destination, port} = host
  const changed = changedHostKey(errorOutput(failed))
  const forget = forgetKeyCommand({host: destination, ...defined({port})}, errorOutput(failed))
  const portOption = port === undefined ? [] : ['-p', String(port)]
  return {
    message: changed === undefined ? failed.message : `cannot connect to ${destination}: its host key has changed`,
    hint: joinProse(
      [
        prose`If you reinstalled the host, forget its old host key: ${forget}`,
        prose`Accept the new one: ${runOn('this-computer')`ssh ${portOption} ${destination} true`}`,
        'If it asks for a password, also authorize your own key there with ssh-copy-id',
        prose`Give the autopilot access again: ${homelab`autopilot deploy`}`,
        'Once the host is reachable, run this recovery again',
      ],
      '\n',
    ),
  }
}
