import {BaseCommand} from '../../../cli/base-command.js'
import type {HaStatus} from '../../../domain/cluster/health.js'
import {HaService} from '../../../services/cluster/ha.js'

export default class HaStatusCommand extends BaseCommand<HaStatus> {
  static override summary = 'Show the quorum, the HA master and the state of each HA guest.'
  static override examples = ['<%= config.bin %> <%= command.id %>']

  protected override readonly queryKind = 'details'

  async run(): Promise<HaStatus> {
    await this.parse()
    const status = await this.unwrap((await this.use(HaService)).status())
    const lines = [
      `Quorum: ${status.quorate ? 'yes' : 'no'}`,
      `Master: ${status.master ?? 'none'}`,
      ...status.services.map(({id, node, state}) => `${id} on ${node}: ${state}`),
    ]
    return this.present(status, {text: lines.join('\n')})
  }
}
