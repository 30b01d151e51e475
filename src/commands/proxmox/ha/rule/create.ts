import {Args, Flags} from '@oclif/core'
import {BaseCommand} from '../../../../cli/base-command.js'
import {runChange} from '../../../../cli/change.js'
import {keepExistingFlag, dryRunFlag} from '../../../../cli/flags.js'
import {HaRuleService} from '../../../../services/cluster/ha-rules.js'

const ONE = {exactlyOne: ['nodes', 'together', 'apart']}

const KIND_FLAGS = ['together', 'apart', 'avoid'] as const

export default class HaRuleCreate extends BaseCommand {
  static override summary = 'Create an HA placement rule.'
  static override description = [
    'An HA rule controls which nodes a set of guests runs on. Add the guests to HA first, with `homelab proxmox ha add`.',
    'Before Proxmox VE 9, an HA rule is created as an HA group. The --together and --apart flags require Proxmox VE 9.',
  ].join('\n\n')
  static override strict = false
  static override examples = [
    '<%= config.bin %> <%= command.id %> fast db web --nodes pve1:2,pve2:1',
    '<%= config.bin %> <%= command.id %> dns dns1 dns2 --apart',
  ]
  static override args = {
    name: Args.string({description: 'Name of the HA rule.', required: true}),
    guest: Args.string({description: 'Names or VMIDs of the guests.', required: true}),
  }
  static override flags = {
    nodes: Flags.string({
      description:
        'Preferred nodes for the guests of the HA rule, and their priorities. HA uses the online node with the highest priority.',
      helpValue: 'NODE:N,…',
      ...ONE,
    }),
    strict: Flags.boolean({description: 'Run the guests only on the nodes listed in --nodes.', dependsOn: ['nodes']}),
    avoid: Flags.boolean({
      description:
        'Prefer all nodes except those listed in --nodes. With --strict, the guests never run on the listed nodes. Requires Proxmox VE 9.3.',
      dependsOn: ['nodes'],
    }),
    together: Flags.boolean({
      description: 'Keep the guests on the same node. This type of HA rule requires Proxmox VE 9.',
    }),
    apart: Flags.boolean({
      description: 'Keep the guests on different nodes. This type of HA rule requires Proxmox VE 9.',
    }),
    ...keepExistingFlag,
    ...dryRunFlag,
  }

  async run() {
    const {argv, flags} = await this.parse(HaRuleCreate)
    const [name = '', ...guests] = argv as string[]
    const {nodes = '', strict} = flags
    const kind = KIND_FLAGS.find((flag) => flags[flag]) ?? 'nodes'
    const rules = await this.use(HaRuleService)
    const request = {name, kind, guests, nodes: nodes.split(',').filter(Boolean), strict} as const
    const text = `HA rule ${name} for ${guests.join(', ')}`
    return runChange(this, await this.unwrap(rules.planCreate(request)), flags, {
      planned: () => `would create ${text}`,
      done: () => `${text} created`,
    })
  }
}
