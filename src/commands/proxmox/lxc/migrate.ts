import {GuestMigrateCommand, lxcMigrateFlags} from '../../../cli/guest/migrate-command.js'

export default class LxcMigrate extends GuestMigrateCommand {
  static override summary = 'Migrate containers to another node.'
  static override description =
    'Containers cannot be live-migrated. To migrate a running container, pass --restart. With --restart, a migrated container shuts down and starts again on the target node.'
  static override examples = [
    '<%= config.bin %> <%= command.id %> dns --to pve2 --restart',
    '<%= config.bin %> <%= command.id %> playground --to pve1 --target-storage local-lvm',
  ]
  static override flags = lxcMigrateFlags
}
