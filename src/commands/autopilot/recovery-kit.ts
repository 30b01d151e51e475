import {Flags} from '@oclif/core'

import {AutopilotCommand} from '../../autopilot/cli/command.js'
import {kitMarkdown, PRIVATE, protectOutput, recoveryKit} from '../../autopilot/cli/recovery-kit.js'
import {rememberKit} from '../../autopilot/recovery/passwords.js'
import {confirm} from '../../cli/change.js'
import {confirmFlags} from '../../cli/flags.js'

export default class AutopilotRecoveryKit extends AutopilotCommand {
  static override summary = 'Print the instructions and passwords for disaster recovery.'
  static override description = [
    'The recovery kit lists your backup destinations, their passwords, and the commands to restore everything on a new machine.',
    'Print the recovery kit on paper and keep it in another building. An encrypted backup cannot be restored without its password.',
  ].join('\n\n')
  static override examples = [
    {
      description: 'Create a printable page with QR codes',
      command: '<%= config.bin %> <%= command.id %> --html > kit.html',
    },
    '<%= config.bin %> <%= command.id %>',
  ]
  static override flags = {
    html: Flags.boolean({description: 'Output the recovery kit as a printable HTML page with QR codes.'}),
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
