import type {PlannedDrain} from '../../domain/migration/drain.js'
import type {PlacementFacts} from '../../domain/placement/facts.js'
import type {Pve} from '../../repositories/pve.js'
import {BackupLosses, type GuestLosses} from '../storage/backup-losses.js'

/** What a drain means for the backups of its guests. HA chooses its own targets, so each other node is checked for it. */
export async function drainLosses(
  pve: Pve,
  {byHa, moves, node: drained, possible}: PlannedDrain['plan'],
  {nodes}: PlacementFacts,
): Promise<GuestLosses> {
  if (!possible) return {warnings: [], isLoss: false}

  const losses = pve.service(BackupLosses)
  const all = [await losses.ofMigrations(new Map(moves.map(({to, vmid}) => [vmid, to])))]
  for (const {node, status} of nodes) {
    if (node === drained || status !== 'online') continue

    const {isLoss, warnings} = await losses.ofMigrations(new Map(byHa.map(({vmid}) => [vmid, node])))
    all.push({isLoss, warnings: warnings.map((warning) => (isLoss ? `if HA chooses ${node}: ${warning}` : warning))})
  }

  return {warnings: [...new Set(all.flatMap(({warnings}) => warnings))], isLoss: all.some(({isLoss}) => isLoss)}
}
