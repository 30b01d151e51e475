import {Args} from '@oclif/core'

import {confirmFlags} from '../../cli/flags.js'
import {Updaters} from '../../autopilot/services/updaters.js'
import {RollbackRuns} from '../../autopilot/runs/rollbacks.js'
import {ROLLBACKS, rollbackText} from '../../autopilot/cli/run-words.js'
import {AutopilotCommand} from '../../autopilot/cli/command.js'
import {confirm} from '../../cli/change.js'

export default class AutopilotRollback extends AutopilotCommand {
  static override summary = 'Undo the last update of a service.'
  static override description = [
    'Reverts the service to the snapshot or Docker images saved before the update. The snapshot or Docker images from before an update are kept for 24 hours by default (updates.keep_snapshot).',
    'A rollback discards all data that the service has written since the update, except data in Docker volumes.',
  ].join('\n\n')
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
