import {confirmFlags} from '../../../cli/flags.js'
import {ApiCommand} from '../../../cli/task/api-command.js'

export default class ApiDelete extends ApiCommand {
  static override summary = 'Send a DELETE request to the Proxmox VE API.'
  static override examples = ['<%= config.bin %> <%= command.id %> /nodes/pve1/qemu/101/snapshot/before']
  static override flags = {...ApiCommand.flags, ...confirmFlags}

  protected readonly method = 'delete'
}
