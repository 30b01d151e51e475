/** The one part of the autopilot that the client loads, so that `backup audit` and `doctor` agree with `status`. */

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
  const loaded = await loadAutopilot(environment, {file: undefined, timeZone: 'UTC', signal, onUnapproved() {}})
  if (loaded.isErr()) return []

  const context = await contextWithoutSecrets(environment, loaded.value, undefined)
  const isSameCluster = context.isOk() && context.value.endpoints.some((url) => endpoints.includes(url))
  return isSameCluster ? waiversOf(loaded.value, facts) : []
}
