import path from 'node:path'
import {Args, Flags} from '@oclif/core'
import {normalFileName, type FileContent} from '../../domain/file/file.js'
import {checkSourceTag} from '../../domain/file/source-name.js'
import {formatSize} from '../../domain/text/size.js'
import {FileUploadService, type UploadPreview} from '../../services/file/upload.js'
import {BaseCommand} from '../base-command.js'
import {runChange} from '../change.js'
import {dryRunFlag, fileSizeFlag, textFlag, waitFlags, warningsFlag} from '../flags.js'
import {parseLocalPath} from '../parser-input.js'
import {imageReader} from '../process/image-reader.js'
import {uploadSource} from '../process/upload-source.js'
import {offerContent} from '../storage/offer-content.js'
import {checksumFlags, checksumFrom, destinationFlags} from './flags.js'
import {localImage, unpackedName} from './local-image.js'
import {chosenStorageText, transferredText} from './table.js'

/** Uploads a local file, or the data on stdin, to a storage. */
export abstract class FileUploadCommand extends BaseCommand {
  static override description = `Before uploading, the command checks the storage, the file name, the free space and your permissions. An interrupted upload leaves no file on the storage. If you pass a checksum, both homelab and Proxmox VE verify the uploaded file against it.

A disk or ISO image that ends with .xz, .gz, .bz2 or .zst is unpacked. Its checksum is that of the compressed file, and only homelab verifies it.

Proxmox VE needs the file size before an upload starts. When you upload from stdin without --size, the data is first saved to a temporary file.`
  static override args = {
    file: Args.string({
      parse: parseLocalPath,
      description: 'Path of the local file, or - to read from stdin.',
      required: true,
    }),
  }
  static override flags = {
    ...destinationFlags,
    name: textFlag('File name to save as. Default: the local file name.', 'NAME'),
    ...checksumFlags,
    verify: Flags.boolean({
      description: "Compute the file's SHA-256 checksum first, so that the server can verify the upload.",
      exclusive: ['checksum', 'checksum-file'],
    }),
    size: fileSizeFlag({
      description:
        'Exact size of the data to upload from stdin. With --size, an upload from stdin needs no temporary file.',
    }),
    force: Flags.boolean({description: 'Overwrite an existing file with the same name.'}),
    'if-not-exists': Flags.boolean({
      description: 'Keep an existing file with the same name and size, without verifying it.',
      exclusive: ['force'],
    }),
    'ignore-space': Flags.boolean({description: 'Upload even if the storage reports too little free space.'}),
    ...dryRunFlag,
    ...waitFlags,
    ...warningsFlag,
  }

  protected abstract readonly content: FileContent

  override async run() {
    const {args, flags} = await this.parse(FileUploadCommand)
    const {file} = args
    const {force: overwrite, 'ignore-space': ignoreSpace, node, storage, verify} = flags
    const own = file === '-' ? undefined : path.basename(file)
    const image = localImage(this.content, path.resolve(this.runtime.cwd, file))
    const name = flags.name ?? (image === undefined ? own : await this.unwrap(unpackedName(image)))
    if (name === undefined) this.fail('usage', 'missing name for the data on stdin', {hint: 'Add --name NAME'})

    const expected = await this.unwrap(checksumFrom(this.runtime, flags, [own, flags.name]))
    this.unwrap(checkSourceTag(normalFileName(name), expected))
    if (this.content === 'import') await offerContent(this, 'import', flags, storage)

    const isCompressed = image?.compression !== undefined
    if (isCompressed) this.note(`unpacking ${file}`)

    const source = await this.unwrap(
      isCompressed
        ? imageReader.open({...image, checksum: expected}, {signal: this.signal})
        : uploadSource(this.runtime, file, {
            sizeBytes: flags.size,
            signal: this.signal,
            onSpool: (folder) =>
              this.note(`writing stdin to a temporary file in ${folder} first; avoid this with --size`),
          }),
    )
    this.onClose(() => source.close())
    if (verify && source.repeatable !== true) {
      this.fail('usage', 'a pipe cannot be read twice for --verify', {hint: 'Leave out --verify or --size'})
    }

    const uploads = await this.use(FileUploadService)
    const {content} = this
    const checksum = isCompressed ? undefined : expected
    const keepExisting = flags['if-not-exists']
    const plan = await this.unwrap(
      uploads.plan({content, name, source, node, storage, checksum, verify, overwrite, ignoreSpace, keepExisting}),
    )
    if (!plan.preview.volume.endsWith(`/${flags.name ?? own}`)) {
      this.note(`the file will be stored as ${plan.preview.volume}`)
    }

    if (plan.preview.chosen === true) this.note(chosenStorageText(plan.preview))
    return runChange(this, plan, flags, {
      planned: plannedText,
      done: (uploaded) => transferredText(uploaded.replaced ? 'replaced' : 'uploaded', uploaded),
      progress: `upload ${name} (${formatSize(source.sizeBytes)})`,
    })
  }
}

function plannedText({changes, node, receiver = node, replaces, sizeBytes, volume}: UploadPreview): string {
  if (changes === false) return `${volume} on ${node} already exists`

  const via = receiver === node ? '' : ` through ${receiver}`
  return `would upload ${formatSize(sizeBytes)} to ${volume} on ${node}${via}${replaces ? ', replacing the existing file' : ''}`
}
