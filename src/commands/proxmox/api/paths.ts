import {ApiPathsCommand} from '../../../cli/task/api-paths-command.js'

export default class ApiPaths extends ApiPathsCommand {
  static override summary = 'List the Proxmox VE API endpoints.'
  static override examples = [
    '<%= config.bin %> <%= command.id %> firewall',
    {
      description: 'Show the parameters of an endpoint',
      command: '<%= config.bin %> proxmox api post /nodes/{node}/qemu/{vmid}/status/start --help',
    },
  ]
}
