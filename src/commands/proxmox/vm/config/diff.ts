import {GuestConfigDiffCommand} from '../../../../cli/guest-config/diff-command.js'

export default class VmConfigDiff extends GuestConfigDiffCommand {
  static override summary = 'Compare VM configurations.'
  static override examples = [
    '<%= config.bin %> <%= command.id %> web db',
    '<%= config.bin %> <%= command.id %> web --at before-upgrade',
    '<%= config.bin %> <%= command.id %> web --pending',
  ]
}
