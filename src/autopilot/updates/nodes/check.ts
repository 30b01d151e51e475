import {defined} from '../../../domain/defined.js'
import {naturalOrder} from '../../../domain/text/natural-order.js'
import {Inventory} from '../../../services/lookup/inventory.js'
import {NodeInfoService} from '../../../services/node/info.js'
import {PackageListService} from '../../../services/node/package-lists.js'
import type {Autopilot} from '../../core/autopilot.js'
import type {AvailableUpdate} from '../../core/settings/update.js'
import type {AutopilotState} from '../../core/state/state.js'
import {StoredValue} from '../../core/state/stored-value.js'
import {reviewNodeReboots} from './reboots.js'

export interface NodeCheck {
  readonly node: string
  /** In ms since 1970. */
  readonly checkedAt: number
  readonly updates: readonly AvailableUpdate[]
  /** Why the node was not checked. */
  readonly reason?: string
  /** Set if the node has listed `updates`, but from package lists that are old or incomplete. */
  readonly isIncomplete?: true
}

const NODE_CHECKS = new StoredValue<readonly NodeCheck[]>('node-update-checks')
const TIMEOUT_MS = 60_000
const NO_PRIVILEGE = 'the login lacks Sys.Audit, or Sys.Modify before Proxmox VE 9.3, to list the updates of a node'

export function lastNodeChecks(state: AutopilotState): readonly NodeCheck[] {
  return NODE_CHECKS.get(state, '') ?? []
}

/**
 * Reads and records the updates that each node found when it last refreshed its package lists, as it does every night.
 * A node that cannot be read gets a reason.
 */
export async function checkNodes(autopilot: Autopilot): Promise<readonly NodeCheck[]> {
  const checks = autopilot.settings.monitoring.cluster ? await readNodes(autopilot) : []
  NODE_CHECKS.set(autopilot.state, '', checks)
  await reviewNodeReboots(autopilot)
  return checks
}

/** Removes installed packages from the last check of a node, so that they are not offered until the next one. */
export function forgetNodeUpdates(state: AutopilotState, node: string, installed: readonly AvailableUpdate[]): void {
  const isLeft = (update: AvailableUpdate): boolean => !installed.some(({name}) => name === update.name)
  const checks = lastNodeChecks(state).map((check) =>
    check.node === node ? {...check, updates: check.updates.filter((update) => isLeft(update))} : check,
  )
  NODE_CHECKS.set(state, '', checks)
}

async function readNodes(autopilot: Autopilot): Promise<NodeCheck[]> {
  const checkedAt = autopilot.timing.now()
  const unchecked = (node: string, reason: string): NodeCheck => ({node, checkedAt, updates: [], reason})
  const found = await (
    await autopilot.cluster()
  ).asyncAndThen((pve) =>
    pve
      .repository(Inventory)
      .resources()
      .map(({nodes}) => ({pve, names: nodes.map(({node}) => node)})),
  )
  if (found.isErr()) {
    const known = lastNodeChecks(autopilot.state).map(({node}) => node)
    return (known.length === 0 ? ['cluster'] : known).map((node) => unchecked(node, found.error.message))
  }

  const {names, pve} = found.value
  const read = (node: string): Promise<NodeCheck> =>
    pve
      .service(NodeInfoService)
      .updates(node, false, autopilot.installation.waitOptions(TIMEOUT_MS))
      .map(async (packages): Promise<NodeCheck> => {
        const updates = packages.map(({installedVersion: installed, package: name, version: available}) =>
          defined({name, installed, available}),
        )
        const reason = await pve.service(PackageListService).whyIncomplete(node)
        return {node, checkedAt, updates, ...(reason !== undefined && {reason, isIncomplete: true})}
      })
      .match(
        (check) => check,
        ({kind, message}) => unchecked(node, kind === 'permission' ? NO_PRIVILEGE : message),
      )
  return Promise.all(names.toSorted(naturalOrder).map((node) => read(node)))
}
