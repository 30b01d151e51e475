import {FileUploadCommand} from '../../../cli/file/upload-command.js'

export default class ImageUpload extends FileUploadCommand {
  static override summary = 'Upload a disk image to a storage.'
  static override examples = [
    '<%= config.bin %> <%= command.id %> debian-13.qcow2 --storage local --node pve2',
    '<%= config.bin %> <%= command.id %> debian-13.qcow2 --checksum-file SHA256SUMS',
    '<%= config.bin %> <%= command.id %> haos.qcow2.xz',
    {
      command: 'unzip -p haos.qcow2.zip | <%= config.bin %> <%= command.id %> - --name haos.qcow2 --storage local',
      description: 'Upload from stdin',
    },
  ]

  protected readonly content = 'import'
}
