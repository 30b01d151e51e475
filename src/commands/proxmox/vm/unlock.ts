import {GuestUnlockCommand} from '../../../cli/guest/unlock-command.js'

export default class VmUnlock extends GuestUnlockCommand {
  static override summary = 'Diagnose locked VMs and remove stale locks.'
  static override description = `Proxmox VE locks a VM during tasks such as backups and migrations. This command removes a lock only if its task is no longer running.

Removing a lock through the API requires a password login as root@pam. If you are not logged in as root@pam with a password, homelab prints the unlock command for you to run on the node.`

  static override examples = [
    '<%= config.bin %> <%= command.id %> web',
    {
      description: 'Explain all locks without removing them',
      command: '<%= config.bin %> <%= command.id %> --all --dry-run',
    },
  ]
}
