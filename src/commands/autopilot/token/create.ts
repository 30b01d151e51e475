import {Args, Flags} from '@oclif/core'
import {CredentialCommand} from '../../../autopilot/cli/credential-command.js'
import {SCOPES} from '../../../autopilot/server/dashboard/access/scopes.js'
import {keepExistingFlag} from '../../../cli/flags.js'

export default class AutopilotTokenCreate extends CredentialCommand {
  static override summary = 'Create a token for the dashboard, the HTTP API or Prometheus.'
  static override description = [
    'Prints the token once. The autopilot stores only its hash, and a running daemon accepts it immediately.',
    'The scope `metrics` allows reading Prometheus metrics. The scope `view` also allows reading the dashboard and the HTTP API. The scope `act` also allows starting actions, downloading files from backups and seeing push URLs.',
  ].join('\n\n')
  static override examples = [
    '<%= config.bin %> <%= command.id %> prometheus --scope metrics',
    '<%= config.bin %> <%= command.id %> kitchen-tablet --scope view',
  ]
  static override args = {name: Args.string({description: 'Name of the new token.', ignoreStdin: true, required: true})}
  static override flags = {
    scope: Flags.option({description: 'Access that the token grants.', options: SCOPES, required: true})(),
    ...keepExistingFlag,
  }

  async run() {
    const {args, flags} = await this.parse(AutopilotTokenCreate)
    const token = this.unwrap((await this.credentials()).create(args.name, flags.scope))
    this.note(`created token ${args.name} with the scope ${flags.scope}; it is shown only once`)
    return this.present({name: args.name, scope: flags.scope, token}, {text: token})
  }
}
