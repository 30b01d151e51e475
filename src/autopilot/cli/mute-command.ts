import {asTime} from '../../cli/output/human.js'
import type {Autopilot} from '../core/autopilot.js'
import {ALL_STILL_MUTED, EVERYTHING} from '../problems/mutes.js'
import {AutopilotCommand} from './command.js'

/** Base class of `autopilot mute` and `autopilot unmute`. */
export abstract class MuteCommand extends AutopilotCommand {
  protected override readonly needsGuests = false

  /**
   * Resolves a command argument to the name that alerts use for a service, node or storage. Ends the command if it is
   * unknown.
   */
  protected async alertName({health, ledger, settings}: Autopilot, name: string): Promise<string> {
    const subjects = [
      ...settings.services,
      ...health.last().values(),
      ...ledger.open().map(({subject}) => subject),
    ].map(({name}) => name)
    // Also accept the names of muted services, because a mute can outlast the service's entry in the config file.
    const names = new Set([...subjects, ...ledger.mutes.all().keys()])
    const known = [...names].map((known) => ({name: known}))
    const [found] = await this.named(known, [name])
    return found!.name
  }

  /** Ends the command unless it has either a name or `--all`. */
  protected checkTarget(name: string | undefined, isAll: boolean): void {
    if (name !== undefined && isAll) this.fail('usage', '--all takes no name', {hint: 'Leave one of them out'})
    if (name === undefined && !isAll) {
      this.fail('usage', 'missing name', {hint: 'Name a service, node or storage, or add --all'})
    }
  }

  /** Ends the mute of a name, or all mutes. */
  protected async unmute(typed: string | undefined, isAll: boolean) {
    this.checkTarget(typed, isAll)
    const autopilot = await this.open()
    const {mutes} = autopilot.ledger
    if (typed === undefined) {
      for (const name of mutes.all().keys()) mutes.end(name)
      return this.presentMutes(autopilot)
    }

    const name = await this.alertName(autopilot, typed)
    const wasMuted = mutes.all().has(name)
    mutes.end(name)
    if (!mutes.all().has(EVERYTHING)) {
      this.note(wasMuted ? `unmuted alerts for ${name}` : `alerts for ${name} were not muted`)
    } else {
      await this.warning(ALL_STILL_MUTED)
    }

    return this.presentMutes(autopilot)
  }

  protected presentMutes({ledger}: Autopilot) {
    const rows = [...ledger.mutes.all()].map(([name, until]) => ({
      name,
      ...(until !== Infinity && {until: new Date(until).toISOString()}),
    }))
    return this.present(rows, {
      columns: [{key: 'name'}, {key: 'until', format: asTime}],
      empty: 'no alerts are muted',
    })
  }
}
