import {FileListCommand} from '../../../cli/file/list-command.js'

export default class IsoList extends FileListCommand {
  static override summary = 'List ISO images.'
  static override hiddenAliases = ['proxmox:iso:ls']
  static override examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> --node pve1 --sort sizeBytes:desc',
    {command: '<%= config.bin %> <%= command.id %> --jq ".[].volume"', description: 'Print only the volume IDs'},
  ]

  protected readonly content = 'iso'
}
