import {Args} from '@oclif/core'
import {ListCommand} from '../../../cli/list-command.js'
import {matchingPaths, type PathRow} from '../../../cli/task/api-paths.js'

/** Lists the paths of the API, without a server. */
export default class ApiPaths extends ListCommand<PathRow, unknown, {readonly text?: string}> {
  static override summary = 'List the Proxmox VE API endpoints.'
  static override examples = [
    '<%= config.bin %> <%= command.id %> firewall',
    {
      description: 'Show the parameters of an endpoint',
      command: '<%= config.bin %> proxmox api post "/nodes/{node}/qemu/{vmid}/status/start" --help',
    },
  ]

  static override args = {text: Args.string({description: 'List only API paths that contain this text.'})}
  protected readonly noun = 'paths'
  protected override readonly nameKey = 'path'
  protected readonly columns = [{key: 'path', whole: true}, {key: 'methods'}, {key: 'parameters', default: false}]

  protected fetch(_flags: unknown, {text = ''}: {readonly text?: string}) {
    return matchingPaths(text)
  }
}
