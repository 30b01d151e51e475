import {ApiCommand} from '../../../cli/task/api-command.js'

export default class ApiPut extends ApiCommand {
  static override summary = 'Send a PUT request to the Proxmox VE API.'
  static override examples = ['<%= config.bin %> <%= command.id %> /nodes/pve1/qemu/101/config -d memory=4096']

  protected readonly method = 'put'
}
