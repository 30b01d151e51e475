import {loadContext} from '../../../cli/connect.js'
import {homelab, prose} from '../../../domain/text/advice.js'
import {clusterMismatch, type ClusterMismatch} from '../../cli/cluster-context.js'
import {isSimulated} from '../../cli/simulation.js'
import type {AutopilotSettings} from '../../core/settings/settings.js'
import type {InitContext} from './context.js'

/**
 * True if the current cluster is a simulator.
 * @param file path of the config file being created; the result is cached under this path
 */
export async function usesSimulator({command}: InitContext, file?: string): Promise<boolean> {
  const context = await loadContext(command.environment, command.globals.context, () => {})
  return isSimulated(context.unwrapOr(undefined), command.environment, file)
}

/** Warns if a new config file is for the simulator, although the user has logged in to a real cluster. */
export async function warnOfSimulator(init: InitContext, settings: AutopilotSettings): Promise<void> {
  const {command} = init
  const mismatch = await clusterMismatch(command.environment, settings, command.globals.context)
  if (mismatch?.context !== undefined) await offerSwitch(init, settings, mismatch, false)
}

/**
 * Offers to switch the autopilot to another cluster, and returns true if the user did. Switching needs a new config
 * file, because guests and storages belong to one cluster. Without a terminal, only prints a warning with the command
 * to run.
 */
export async function offerSwitch(
  init: InitContext,
  {file, login}: AutopilotSettings,
  {configured: configuredCluster, context, other: otherCluster}: ClusterMismatch,
  mayAsk: boolean,
): Promise<boolean> {
  const {command} = init
  const problem = `the config file ${file} backs up ${configuredCluster}, not ${otherCluster}`
  const words = ['--replace', ...(context === undefined ? [] : ['--context', context])]
  if (mayAsk && command.prompt.possible) {
    command.note(problem)
    const question = `Switch to ${otherCluster}? This writes a new config file and keeps a copy of the old one.`
    if (await command.unwrap(command.prompt.confirm(question, '--replace', false))) {
      await init.handOver('autopilot:init', [...command.argv, ...words])
      return true
    }
  }

  const typed = command.globals.context
  const typedWords = typed === undefined ? [] : ['--context', typed]
  const hint = prose`To switch clusters: ${homelab`autopilot init ${words} ${typedWords}`}`
  // Fail if `--context` selects a different cluster than the config file, because the wrong guests would be added.
  // Only warn if the file sets `hypervisor.host`, since one cluster can have several addresses.
  if (typed !== undefined && login === undefined) command.fail('conflict', problem, {hint})

  await command.warning(prose`${problem}. ${hint}`)
  return false
}
