import {Args} from '@oclif/core'

import {folderQuestion} from '../../../autopilot/setup/add/questions.js'
import {AddServiceCommand, serviceFlags, serviceName} from '../../../autopilot/setup/add/service-command.js'
import type {Question} from '../../../cli/terminal/questions.js'

export default class AutopilotAddFolder extends AddServiceCommand {
  static override summary = 'Add a folder to the backups.'
  static override description =
    'Checks that the folder exists and is readable, and adds a service for it to the config file. Comments in the config file are kept. A running daemon picks up the change by itself.'
  static override examples = [
    '<%= config.bin %> <%= command.id %> /srv/photos',
    {
      description: 'Back up a folder on another host over SSH',
      command: '<%= config.bin %> <%= command.id %> /tank/documents --host root@nas',
    },
  ]
  static override args = {path: Args.string({description: 'Folder to back up.', required: true})}
  static override flags = serviceFlags

  protected override pathQuestion(host: string | undefined): Question {
    return folderQuestion('path', this.environment, host === undefined)
  }

  async run(): Promise<object> {
    const {args, flags} = await this.parse(AutopilotAddFolder)
    const folder = this.folderOf(args.path, flags)
    const addition = this.serviceAddition(
      {
        noun: 'folder',
        type: 'generic',
        folder,
        name: flags.name ?? serviceName(folder),
        settings: {backup_paths: [folder]},
        isSame: ({paths}) => paths.includes(folder),
      },
      flags,
    )
    return this.add(addition, flags)
  }
}
