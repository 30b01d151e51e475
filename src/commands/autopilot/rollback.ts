import {Args} from '@oclif/core'

import {confirmFlags} from '../../cli/flags.js'
import {Updaters} from '../../autopilot/services/updaters.js'
import {RollbackRuns} from '../../autopilot/runs/rollbacks.js'
import {ROLLBACKS, rollbackText} from '../../autopilot/cli/run-words.js'
import {AutopilotCommand} from '../../autopilot/cli/command.js'
import {confirm} from '../../cli/change.js'

export default class AutopilotRollback extends AutopilotCommand {
  static override summary = 'Return a service to the state before its last update.'
  static override description =
    'Possible as long as its snapshot or images are kept (updates.keep_snapshot, by default 24 hours). What the service has stored since then is lost, except in the volumes of containers.'
  static override examples = ['<%= config.bin %> <%= command.id %> nextcloud']
  static override args = {
    service: Args.string({description: 'Service to roll back.', ignoreStdin: true, required: true}),
  }
  static override flags = confirmFlags

  async run(): Promise<object> {
    const {args, flags} = await this.parse(AutopilotRollback)
    const [service] = await this.services([args.service])
    const autopilot = await this.open()
    const updater = await this.unwrap(autopilot.part(Updaters).of(service!))
    const runs = autopilot.part(RollbackRuns)
    const wayBack = await this.unwrap(runs.find(service!, updater))
    await confirm(this, `${rollbackText(args.service, wayBack)}?`, flags)
    return this.report(autopilot, 1, ROLLBACKS, (onDone) =>
      runs.returnTo(service!, wayBack, {parallel: 1, signal: this.signal, onDone}),
    )
  }
}
