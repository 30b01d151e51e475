import {Args} from '@oclif/core'
import type {FileContent} from '../../domain/file/file.js'
import {guestLabel} from '../../domain/guest.js'
import {formatSize} from '../../domain/text/size.js'
import {VolumeFileService, type ShownFile} from '../../services/file/files.js'
import {BaseCommand} from '../base-command.js'
import {asTime} from '../output/human.js'
import {placeFlags} from './flags.js'

export const fileArg = Args.string({description: 'File name or volume ID.', required: true})

export abstract class FileShowCommand extends BaseCommand<ShownFile> {
  static override args = {file: fileArg}
  static override flags = placeFlags

  protected override readonly queryKind = 'details'
  protected abstract readonly content: FileContent

  override async run(): Promise<ShownFile> {
    const {args, flags} = await this.parse(FileShowCommand)
    const service = await this.use(VolumeFileService)
    const shown = await this.unwrap(service.show(this.content, args.file, flags))
    return this.present(shown, {text: textOf(shown)})
  }
}

function textOf(file: ShownFile): string {
  const rows: [string, string | undefined][] = [
    ['volume', file.volume],
    ['nodes', file.nodes.join(', ')],
    ['size', file.sizeBytes === undefined ? undefined : formatSize(file.sizeBytes)],
    ['as disk', file.virtualSizeBytes === undefined ? undefined : formatSize(file.virtualSizeBytes)],
    ['created', file.createdAt === undefined ? undefined : asTime(file.createdAt)],
    ['path', file.path],
    ['used by', file.usedBy.map((user) => `${guestLabel(user)} as ${user.key}`).join(', ') || 'no guest'],
  ]
  return rows
    .filter(([, value]) => value !== undefined)
    .map(([name, value]) => `${name.padEnd(8)} ${value}`)
    .join('\n')
}
