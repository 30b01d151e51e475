import {GuestTemplateCommand} from '../../../cli/guest/template-command.js'

export default class LxcTemplate extends GuestTemplateCommand {
  static override summary = 'Permanently convert containers to templates.'
  static override examples = [
    '<%= config.bin %> <%= command.id %> debian-base',
    '<%= config.bin %> <%= command.id %> debian-base --yes',
  ]
}
