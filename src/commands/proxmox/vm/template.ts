import {GuestTemplateCommand} from '../../../cli/guest/template-command.js'

export default class VmTemplate extends GuestTemplateCommand {
  static override summary = 'Permanently convert VMs to templates.'

  static override examples = [
    '<%= config.bin %> <%= command.id %> ubuntu-24.04',
    '<%= config.bin %> <%= command.id %> ubuntu-24.04 --yes',
  ]
}
