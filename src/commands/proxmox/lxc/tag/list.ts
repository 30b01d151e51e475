import {GuestTagListCommand} from '../../../../cli/guest-config/tag-command.js'

export default class LxcTagList extends GuestTagListCommand {
  static override summary = 'List tags and the containers that use them.'
  static override examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> dns',
    '<%= config.bin %> <%= command.id %> -l status=running -o name',
  ]
}
