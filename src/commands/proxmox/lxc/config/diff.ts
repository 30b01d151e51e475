import {GuestConfigDiffCommand} from '../../../../cli/guest-config/diff-command.js'

export default class LxcConfigDiff extends GuestConfigDiffCommand {
  static override summary = 'Compare container configurations.'
  static override examples = [
    '<%= config.bin %> <%= command.id %> dns proxy',
    '<%= config.bin %> <%= command.id %> dns --at before-upgrade',
    '<%= config.bin %> <%= command.id %> dns --pending',
  ]
}
