import {Args} from '@oclif/core'
import {dictionary} from '../../../domain/dictionary.js'
import {backupArg, BackupCommand, backupNodeFlag} from '../../../cli/backup/backup-command.js'
import {listFlags} from '../../../cli/flags.js'
import {asBytes, asTime} from '../../../cli/output/human.js'
import {BackupChangeService} from '../../../services/backup/change.js'

const KINDS = dictionary<string>({
  b: 'block device',
  c: 'character device',
  d: 'directory',
  f: 'file',
  h: 'hard link',
  l: 'link',
  p: 'pipe',
  s: 'socket',
  v: 'volume',
})

export default class BackupFiles extends BackupCommand {
  static override summary = 'List the files in a Proxmox Backup Server backup.'
  static override description = `Without a path, the command lists the disks and archives in the backup. Browsing a VM backup takes a few seconds, because the node starts a small helper VM.

Only backups on Proxmox Backup Server can be browsed. Browsing a backup on any other storage exits with code 8. To see the files in a backup that cannot be browsed, restore it as a new guest with "backup restore --as".`
  static override args = {
    backup: backupArg,
    path: Args.string({
      description: 'Directory in the backup to list. A path in a backup starts with the name of a disk or archive.',
      required: false,
    }),
  }

  static override flags = {...listFlags, ...backupNodeFlag}
  static override examples = [
    '<%= config.bin %> <%= command.id %> dns@latest',
    '<%= config.bin %> <%= command.id %> dns@latest /root.pxar.didx/etc',
  ]

  async run() {
    const {args, flags} = await this.parse(BackupFiles)
    const backup = await this.backup(args.backup, flags.node)
    const changes = await this.use(BackupChangeService)
    const files = await this.unwrap(changes.files(backup, args.path ?? '/'))
    const rows = files.map(({modifiedAt, name, sizeBytes, type}) => {
      const times = modifiedAt === undefined ? {} : {modifiedAt}
      return {name, kind: KINDS[type] ?? type, ...(sizeBytes !== undefined && {sizeBytes}), ...times}
    })
    return this.present(rows, {
      columns: [
        {key: 'kind'},
        {key: 'sizeBytes', header: 'SIZE', format: asBytes, align: 'right'},
        {key: 'modifiedAt', header: 'MODIFIED', format: asTime},
        {key: 'name'},
      ],
      empty: 'no files found',
    })
  }
}
