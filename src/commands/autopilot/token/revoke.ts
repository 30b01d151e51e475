import {Args} from '@oclif/core'
import {CredentialCommand} from '../../../autopilot/cli/credential-command.js'

export default class AutopilotTokenRevoke extends CredentialCommand {
  static override summary = 'Revoke a token or the secret of a push check.'
  static override description = [
    'A running daemon refuses the token immediately, and ends the browser sessions, event streams and downloads that use it.',
    'Revoking `dashboard-token`, `metrics-token` or `push:SERVICE` replaces the secret with a new one. Revoking `dashboard-token` also logs out every browser.',
  ].join('\n\n')
  static override examples = [
    '<%= config.bin %> <%= command.id %> kitchen-tablet',
    {description: 'Give a push check a new URL', command: '<%= config.bin %> <%= command.id %> push:nightly-sync'},
  ]
  static override args = {name: Args.string({description: 'Name of the token.', ignoreStdin: true, required: true})}

  async run() {
    const {args} = await this.parse(AutopilotTokenRevoke)
    const row = this.unwrap((await this.credentials()).revoke(args.name))
    const lines = [`revoked ${row.name}`]
    if (row.file !== undefined) lines.push(`the new token is in ${row.file}`)
    if (row.scope === 'push') lines.push('the dashboard page of the service shows the new push URL')
    return this.present({...row, revoked: true}, {text: lines.join('; ')})
  }
}
