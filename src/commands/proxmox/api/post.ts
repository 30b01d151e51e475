import {ApiCommand} from '../../../cli/task/api-command.js'

export default class ApiPost extends ApiCommand {
  static override summary = 'Send a POST request to the Proxmox VE API.'
  static override examples = ['<%= config.bin %> <%= command.id %> /nodes/pve1/qemu/101/status/start']

  protected readonly method = 'post'
}
