import {ApiCommand, apiFlags} from '../../../cli/task/api-command.js'

export default class ApiGet extends ApiCommand {
  static override summary = 'Send a GET request to the Proxmox VE API.'
  static override examples = ['<%= config.bin %> <%= command.id %> /cluster/resources']
  static override flags = apiFlags

  protected readonly method = 'get'
}
