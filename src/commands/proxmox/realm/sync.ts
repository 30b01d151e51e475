import {Args, Flags} from '@oclif/core'
import {BaseCommand} from '../../../cli/base-command.js'
import {alwaysWaitFlags, dryRunFlag} from '../../../cli/flags.js'
import {RealmService} from '../../../services/entry/realms.js'

export default class RealmSync extends BaseCommand {
  static override summary = 'Sync users and groups from LDAP or Active Directory.'
  static override examples = ['<%= config.bin %> <%= command.id %> ldap.example --scope users --dry-run']
  static override args = {realm: Args.string({description: 'Name of the realm.', required: true})}
  static override flags = {
    scope: Flags.string({
      description: "Whether to sync users, groups or both from the realm's directory server.",
      options: ['users', 'groups', 'both'],
      default: 'both',
    }),
    ...dryRunFlag,
    ...alwaysWaitFlags,
  }

  async run() {
    const {args, flags} = await this.parse(RealmSync)
    const realms = await this.use(RealmService)
    this.progress.start(`synchronize ${args.realm}`)
    const task = await this.unwrap(realms.sync(args.realm, flags.scope, flags['dry-run'], this.waitOptions(flags)))
    const plan = flags['dry-run'] ? await this.unwrap(realms.planOf(task)) : undefined
    return this.present(
      {realm: args.realm, dryRun: flags['dry-run'], task, ...(plan && {plan})},
      {text: plan?.join('\n') ?? `${args.realm}: ${task.exitStatus}`},
    )
  }
}
