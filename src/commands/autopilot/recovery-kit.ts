import {Flags} from '@oclif/core'

import {AutopilotCommand} from '../../autopilot/cli/command.js'
import {kitMarkdown, PRIVATE, protectOutput, recoveryKit} from '../../autopilot/cli/recovery-kit.js'
import {rememberKit} from '../../autopilot/copies/passwords.js'
import {confirm} from '../../cli/change.js'
import {confirmFlags} from '../../cli/flags.js'

export default class AutopilotRecoveryKit extends AutopilotCommand {
  static override summary = 'Print what is needed to restore everything on a new computer, with all passwords.'
  static override description =
    'One page with the places of the backups, their passwords, and the commands in their order. Keep it in another building: a good backup is useless if its password was only on the lost computer.'
  static override examples = [
    {description: 'For the printer, with QR codes', command: '<%= config.bin %> <%= command.id %> --html > kit.html'},
    '<%= config.bin %> <%= command.id %>',
  ]
  static override flags = {
    html: Flags.boolean({description: 'Print a page for the browser, with QR codes.'}),
    ...confirmFlags,
  }

  async run(): Promise<object> {
    const {flags} = await this.parse(AutopilotRecoveryKit)
    const autopilot = await this.open()
    await confirm(this, 'Print the passwords of all backups?', flags)
    const cluster = (await this.clusterContext()).unwrapOr(undefined)
    const kit = await this.unwrap(recoveryKit(autopilot, cluster))
    for (const one of kit.missing) await this.warning(`the kit lacks ${one}`)
    protectOutput()
    await rememberKit(autopilot, kit.keys)
    this.note('print it, and delete the file: on this computer, it is lost when you need it')
    const text = flags.html
      ? (await import('../../autopilot/cli/recovery-page.js')).kitPage(kit, PRIVATE)
      : kitMarkdown(kit)
    return this.present(kit, {text})
  }
}
