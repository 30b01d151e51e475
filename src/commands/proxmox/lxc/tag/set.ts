import {GuestTagCommand, tagSetFlags} from '../../../../cli/guest-config/tag-command.js'

export default class LxcTagSet extends GuestTagCommand {
  static override summary = 'Replace the tags of containers.'
  static override description =
    'Any tag that you do not list is removed from the guest. To set the tags of several guests, select them with -l or --all and pass only the tags as arguments.'
  static override examples = [
    '<%= config.bin %> <%= command.id %> dns prod backup',
    '<%= config.bin %> <%= command.id %> dns --none',
  ]
  static override flags = tagSetFlags

  protected readonly action = 'set'
}
