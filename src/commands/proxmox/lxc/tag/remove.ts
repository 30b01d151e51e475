import {GuestTagCommand} from '../../../../cli/guest-config/tag-command.js'

export default class LxcTagRemove extends GuestTagCommand {
  static override summary = 'Remove tags from containers.'
  static override description =
    'To remove tags from several guests, select them with -l or --all and pass only the tags as arguments.'
  static override examples = [
    '<%= config.bin %> <%= command.id %> dns old',
    '<%= config.bin %> <%= command.id %> -l tag=old old',
  ]

  protected readonly action = 'remove'
}
