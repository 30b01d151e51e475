import {FileDownloadCommand} from '../../../cli/file/download-command.js'

export default class ImageDownload extends FileDownloadCommand {
  static override summary = 'Download a disk image to a storage.'
  static override examples = [
    '<%= config.bin %> <%= command.id %> https://cloud.debian.org/debian-13.qcow2 --storage nas',
    '<%= config.bin %> <%= command.id %> https://cloud.debian.org/debian-13.qcow2 --node pve1 --checksum "sha256:$SHA256"',
    '<%= config.bin %> <%= command.id %> https://cloud.debian.org/debian-13.qcow2 --dry-run',
  ]

  protected readonly content = 'import'
}
