import {GuestTagCommand} from '../../../../cli/guest-config/tag-command.js'

export default class LxcTagAdd extends GuestTagCommand {
  static override summary = 'Add tags to containers.'
  static override description =
    'Adding tags keeps the existing tags of a guest. To tag several guests, select them with -l or --all and pass only the tags as arguments.'
  static override examples = [
    '<%= config.bin %> <%= command.id %> dns prod backup',
    '<%= config.bin %> <%= command.id %> -l pool=lab backup',
    '<%= config.bin %> <%= command.id %> --all owned-by-ops --dry-run',
  ]

  protected readonly action = 'add'
}
