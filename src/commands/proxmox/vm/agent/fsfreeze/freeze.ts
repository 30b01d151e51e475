import {VmFreezeCommand} from '../../../../../cli/shell/agent-command.js'

export default class VmAgentFsfreezeFreeze extends VmFreezeCommand {
  static override summary = "Freeze a VM's file systems."
  static override description = `Freezing flushes all data to disk and blocks further writes, so that you can take a consistent copy of the disks. Run "vm agent fsfreeze thaw" within seconds, because programs in the VM hang while they wait to write.

You do not need this command for Proxmox VE backups and snapshots, which freeze the file systems automatically.`
  static override examples = ['<%= config.bin %> <%= command.id %> db']

  protected readonly frozen = true
}
