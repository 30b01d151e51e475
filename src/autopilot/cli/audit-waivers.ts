/** The one part of the autopilot that the client loads, so that its backup commands know the autopilot's config file. */

import type {BaseCommand} from '../../cli/base-command.js'
import type {AuditFacts} from '../../domain/audit/facts.js'
import type {IgnoreRule} from '../../domain/audit/ignore.js'
import {waiversOf} from '../backup/audit/waivers.js'
import {loadAutopilot} from '../config/load.js'
import {contextWithoutSecrets} from './cluster-context.js'

/**
 * Returns the rules for the parts that the autopilot's config file waives or backs up. Without a valid file for the
 * cluster at `endpoints`, there are none.
 */
export async function configuredWaivers(
  {environment, signal}: Pick<BaseCommand, 'environment' | 'signal'>,
  endpoints: readonly string[],
  facts: AuditFacts,
): Promise<IgnoreRule[]> {
  const loaded = await loadQuietly({environment, signal})
  if (loaded.isErr()) return []

  const context = await contextWithoutSecrets(environment, loaded.value, undefined)
  const isSameCluster = context.isOk() && context.value.endpoints.some((url) => endpoints.includes(url))
  return isSameCluster ? waiversOf(loaded.value, facts) : []
}

/** True if the autopilot's config file has a service of this name. */
export async function hasService(command: Pick<BaseCommand, 'environment' | 'signal'>, name: string): Promise<boolean> {
  const loaded = await loadQuietly(command)
  return loaded.isOk() && loaded.value.services.some((service) => service.name === name)
}

function loadQuietly({environment, signal}: Pick<BaseCommand, 'environment' | 'signal'>) {
  return loadAutopilot(environment, {file: undefined, timeZone: 'UTC', signal, onUnapproved() {}})
}
