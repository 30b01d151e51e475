import {asTime} from '../../cli/output/human.js'
import type {Autopilot} from '../core/autopilot.js'
import {AutopilotCommand} from './command.js'

/** Base class of `autopilot mute` and `autopilot unmute`. */
export abstract class MuteCommand extends AutopilotCommand {
  protected override readonly needsGuests = false

  /**
   * Resolves a command argument to the name that alerts use for a service, node or storage. Ends the command if it is
   * unknown.
   */
  protected async alertName({health, settings, state}: Autopilot, name: string): Promise<string> {
    const monitored = [...settings.services, ...health.last().values()].map((subject) => subject.name)
    // Also accept the names of muted services, because a mute can outlast the service's entry in the config file.
    const names = new Set([...monitored, ...state.messages.mutes().keys()])
    const known = [...names].map((known) => ({name: known}))
    const [found] = await this.named(known, [name])
    return found!.name
  }

  protected presentMutes({state}: Autopilot): object {
    const rows = [...state.messages.mutes()].map(([name, until]) => ({
      name,
      ...(until !== Infinity && {until: new Date(until).toISOString()}),
    }))
    return this.present(rows, {
      columns: [{key: 'name'}, {key: 'until', format: asTime}],
      empty: 'no alerts are muted',
    })
  }
}
