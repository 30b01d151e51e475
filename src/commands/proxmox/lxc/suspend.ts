import {UnavailableCommand} from '../../../cli/unavailable-command.js'
import {homelab, prose} from '../../../domain/text/advice.js'

export default class LxcSuspend extends UnavailableCommand {
  static override summary = 'Explain why containers cannot be suspended or resumed.'
  static override examples = ['<%= config.bin %> <%= command.id %> dns']

  protected readonly why =
    'containers cannot be suspended and resumed: Proxmox VE offers the API, but container checkpoints fail in every release so far'

  protected readonly instead = prose`Shut it down instead: ${homelab`proxmox lxc shutdown NAME`}`
}
