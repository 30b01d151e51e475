import {FileDeleteCommand} from '../../../cli/file/delete-command.js'

export default class IsoDelete extends FileDeleteCommand {
  static override summary = 'Delete ISO images.'
  static override hiddenAliases = ['proxmox:iso:rm']
  static override examples = [
    '<%= config.bin %> <%= command.id %> debian-13.iso --node pve1',
    '<%= config.bin %> <%= command.id %> nas:iso/debian-13.iso --yes',
  ]

  protected readonly content = 'iso'
}
