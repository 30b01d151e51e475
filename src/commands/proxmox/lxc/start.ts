import {Flags} from '@oclif/core'
import {consoleLogOverSsh} from '../../../cli/guest/console-log.js'
import {GuestPowerCommand, startFlags, type PowerFlags} from '../../../cli/guest/power-command.js'
import {NodeRoutes} from '../../../cli/node/node-routes.js'
import {guestLabel, type Guest} from '../../../domain/guest.js'
import {TRIAL_SECONDS} from '../../../domain/shell/console-log.js'
import {prose, type Prose} from '../../../domain/text/advice.js'
import type {PowerPreview} from '../../../services/guest/power.js'
import {TrialStartService} from '../../../services/guest/trial-start.js'
import type {StartedGuest} from '../../../services/guest/wait.js'

export default class LxcStart extends GuestPowerCommand {
  static override summary = 'Start containers.'
  static override examples = [
    '<%= config.bin %> <%= command.id %> dns',
    '<%= config.bin %> <%= command.id %> dns proxy',
    '<%= config.bin %> <%= command.id %> -l tag=lab --parallel 8',
    '<%= config.bin %> <%= command.id %> dns --wait-for tcp:53',
  ]
  static override flags = {
    ...startFlags,
    trial: Flags.boolean({
      description: `Start a stopped container, print its program's output for up to ${TRIAL_SECONDS} seconds, and stop it again. Requires SSH to the node.`,
      exclusive: ['wait-for', 'print-native'],
    }),
  }

  protected readonly verb = 'start'
  #isTrial = false

  protected override async prepare(guests: readonly Guest[], flags: PowerFlags & {trial?: boolean}): Promise<void> {
    this.#isTrial = flags.trial === true
    if (!this.#isTrial) return super.prepare(guests, flags)
    if (!flags.wait) this.fail('usage', '--no-wait contradicts --trial', {hint: 'Leave one of them out'})
    if (guests.length > 1) this.fail('usage', '--trial takes one container', {hint: 'Run it once for each container'})
  }

  protected override async plan(guest: Guest, flags: PowerFlags) {
    if (!this.#isTrial) return super.plan(guest, flags)

    const {ssh} = await this.settings()
    const target = await this.unwrap(new NodeRoutes(this.runtime, await this.pve(), ssh).target(guest.node))
    const trials = await this.use(TrialStartService)
    return trials.plan(guest, await consoleLogOverSsh(this, guest, target))
  }

  protected override planned(guest: Guest, preview: PowerPreview): Prose {
    const start = super.planned(guest, preview)
    return this.#isTrial ? prose`${start}, print its output, and stop it again` : start
  }

  protected override sentence(changed: StartedGuest): Prose {
    if (!this.#isTrial) return super.sentence(changed)
    return `${guestLabel(changed)} on ${changed.node} kept running during the trial, and was stopped again`
  }
}
