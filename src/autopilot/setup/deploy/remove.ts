import type {Result} from 'neverthrow'
import {confirm} from '../../../cli/change.js'
import {forgetDeployment, type DeploymentRecord} from '../../../config/deployments.js'
import {EXIT_CODES, type Failure} from '../../../domain/failure.js'
import {guestLabel, type Guest} from '../../../domain/guest.js'
import {homelab, prose, type Prose} from '../../../domain/text/advice.js'
import {ConfigRepository} from '../../../repositories/guest/config.js'
import {GuestRepository} from '../../../repositories/guest/guests.js'
import type {AutopilotCommand} from '../../cli/command.js'
import type {AutopilotSettings} from '../../core/settings/settings.js'
import {adoptCommand} from '../../platforms/proxmox/deployed.js'
import {DeployedAccess} from './access.js'
import {Deployment, type DeployParts} from './deployment.js'
import {isContainerDeleted} from './identity.js'
import {DeployedKey} from './key.js'

interface Removal {
  readonly name: string
  /**
   * The result of looking up the autopilot's container: undefined if it no longer exists, or an error if the container
   * with that name cannot be trusted.
   */
  readonly found: Result<Guest | undefined, Failure>
  readonly record: DeploymentRecord | undefined
  readonly settings: AutopilotSettings
  readonly flags: Parameters<typeof confirm>[2] & {readonly 'delete-backups': boolean; readonly 'dry-run': boolean}
}

/** The failure kinds that mean: a container with the autopilot's name exists, but it may belong to someone else. */
const NOT_OURS: ReadonlySet<string> = new Set(['ambiguous-name', 'refused'])

/**
 * Runs `deploy --remove`. Revokes the API token and the SSH key even if the container is already gone. A stopped
 * container may be compromised, so it is neither started nor read, and it keeps its backups.
 */
export async function removeDeployment(
  command: AutopilotCommand,
  parts: DeployParts,
  {found, flags, name, record, settings}: Removal,
) {
  const key = new DeployedKey(parts, settings, name)
  const revokeKey = async (): Promise<readonly Prose[]> => {
    const problems = command.unwrap(await key.revoke())
    for (const problem of problems) await command.warning(problem)
    if (problems.length > 0) command.endWith(EXIT_CODES.partial)
    return problems
  }

  const access = parts.pve.service(DeployedAccess)
  const isForeign = found.isErr() && NOT_OURS.has(found.error.kind)
  // An earlier removal may have kept the container, and failed to reach a host that accepts its key.
  const isReplaced =
    isForeign && (key.listedHosts.length > 0 || (await command.unwrap(isContainerDeleted(parts.pve, name))))
  if (isReplaced) await command.warning(`${found.error.message}; that container will not be deleted`)

  const container = isReplaced ? undefined : command.unwrap(found)
  const isKnown = record?.name === name || key.listedHosts.length > 0 || (await command.unwrap(access.isGranted(name)))
  if (container === undefined && !isKnown) {
    command.fail('not-found', `no autopilot was deployed to a container named "${name}"`)
  }

  const status = container && (await command.unwrap(parts.pve.repository(GuestRepository).status(container)))
  const steps = [
    ...containerSteps(name, container, status === 'stopped'),
    ...key.listedHosts.map((host) => `remove the autopilot's SSH key from ${host}`),
  ]
  if (flags['dry-run']) return command.present({dryRun: true, name, steps}, {text: steps.join('\n')})

  const revokeAccess = async (): Promise<readonly Prose[]> => {
    const problems = await revokeKey()
    await command.unwrap(access.forget(name, parts.options))
    if (record?.name === name) command.unwrap(forgetDeployment(parts.environment, record))
    return problems
  }

  if (container === undefined) {
    const text = `${name} no longer exists; commands now run on this machine`
    return command.present({name, removed: false, problems: await revokeAccess()}, {text})
  }

  if (status === 'stopped') {
    for (const step of steps) command.note(step)

    await confirm(command, `Revoke the access of ${guestLabel(container)}?`, flags)
    // A locked container refuses this change, which must not keep its access alive.
    const changed = await parts.pve.repository(ConfigRepository).change(container, `configure ${name}`, {onboot: '0'})
    const problems = await revokeAccess()
    const turnOff = homelab`proxmox lxc config set ${container.vmid} onboot=0`
    command.unwrap(changed.mapErr((failed) => ({...failed, hint: prose`Its access is revoked. Run later: ${turnOff}`})))
    const {vmid} = container
    const text = prose`${guestLabel(container)} is stopped, and was kept with its disks; commands now run on this machine. If you trust it, to use it again: ${adoptCommand(name, vmid)}`
    return command.present({name, vmid, removed: false, problems}, {text})
  }

  const deployment = new Deployment(parts, settings, container)
  if (!flags['delete-backups']) command.unwrap(await deployment.checkBackups())

  for (const step of steps) command.note(step)

  await confirm(command, `Delete ${guestLabel(container)}?`, flags)
  command.progress.start(`remove ${name}`)
  const state = await command.unwrap(deployment.remove())
  command.progress.stop()
  const problems = await revokeKey()
  const where = state === undefined ? '' : `; the autopilot state is saved in ${state} for the next deployment`
  return command.present(
    {name, vmid: container.vmid, removed: true, problems, ...(state !== undefined && {state})},
    {text: `${guestLabel(container)} deleted${where}`},
  )
}

function containerSteps(name: string, container: Guest | undefined, isStopped: boolean): string[] {
  if (container === undefined) return [`delete the API token of ${name}`]

  const label = guestLabel(container)
  if (isStopped) return [`keep the stopped ${label} and its disks, and turn onboot off`, 'delete its API token']
  return [`copy the autopilot state from ${label} to this machine`, 'delete the container, its disks and its API token']
}
