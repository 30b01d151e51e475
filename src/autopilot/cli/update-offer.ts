import type {Autopilot} from '../core/autopilot.js'
import type {ServiceSettings} from '../core/settings/settings.js'
import {isDeployed} from '../platforms/proxmox/deployed.js'
import type {AutopilotCommand} from './command.js'

/**
 * Asks whether to turn on updates, if the only selected service has none. Returns the arguments for `autopilot add
 * updates` if the user agrees.
 * @param flags the flags that select the config file and the cluster
 */
export async function offerUpdates(
  command: AutopilotCommand,
  autopilot: Autopilot,
  [service, ...others]: readonly ServiceSettings[],
  flags: Readonly<Record<string, unknown>>,
): Promise<string[] | undefined> {
  if (service === undefined || service.update !== undefined || others.length > 0) return undefined
  // The config file of a deployed autopilot is edited on the machine that deployed it.
  if (!command.prompt.possible || (await isDeployed(autopilot))) return undefined

  const question = `Updates are off for ${service.name}. Turn them on?`
  if (!(await command.unwrap(command.prompt.confirm(question, '--no-input', true)))) return undefined

  const selectors = ['context', 'file']
    .filter((name) => typeof flags[name] === 'string')
    .map((name) => `--${name}=${flags[name]}`)
  return [service.name, ...selectors, ...(flags['local'] === true ? ['--local'] : [])]
}
