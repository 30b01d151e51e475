import {VmFreezeCommand} from '../../../../../cli/shell/agent-command.js'

export default class VmAgentFsfreezeThaw extends VmFreezeCommand {
  static override summary = "Unfreeze a VM's file systems."
  static override description = "Thawing does nothing if the VM's file systems are not frozen."
  static override examples = ['<%= config.bin %> <%= command.id %> db']

  protected readonly frozen = false
}
