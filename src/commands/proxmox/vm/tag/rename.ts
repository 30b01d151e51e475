import {GuestTagCommand, tagRenameArgs} from '../../../../cli/guest-config/tag-command.js'

export default class VmTagRename extends GuestTagCommand {
  static override summary = 'Rename a tag on all VMs.'
  static override description =
    'The tag is also renamed on templates. Use -l to rename the tag on only some guests. A guest that already has the new tag just loses the old one.'
  static override examples = [
    '<%= config.bin %> <%= command.id %> old new',
    '<%= config.bin %> <%= command.id %> old new -l pool=lab',
    '<%= config.bin %> <%= command.id %> old new --dry-run',
  ]
  static override usage = '<%= command.id %> OLD NEW [-l key=value...] [-n] [--parallel N]'
  static override args = tagRenameArgs
}
