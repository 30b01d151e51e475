import {Args} from '@oclif/core'
import {BaseCommand} from '../../../../cli/base-command.js'
import {runChange} from '../../../../cli/change.js'
import {ifExistsFlag, confirmFlags, dryRunFlag} from '../../../../cli/flags.js'
import {HaRuleService} from '../../../../services/cluster/ha-rules.js'

export default class HaRuleDelete extends BaseCommand {
  static override summary = 'Delete an HA placement rule.'
  static override description = 'Deleting an HA rule does not move any guests.'
  static override examples = ['<%= config.bin %> <%= command.id %> fast']
  static override args = {name: Args.string({description: 'Name of the HA rule.', required: true})}
  static override flags = {...ifExistsFlag, ...confirmFlags, ...dryRunFlag}

  async run() {
    const {args, flags} = await this.parse(HaRuleDelete)
    const plan = await this.unwrap((await this.use(HaRuleService)).planDelete(args.name))
    return runChange(this, plan, flags, {
      planned: () => `would delete HA rule ${args.name}`,
      done: () => `HA rule ${args.name} deleted`,
    })
  }
}
