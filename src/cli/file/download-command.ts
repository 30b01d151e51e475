import {Args, Flags} from '@oclif/core'
import {COMPRESSIONS, nameInUrl} from '../../domain/file/download-url.js'
import type {FileContent} from '../../domain/file/file.js'
import {formatSize} from '../../domain/text/size.js'
import {FileDownloadService, type DownloadPreview} from '../../services/file/download.js'
import {BaseCommand} from '../base-command.js'
import {runChange} from '../change.js'
import {dryRunFlag, textFlag, waitFlags, warningsFlag} from '../flags.js'
import type {FlagValues} from '../list-command.js'
import {offerContent} from '../storage/offer-content.js'
import {checksumFlags, checksumFrom, destinationFlags} from './flags.js'
import {chosenStorageText, transferredText} from './table.js'

export const downloadFlags = {
  ...destinationFlags,
  name: textFlag('File name to save as. Default: the name from the web server or the URL.', 'NAME'),
  ...checksumFlags,
  preview: Flags.boolean({
    allowNo: true,
    default: true,
    description: "Query the web server for the file's name and size before downloading.",
  }),
  'any-certificate': Flags.boolean({
    description:
      'Skip TLS certificate verification for the download. If you skip certificate verification, use --checksum to verify the downloaded file.',
  }),
  'if-not-exists': Flags.boolean({
    description: 'Keep an existing file with the same name without verifying it, unless its size differs.',
  }),
  ...dryRunFlag,
  ...waitFlags,
  ...warningsFlag,
}

export const compressionFlag = {
  compression: Flags.option({options: COMPRESSIONS})({
    description:
      'Compression format of the download. The node decompresses the downloaded file. Default: detected from the file name.',
  }),
}

export type DownloadFlags = FlagValues<typeof downloadFlags> & Partial<FlagValues<typeof compressionFlag>>

/** Makes a node download a file to one of its storages. */
export abstract class FileDownloadCommand extends BaseCommand {
  static override description = `The Proxmox VE node downloads the file directly, using the datacenter's HTTP proxy if one is configured.

If you pass a checksum, a download that does not match is discarded. Without a checksum, the download is skipped if the storage already has a file with the same name and size.`
  static override args = {source: Args.string({description: 'URL of the file to download.', required: true})}
  static override flags = downloadFlags

  protected abstract readonly content: FileContent

  override async run() {
    const {args, flags} = await this.parse(this.ctor as typeof FileDownloadCommand)
    if (this.content === 'import') await offerContent(this, 'import', flags, flags.storage)

    const plan = await this.unwrap(this.plan(await this.use(FileDownloadService), args.source, flags))
    if (plan.preview.chosen === true) this.note(chosenStorageText(plan.preview))
    return runChange(this, plan, flags, {
      planned: plannedText,
      done: (downloaded) => transferredText('downloaded', downloaded),
      progress: `download ${plan.preview.volume} on ${plan.preview.node}`,
    })
  }

  protected async plan(service: FileDownloadService, url: string, flags: DownloadFlags) {
    const {compression, name, node, preview, storage} = flags
    const own = URL.canParse(url) ? nameInUrl(new URL(url)) : undefined
    const checksum = await this.unwrap(checksumFrom(this.runtime, flags, [own, name]))
    const anyCertificate = flags['any-certificate']
    const {content} = this
    const target = {content, node, storage, name, keepExisting: flags['if-not-exists']}
    return service.planUrl({...target, url, compression, checksum, preview, anyCertificate})
  }
}

function plannedText({changes, from, node, sizeBytes, volume}: DownloadPreview): string {
  if (!changes) return `${volume} on ${node} already exists`
  return `would download ${from}${sizeBytes === undefined ? '' : ` (${formatSize(sizeBytes)})`} to ${volume} on ${node}`
}
