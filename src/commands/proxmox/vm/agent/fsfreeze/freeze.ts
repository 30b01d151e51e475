import {VmFreezeCommand} from '../../../../../cli/shell/agent-command.js'

export default class VmAgentFsfreezeFreeze extends VmFreezeCommand {
  static override summary = "Freeze a VM's file systems."
  static override description = `Freezing a VM's file systems flushes all data to disk and blocks further writes, so that you can take a consistent copy of the disks. Run "vm agent fsfreeze thaw" within seconds of freezing, because programs in the VM hang while they wait to write.

Proxmox VE backups and snapshots freeze a VM's file systems automatically, so they do not need this command.`
  static override examples = ['<%= config.bin %> <%= command.id %> db']

  protected readonly frozen = true
}
