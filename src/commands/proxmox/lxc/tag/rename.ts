import {GuestTagCommand, tagRenameArgs} from '../../../../cli/guest-config/tag-command.js'

export default class LxcTagRename extends GuestTagCommand {
  static override summary = 'Rename a tag on all containers.'
  static override description =
    'Renaming a tag also renames it on VM and container templates. Use -l to rename the tag on only some guests. When you rename a tag, a guest that already has the new tag only loses the old tag.'
  static override examples = [
    '<%= config.bin %> <%= command.id %> old new',
    '<%= config.bin %> <%= command.id %> old new -l pool=lab',
    '<%= config.bin %> <%= command.id %> old new --dry-run',
  ]
  static override usage = '<%= command.id %> OLD NEW [-l key=value...] [-n] [--parallel N]'
  static override args = tagRenameArgs

  protected readonly action = 'rename'
}
