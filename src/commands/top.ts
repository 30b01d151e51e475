import {Flags} from '@oclif/core'

import {TopCommand, type TopReport} from '../cli/top/command.js'

export default class Top extends TopCommand {
  static override summary = 'Show live resource usage of guests and nodes.'
  static override description = [
    'Sort guests by memory (M), CPU (P), disk (D) or network (N). In `homelab top`, press / to filter guests, Tab to switch to the task list, and ? to see all keys.',
    'You can start, shut down or snapshot the selected guest, open its console, or view its usage history.',
    'Proxmox VE updates the usage figures every 10 seconds.',
  ].join('\n\n')
  static override examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> --once',
    "<%= config.bin %> <%= command.id %> --once --jq '.guests[0].name'",
  ]
  static override flags = {
    once: Flags.boolean({
      description: 'Print the current resource usage once and exit. Without a terminal, --once is the default.',
    }),
  }

  override async run(): Promise<TopReport> {
    const {flags} = await this.parse(Top)
    return flags.once ? this.print() : this.watch()
  }
}
