import type {Result} from 'neverthrow'
import {confirm} from '../../../cli/change.js'
import {forgetDeployment, type DeploymentRecord} from '../../../config/deployments.js'
import {EXIT_CODES, type Failure} from '../../../domain/failure.js'
import {guestLabel, type Guest} from '../../../domain/guest.js'
import type {Prose} from '../../../domain/text/advice.js'
import type {AutopilotCommand} from '../../cli/command.js'
import type {AutopilotSettings} from '../../core/settings/settings.js'
import {DeployedAccess} from './access.js'
import {Deployment, type DeployParts} from './deployment.js'
import {isGone} from './identity.js'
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

/** Runs `deploy --remove`. Revokes the API token and the SSH key even if the container is already gone. */
export async function removeDeployment(
  command: AutopilotCommand,
  parts: DeployParts,
  {found, flags, name, record, settings}: Removal,
): Promise<object> {
  const key = new DeployedKey(parts, settings, name)
  const revokeKey = async (): Promise<readonly Prose[]> => {
    const problems = command.unwrap(await key.revoke())
    for (const problem of problems) await command.warning(problem)
    if (problems.length > 0) command.endWith(EXIT_CODES.partial)
    return problems
  }

  const access = parts.pve.service(DeployedAccess)
  const isReplaced = found.isErr() && NOT_OURS.has(found.error.kind) && (await command.unwrap(isGone(parts.pve, name)))
  if (isReplaced) await command.warning(`${found.error.message}; that container will not be deleted`)

  const container = isReplaced ? undefined : command.unwrap(found)
  const isKnown = record?.name === name || key.listedHosts.length > 0 || (await command.unwrap(access.isGranted(name)))
  if (container === undefined && !isKnown) {
    command.fail('not-found', `no autopilot was deployed to a container named "${name}"`)
  }

  const steps = [
    ...(container === undefined
      ? [`delete the API token of ${name}`]
      : [
          `copy the autopilot state from ${guestLabel(container)} to this machine`,
          'delete the container, its disks and its API token',
        ]),
    ...key.listedHosts.map((host) => `remove the autopilot's SSH key from ${host}`),
  ]
  if (flags['dry-run']) return command.present({dryRun: true, name, steps}, {text: steps.join('\n')})
  if (container === undefined) {
    const problems = await revokeKey()
    await command.unwrap(access.forget(name, parts.options))
    if (record?.name === name) command.unwrap(forgetDeployment(parts.environment, record))

    const text = `${name} no longer exists; commands now run on this machine`
    return command.present({name, removed: false, problems}, {text})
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
