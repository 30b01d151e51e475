import {basename, resolve} from 'node:path'
import {Args} from '@oclif/core'
import {readNotes} from '../../../cli/backup/local-archive.js'
import {BaseCommand} from '../../../cli/base-command.js'
import {runChange} from '../../../cli/change.js'
import {dryRunFlag, textFlag} from '../../../cli/flags.js'
import {nodePipeOf} from '../../../cli/node/node-shell.js'
import {parseLocalPath} from '../../../cli/parser-input.js'
import {uploadSource} from '../../../cli/process/upload-source.js'
import {prose} from '../../../domain/text/advice.js'
import {formatSize} from '../../../domain/text/size.js'
import {planBackupUpload} from '../../../services/backup/upload.js'

export default class BackupUpload extends BaseCommand {
  static override summary = 'Upload a backup archive over SSH.'
  static override description = `The API cannot write archives, so this needs SSH as root to the node. The archive appears on the storage once its SHA-256 checksum matches, with the notes from FILE.notes. An existing backup is compared, and never overwritten.

Another guest may have the same VMID here. The upload is therefore protected from pruning, and a mark in its notes keeps it from counting as a backup of that guest.`
  static override examples = [
    '<%= config.bin %> <%= command.id %> vzdump-qemu-100-2026_01_31-03_30_00.vma.zst',
    '<%= config.bin %> <%= command.id %> vzdump-lxc-200-2026_01_31-03_30_00.tar.zst --storage local --node pve2',
  ]
  static override args = {
    file: Args.string({parse: parseLocalPath, description: 'Local archive, with its original name.', required: true}),
  }
  static override flags = {
    storage: textFlag('Storage to upload to. Default: the backup storage with the most free space.', 'STORAGE'),
    node: textFlag('Node to upload to. Default: one that has the storage.', 'NODE'),
    ...dryRunFlag,
  }

  async run() {
    const {args, flags} = await this.parse(BackupUpload)
    const file = resolve(this.runtime.cwd, args.file)
    const source = await this.unwrap(uploadSource(this.runtime, file, {signal: this.signal}))
    this.onClose(() => source.close())
    const notes = this.unwrap(readNotes(file))
    const request = {name: basename(file), source, notes, storage: flags.storage, node: flags.node}
    const plan = await this.unwrap(planBackupUpload(await this.pve(), await nodePipeOf(this), request))
    const {changed, node, sizeBytes, storage, volume} = plan.preview
    if (changed && flags.storage === undefined) {
      this.note(`using ${storage} on ${node}, which has the most free space. To choose another: --storage`)
    }

    const transfer = `${volume} (${formatSize(sizeBytes)}) to ${node} as a protected backup`
    const outcome = changed ? `uploaded ${transfer}` : `${volume} is already on ${node}`
    return runChange(this, plan, flags, {
      planned: () => (changed ? `would upload ${transfer}` : `${volume} exists on ${node}; would compare its checksum`),
      done: ({next}) => prose`${outcome}\nTo restore it: ${next}`,
      nameKey: 'volume',
    })
  }
}
