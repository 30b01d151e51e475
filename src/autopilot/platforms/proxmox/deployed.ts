import {ok, type Result, type ResultAsync} from 'neverthrow'
import {readDisk, type DiskLine} from '../../../domain/device/disks.js'
import {fail, type Failure} from '../../../domain/failure.js'
import {isDiskKey} from '../../../domain/guest-config/keys.js'
import type {Guest} from '../../../domain/guest.js'
import {homelab, prose, type Advice} from '../../../domain/text/advice.js'
import {GuestRepository} from '../../../repositories/guest/guests.js'
import type {Pve} from '../../../repositories/pve.js'
import type {Autopilot} from '../../core/autopilot.js'
import {deployAllows, type DeployOption, type ServiceSettings} from '../../core/settings/settings.js'

/**
 * The Proxmox VE user for autopilots that run in their own container on the cluster. Each one has its own API token.
 */
export const DEPLOYED_USER = 'homelab-autopilot@pve'
/**
 * The resource pools in which the autopilot's API token may create guests. Permissions on individual VMIDs would not
 * last, because Proxmox VE removes them when the guest is deleted (`remove_vm_access` in pve-access-control).
 */
export const TEST_POOL = 'homelab-autopilot-tests'
export const RESTORE_POOL = 'homelab-autopilot-restores'
export const DEPLOY_AGAIN = prose`Run this again on the machine that deployed the autopilot: ${homelab`autopilot deploy`}`

/** The name of the API token that `autopilot deploy` creates. */
export const tokenOf = (container: string): string => `${DEPLOYED_USER}!${container}`

export const DEFAULT_CONTAINER = 'autopilot'

/** Returns the command that takes over a restored container. */
export function adoptCommand(name: string, vmid: number | string): Advice {
  return homelab`autopilot deploy ${name === DEFAULT_CONTAINER ? [] : [name]} --adopt ${vmid}`
}

export const isDeployedLogin = (login: string): boolean => login.startsWith(tokenOf(''))

export async function isDeployed({installation}: Autopilot): Promise<boolean> {
  return isDeployedLogin(await installation.login())
}

/**
 * Checks that the config file's `deploy` section allows an operation, and fails with `permission` if not. This applies
 * only if the autopilot runs in its own container on the cluster.
 * @param action the verb for the error message, e.g. `stop`
 */
export async function checkEnabled(
  autopilot: Autopilot,
  option: DeployOption,
  service: ServiceSettings,
  action: string,
): Promise<Result<void, Failure>> {
  if (deployAllows(autopilot.settings, option, service) || !(await isDeployed(autopilot))) return ok()

  const message = `the deployed autopilot is not allowed to ${action} ${service.name}: deploy.${option} is off`
  return fail('permission', message, {
    hint: prose`To do it once with your own login, add --local. To allow it, set deploy.${option} to true in the config file, then run: ${homelab`autopilot deploy`}`,
    details: {reason: 'not-enabled', setting: `deploy.${option}`},
  })
}

/** Returns the disks of a guest. Fails with the API's error, such as `unreachable`. */
export function readDisks(pve: Pve, guest: Guest): ResultAsync<DiskLine[], Failure> {
  const config = pve.repository(GuestRepository).config(guest)
  return config.map((values) => {
    const keys = Object.keys(values).filter((key) => isDiskKey(guest.type, key))
    return keys.map((key) => readDisk(guest.type, key, String(values[key])))
  })
}
