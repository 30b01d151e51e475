import {ok, safeTry} from 'neverthrow'
import {settingNames} from '../../../domain/backup/root-settings.js'
import {withoutHarmlessLines} from '../../../domain/raw-lxc-keys.js'
import {settingsNeedingRoot, rootObstacle} from '../../../services/backup/restore-route.js'
import {SSH_UNCONFIRMED} from '../../../services/node/node-shell.js'
import type {Autopilot} from '../../core/autopilot.js'
import type {RestoreDemand, Unrestorable} from '../../core/drivers/source.js'
import {deployAllows} from '../../core/settings/settings.js'
import {isDeployed} from './deployed.js'
import {ClusterReads} from './reads.js'
import {nodeShell} from './volume-files.js'

/**
 * Returns the guests that the autopilot could not restore because it lacks root access, both through the API and over
 * SSH. Returns undefined if the cluster is unreachable.
 */
export async function unrestorableGuests(
  autopilot: Autopilot,
  demands: readonly RestoreDemand[],
): Promise<readonly Unrestorable[] | undefined> {
  const found = await safeTry(async function* () {
    const pve = yield* await autopilot.cluster()
    const reads = ClusterReads.of(pve, demands)
    const online = (yield* reads.resources()).nodes.filter(({status}) => status === 'online').map(({node}) => node)
    const obstacles = new Map<string, string | undefined>()
    const blocked: Unrestorable[] = []
    // When the autopilot runs in its own container, check only the guests that its `restore_in_place` setting allows.
    // It is not meant to have restore access to the others.
    const isLimited = await isDeployed(autopilot)
    const isExpected = ({service}: RestoreDemand): boolean =>
      !isLimited || deployAllows(autopilot.settings, 'restore_in_place', service)
    for (const {rootSettings, service} of demands.filter((demand) => isExpected(demand))) {
      const needs = yield* settingsNeedingRoot(pve, rootSettings)
      const guest = (await reads.guest(service)).unwrapOr(undefined)
      const node = online.find((name) => name === guest?.node) ?? online[0]
      if (needs.length === 0 || node === undefined) continue
      if (!obstacles.has(node)) obstacles.set(node, (await rootObstacle(pve, node, nodeShell(autopilot)))?.reason)

      const reason = obstacles.get(node)
      if (reason === undefined) continue

      // Raw LXC options are a minor problem: an API token can still restore the container, only without those options.
      const isUnconfirmed = reason === SSH_UNCONFIRMED && needs.every((line) => line.startsWith('lxc.'))
      const isMinor = isUnconfirmed || withoutHarmlessLines(needs).length === 0
      blocked.push({name: service.name, settings: settingNames(needs), reason, ...(isMinor && {isMinor})})
    }

    return ok(blocked)
  })
  return found.unwrapOr(undefined)
}
