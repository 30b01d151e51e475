import {err, type Result} from 'neverthrow'
import {moveText, section} from '../../cli/node/move-command.js'
import {policyOf} from '../../cli/placement-flags.js'
import {thisMachine} from '../../cli/process/this-machine.js'
import type {ContextSettings} from '../../config/configuration.js'
import type {AppEnvironment} from '../../config/locations.js'
import {bootId} from '../../config/process/identity.js'
import {journalsOf} from '../../config/state/drain-journals.js'
import type {Failure} from '../../domain/failure.js'
import {maxBackupAge} from '../backup/catalog/schedule.js'
import {assess} from '../backup/catalog/verdict.js'
import type {Autopilot} from '../core/autopilot.js'
import {primaryTargets} from '../core/settings/target.js'
import {updatesText} from '../core/settings/update.js'
import {NodeUpgradeService, type NodeUpgradePlan} from '../updates/nodes/service.js'

/** Time limit for migrating all guests off a node or back to it, which may involve copying disks. */
const TIMEOUT_MS = 4 * 3_600_000
const PARALLEL = 2

/** Creates the service that upgrades the cluster's nodes. Fails with the connection's failure, e.g. `unreachable`. */
export async function nodeUpgradeService(
  autopilot: Autopilot,
  context: ContextSettings,
  environment: AppEnvironment,
  lacksConfigFile = false,
): Promise<Result<NodeUpgradeService, Failure>> {
  const {installation, programs, settings, timing} = autopilot
  const pve = await autopilot.cluster()
  if (pve.isErr()) return err(pve.error)

  const replicas = primaryTargets(settings).flatMap((target) => autopilot.catalog.replicas(target))
  const suspects = replicas.filter((replica) => assess(replica).condition !== 'ok')
  return pve.map(
    (connected) =>
      new NodeUpgradeService(connected, {
        programs,
        lacksConfigFile,
        nodeRoute: installation.nodeRoute,
        parallel: PARALLEL,
        ownBootId: bootId(),
        ...thisMachine(),
        drains: {
          journals: journalsOf(environment, context.name),
          policy: policyOf({}, context),
          run: environment.unique(),
        },
        waitOptions: () => installation.waitOptions(TIMEOUT_MS),
        maxBackupAgeSeconds: maxBackupAge(settings, timing.now()),
        suspectBackups: new Set(suspects.map(({receipt}) => receipt.id)),
      }),
  )
}

export function upgradePlanText({
  byHa,
  moves,
  node,
  notChecked,
  restarts,
  shutdowns,
  tasks,
  updates,
  warnings = [],
}: NodeUpgradePlan): string {
  const found = updates.length === 0 ? 'no known updates' : updatesText(updates)
  return [
    `${node}: ${notChecked === undefined ? found : `not checked: ${notChecked}`}`,
    ...(tasks.length === 0 ? [] : [`Running tasks that must finish first: ${tasks.join(', ')}`]),
    ...section('Guests that HA will migrate off the node and back:', byHa, () => ''),
    ...section('Guests to migrate off the node and back:', moves, moveText),
    ...section('Guests to shut down and restart:', shutdowns, () => ''),
    ...(restarts === undefined ? [] : [singleNodeText(restarts)]),
    ...warnings.map((warning) => `Warning: ${warning}`),
  ].join('\n  ')
}

function singleNodeText(restarts: readonly string[]): string {
  if (restarts.length === 0) return 'No guest is stopped.'
  return `If the node needs a reboot, these guests are shut down and started again: ${restarts.join(', ')}`
}
