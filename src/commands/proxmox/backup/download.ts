import {resolve} from 'node:path'
import {Flags} from '@oclif/core'
import {warnIfInDoubt} from '../../../cli/backup-test/doubt.js'
import {backupArg, BackupCommand, backupNodeFlag} from '../../../cli/backup/backup-command.js'
import {localArchive} from '../../../cli/backup/local-archive.js'
import {runChange} from '../../../cli/change.js'
import {dryRunFlag} from '../../../cli/flags.js'
import {nodePipeOf} from '../../../cli/node/node-shell.js'
import {parseLocalPath} from '../../../cli/parser-input.js'
import {formatSize} from '../../../domain/text/size.js'
import {planBackupDownload} from '../../../services/backup/download.js'

export default class BackupDownload extends BackupCommand {
  static override summary = 'Download a backup archive over SSH.'
  static override description = `The API cannot read archives, so this needs SSH as root to the node. Backups on a Proxmox Backup Server cannot be downloaded.

The file gets its name once its SHA-256 checksum matches, and the notes are saved next to it in FILE.notes. An interrupted download continues when you run the command again. An existing file is compared, and never overwritten.`
  static override examples = [
    '<%= config.bin %> <%= command.id %> web --to .',
    '<%= config.bin %> <%= command.id %> web@oldest --to archives --jq .path',
  ]
  static override args = {backup: backupArg}
  static override flags = {
    to: Flags.string({
      parse: parseLocalPath,
      description: 'Local folder for the archive. Default: the current folder.',
      helpValue: 'DIR',
    }),
    ...backupNodeFlag,
    ...dryRunFlag,
  }

  protected override readonly onlyReads = true

  async run() {
    const {args, flags} = await this.parse(BackupDownload)
    const backup = await this.backup(args.backup, flags.node)
    await warnIfInDoubt(this, backup)
    const localFile = (name: string) =>
      localArchive(resolve(this.runtime.cwd, flags.to ?? '.', name)).andTee((file) =>
        this.onClose(async () => file.close()),
      )
    const plan = await this.unwrap(planBackupDownload(await this.pve(), await nodePipeOf(this), backup, localFile))
    const {changed, path, sizeBytes, volume} = plan.preview
    const transfer = `${volume} (${formatSize(sizeBytes)}) to ${path}`
    return runChange(this, plan, flags, {
      planned: () => (changed ? `would download ${transfer}` : `${path} exists; would compare its checksum`),
      done: () => (changed ? `downloaded ${transfer}` : `${path} is already downloaded`),
      nameKey: 'path',
    })
  }
}
