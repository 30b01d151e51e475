import {Args} from '@oclif/core'
import {folderQuestion} from '../../../autopilot/setup/add/questions.js'
import {
  AddServiceCommand,
  serviceFlags,
  serviceName,
  type NewService,
  type ServiceFlags,
} from '../../../autopilot/setup/add/service-command.js'
import type {Question} from '../../../cli/terminal/questions.js'

export default class AutopilotAddFolder extends AddServiceCommand {
  static override summary = 'Add a folder to the backups.'
  static override description =
    'Checks that the folder is readable and that its backups fit, and adds it to the config file. This can be your first command: it needs neither Proxmox VE nor root, and creates the config file if there is none. A running daemon picks up the change by itself.'
  static override examples = [
    {
      description: 'Back up your first folder',
      command: '<%= config.bin %> <%= command.id %> ~/photos --root /mnt/backups',
    },
    '<%= config.bin %> <%= command.id %> /srv/documents',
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

  protected override newService(typed: string, flags: ServiceFlags): NewService {
    const folder = this.folderOf(typed, flags)
    return {
      noun: 'folder',
      type: 'generic',
      folder,
      name: flags.name ?? serviceName(folder),
      settings: {backup_paths: [folder]},
      isSame: ({paths}) => paths.includes(folder),
    }
  }

  async run() {
    const {args, flags: typed} = await this.parse(AutopilotAddFolder)
    const service = this.newService(args.path, typed)
    await this.prepareConfig(typed)
    const flags = await this.withLogin(typed)
    return this.addService(service, flags)
  }
}
