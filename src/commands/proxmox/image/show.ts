import {FileShowCommand} from '../../../cli/file/show-command.js'

export default class ImageShow extends FileShowCommand {
  static override summary = 'Show a disk image and the VMs that use it.'
  static override examples = [
    '<%= config.bin %> <%= command.id %> debian-13.qcow2 --node pve1',
    '<%= config.bin %> <%= command.id %> local:import/debian-13.qcow2 --json',
  ]

  protected readonly content = 'import'
}
