import {Args} from '@oclif/core'
import {guestLabel, guestNoun, guestNameOrId, type Guest} from '../../domain/guest.js'
import {StatsService, type GuestStats} from '../../services/guest/stats.js'
import {GuestService} from '../../services/lookup/guests.js'
import {selectorFlags} from '../flags.js'
import type {FlagValues} from '../list-command.js'
import {asUptime} from '../output/human.js'
import {StatsCommand, statsFlags, type StatsSource} from '../stats-command.js'
import {guestFigures, statsColumns} from './stats-table.js'

/** Shows the current and recent resource usage of guests. */
export abstract class GuestStatsCommand extends StatsCommand<Guest, GuestStats> {
  static override args = {name: Args.string({description: 'Names or VMIDs of the guests.', required: false})}
  static override flags = {...selectorFlags, ...statsFlags}

  protected async source(names: readonly string[], flags: Record<string, unknown>) {
    const {all = false, selector: selectors = []} = flags as Partial<FlagValues<typeof selectorFlags>>
    const guests = await this.unwrap(
      (await this.use(GuestService)).select(this.guestType, {
        names: [...names],
        selectors,
        all,
        allowEmpty: true,
        isReadOnly: true,
      }),
    )
    const service = await this.use(StatsService)
    const source: StatsSource<Guest, GuestStats> = {
      targets: guests,
      isOne: names.length === 1,
      // No limit here, because the number of parallel requests is limited for each node.
      parallel: Math.max(1, guests.length),
      columns: statsColumns,
      empty: `no ${guestNoun(this.guestType)}s found`,
      nameOf: guestNameOrId,
      read: (guest, span) => service.read(guest, span),
      title(stats) {
        const {node, status, uptimeSeconds = 0} = stats
        return `${guestLabel(stats)} on ${node}: ${status}${uptimeSeconds === 0 ? '' : `, up ${asUptime(uptimeSeconds)}`}`
      },
      figures: guestFigures,
    }
    return source
  }
}
