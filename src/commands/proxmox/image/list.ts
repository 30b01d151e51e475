import {FileListCommand} from '../../../cli/file/list-command.js'

export default class ImageList extends FileListCommand {
  static override summary = 'List the disk images available for import.'
  static override hiddenAliases = ['proxmox:image:ls']
  static override examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> --node pve1 --sort sizeBytes:desc',
    {command: '<%= config.bin %> <%= command.id %> --jq ".[].volume"', description: 'Print only the volume IDs'},
  ]

  protected readonly content = 'import'
}
