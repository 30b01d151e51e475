import path from 'node:path'
import {Args} from '@oclif/core'
import {warnIfInDoubt} from '../../../cli/backup-test/doubt.js'
import {backupArg, BackupCommand, backupNodeFlag} from '../../../cli/backup/backup-command.js'
import {downloadedText, planDownload} from '../../../cli/backup/download.js'
import {listFlags, textFlag} from '../../../cli/flags.js'
import {asBytes, asTime} from '../../../cli/output/human.js'
import {dictionary} from '../../../domain/dictionary.js'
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
  static override summary = 'List or download the files in a Proxmox Backup Server backup.'
  static override description = `Without a path, the command lists the disks and archives in the backup. Browsing a VM backup takes a few seconds, because the node starts a small helper VM.

With --to, the command downloads the file, or a folder as a ZIP archive. The path can then also be the one inside the guest, such as /etc/hosts. An existing file is never overwritten.

Only backups on Proxmox Backup Server can be browsed. Browsing a backup on any other storage exits with code 8. To see the files in a backup that cannot be browsed, restore it as a new guest with "backup restore --as".`
  static override args = {
    backup: backupArg,
    path: Args.string({
      description: 'Directory in the backup to list. A path in a backup starts with the name of a disk or archive.',
      required: false,
    }),
  }

  static override flags = {
    to: textFlag('Download the file or folder at the path into this local folder.', 'DIR'),
    ...listFlags,
    ...backupNodeFlag,
  }
  static override examples = [
    '<%= config.bin %> <%= command.id %> dns@latest',
    '<%= config.bin %> <%= command.id %> dns@latest /root.pxar.didx/etc',
    '<%= config.bin %> <%= command.id %> dns@latest /etc/hosts --to .',
  ]

  protected override readonly onlyReads = true

  async run() {
    const {args, flags} = await this.parse(BackupFiles)
    const backup = await this.backup(args.backup, flags.node)
    await warnIfInDoubt(this, backup)
    if (flags.to !== undefined) {
      const folder = path.resolve(this.runtime.cwd, flags.to)
      const plan = await this.unwrap(planDownload(await this.pve(), backup, args.path ?? '/', folder))
      this.progress.start(`download ${plan.preview.path}`)
      const downloaded = await this.unwrap(plan.apply())
      this.progress.stop()
      return this.present(downloaded, {text: downloadedText(downloaded), nameKey: 'target'})
    }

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
