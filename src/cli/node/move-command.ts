import {journalsOf} from '../../config/state/drain-journals.js'
import {guestLabel, type GuestRef} from '../../domain/guest.js'
import type {PlannedMove} from '../../domain/migration/plan.js'
import {formatSize} from '../../domain/text/size.js'
import type {DrainSettings} from '../../services/migration/drain.js'
import {BaseCommand} from '../base-command.js'
import {countFlag, alwaysWaitFlags} from '../flags.js'
import {deleteSeriesFlag} from '../guest/series-offer.js'
import {memoryCeilingFlag, policyOf, type PlacementFlags} from '../placement-flags.js'
import {Ssh} from '../shell/ssh.js'
import {NodeRoutes} from './node-routes.js'
import {runAsRoot} from './root-shell.js'

export const nodeMoveFlags = {
  ...memoryCeilingFlag,
  parallel: countFlag({default: 2, description: 'Number of guests to migrate in parallel.', max: 16}),
  ...alwaysWaitFlags,
  ...deleteSeriesFlag,
}

/** Base of commands that move all guests of a node. */
export abstract class NodeMoveCommand extends BaseCommand {
  protected override readonly logsSteps = true

  protected async drainSettings(flags: PlacementFlags, deletesSeries: boolean): Promise<DrainSettings> {
    const settings = await this.settings()
    const shell = new Ssh(this.runtime, await this.pve())
    const nodes = new NodeRoutes(this.runtime, await this.pve(), settings.ssh)
    return {
      journals: journalsOf(this.environment, settings.name),
      policy: {...policyOf(flags, settings), deletesSeries},
      run: this.environment.unique(),
      rootShell: async (node, words) =>
        nodes.target(node).andThen((target) => runAsRoot(shell, target, words, {batch: true, signal: this.signal})),
      ceilingGiven: flags['memory-ceiling'] !== undefined,
    }
  }
}

/** Prints a part of a plan with a heading; nothing if it has no guests. */
export function section<G extends GuestRef>(
  title: string,
  guests: readonly G[],
  textOf: (guest: G) => string,
): string[] {
  return guests.length === 0 ? [] : [title, ...guests.map((guest) => `  ${guestLabel(guest)}${textOf(guest)}`)]
}

/** Describes a move after the guest's name, e.g. `: pve1 -> pve2, online, 2.0 GiB`. */
export function moveText({from, manner: mode, memoryBytes, to}: Omit<PlannedMove, 'copies'>): string {
  return `: ${from} -> ${to}, ${mode}${memoryBytes > 0 ? `, ${formatSize(memoryBytes)}` : ''}`
}
