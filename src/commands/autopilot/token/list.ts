import {CredentialCommand} from '../../../autopilot/cli/credential-command.js'
import {listFlags} from '../../../cli/flags.js'
import {asTime} from '../../../cli/output/human.js'

export default class AutopilotTokenList extends CredentialCommand {
  static override summary = 'List the dashboard tokens and push check secrets.'
  static override description =
    'The daemon creates `dashboard-token` and `metrics-token` at its first start, and keeps each in a file. The list never shows a secret.'
  static override examples = ['<%= config.bin %> <%= command.id %>']
  static override flags = listFlags

  protected override readonly queryKind = 'list'

  async run() {
    await this.parse(AutopilotTokenList)
    return this.present((await this.credentials()).list(), {
      columns: [{key: 'name'}, {key: 'scope'}, {key: 'createdAt', header: 'CREATED', format: asTime}, {key: 'file'}],
      empty: 'no tokens yet',
    })
  }
}
