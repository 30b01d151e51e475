import {GuestMigrateCommand, vmMigrateFlags} from '../../../cli/guest/migrate-command.js'

export default class VmMigrate extends GuestMigrateCommand {
  static override summary = 'Migrate VMs to another node.'
  static override description = `Running VMs are live-migrated. If you do not name a node to migrate to, the command chooses one. Each VM is checked for migration blockers, such as local disks, before it moves.

For an HA-managed VM, the command waits until the VM is on the target node.`
  static override examples = [
    '<%= config.bin %> <%= command.id %> web pve2',
    {description: 'Choose the target node automatically', command: '<%= config.bin %> <%= command.id %> web'},
    '<%= config.bin %> <%= command.id %> db --to pve3 --with-local-disks --target-storage local-lvm',
    '<%= config.bin %> <%= command.id %> -l node=pve1,tag=web --to pve2 --yes',
    {
      description: 'Check a migration without starting it',
      command: '<%= config.bin %> <%= command.id %> web --to pve2 --dry-run',
    },
  ]
  static override flags = vmMigrateFlags
}
