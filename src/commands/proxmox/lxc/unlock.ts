import {GuestUnlockCommand} from '../../../cli/guest/unlock-command.js'

export default class LxcUnlock extends GuestUnlockCommand {
  static override summary = 'Diagnose locked containers and show how to unlock them.'
  static override description = `Proxmox VE locks a container during tasks such as backups and migrations. This command shows why a container is locked and whether the task that locked it is still running.

The Proxmox VE API cannot unlock containers. If a finished task left a container locked, homelab prints the unlock command for you to run on the node.`
  static override examples = [
    '<%= config.bin %> <%= command.id %> dns',
    {
      description: 'Explain all locks without removing them',
      command: '<%= config.bin %> <%= command.id %> --all --dry-run',
    },
  ]
}
