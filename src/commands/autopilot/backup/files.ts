import {Args} from '@oclif/core'
import {backupFlags, chosenBackup, withCopies} from '../../../autopilot/cli/chosen-backup.js'
import {AutopilotCommand} from '../../../autopilot/cli/command.js'
import {listFiles} from '../../../autopilot/platforms/files/restore-part.js'
import {findPath, withoutChecksum} from '../../../autopilot/restore/browse/listing.js'
import {listFlags, textFlag} from '../../../cli/flags.js'
import {asBytes} from '../../../cli/output/human.js'
import {defined} from '../../../domain/defined.js'
import {homelab, prose} from '../../../domain/text/advice.js'

export default class AutopilotBackupFiles extends AutopilotCommand {
  static override summary = 'List the files in a backup.'
  static override description =
    'Lists the files in a file backup or a container backup. To see the files in a VM backup, restore the VM under a new name.'
  static override examples = [
    '<%= config.bin %> <%= command.id %> photos',
    '<%= config.bin %> <%= command.id %> photos --path trip',
    {
      description: 'Restore a single file from the backup',
      command: '<%= config.bin %> autopilot restore photos --path trip/2.jpg --to .',
    },
  ]
  static override args = {
    service: Args.string({
      description: 'Name of a container or file-based service.',
      ignoreStdin: true,
      required: true,
    }),
  }
  static override flags = {path: textFlag('List only this file or folder.', 'PATH'), ...listFlags, ...backupFlags}

  protected override readonly memoryFallbackNote = 'this command continues, but is not recorded'

  async run() {
    const {args, flags} = await this.parse(AutopilotBackupFiles)
    const [service] = await this.restorableServices([args.service])
    const autopilot = await this.open()
    if (!autopilot.drivers.source(service!).capabilities.hasFiles) {
      this.fail('usage', `backups of ${args.service} contain disk images, so their files cannot be listed`, {
        hint: prose`To see the files, restore the VM under a new name: ${homelab`autopilot restore ${args.service}`}`,
      })
    }

    const context = {command: this, autopilot, service: service!, flags}
    const backup = await chosenBackup(context, {withExternal: true})
    const wanted = flags.path
    const files = await this.unwrap(
      withCopies(context, backup, (replica) =>
        wanted === undefined
          ? listFiles(autopilot, service!, replica, {select: withoutChecksum})
          : findPath(autopilot, service!, replica, {wanted}).map((found) => found.files),
      ),
    )
    const rows = files
      .filter(({type}) => type !== 'directory')
      .map(({path, sizeBytes, type}) => ({path, type, ...defined({sizeBytes})}))
    return this.present(rows, {
      columns: [
        {key: 'path', whole: true},
        {key: 'sizeBytes', header: 'SIZE', format: asBytes, align: 'right'},
        {key: 'type', default: false},
      ],
      nameKey: 'path',
      empty: 'the backup has no files',
    })
  }
}
