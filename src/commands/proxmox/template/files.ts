import {FileListCommand} from '../../../cli/file/list-command.js'

export default class TemplateFiles extends FileListCommand {
  static override summary = 'List the container template files on your storages.'
  static override description = `Template files are the archives that "lxc create" builds containers from. To list VMs and containers that were converted to templates, use "template list".

${FileListCommand.description}`
  static override examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> --node pve1 --json',
  ]

  protected readonly content = 'vztmpl'
}
