import {compressionFlag, downloadFlags, FileDownloadCommand} from '../../../cli/file/download-command.js'

export default class IsoDownload extends FileDownloadCommand {
  static override summary = 'Download an ISO image to a storage.'
  static override flags = {...downloadFlags, ...compressionFlag}
  static override examples = [
    '<%= config.bin %> <%= command.id %> https://cdimage.debian.org/debian-13.iso --storage nas',
    '<%= config.bin %> <%= command.id %> https://cdimage.debian.org/debian-13.iso --node pve1 --checksum "sha256:$SHA256"',
    '<%= config.bin %> <%= command.id %> https://cdimage.debian.org/debian-13.iso --dry-run',
  ]

  protected readonly content = 'iso'
}
