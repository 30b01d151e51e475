import {Args, Flags} from '@oclif/core'
import {ConfigurationCommand} from '../../cli/context/configuration-command.js'
import type {ContextRow} from '../../cli/context/fields.js'
import {loginFlags} from '../../cli/context/login-flags.js'
import {keepExistingFlag, textFlag} from '../../cli/flags.js'

export default class ContextAdd extends ConfigurationCommand<ContextRow> {
  static override args = {name: Args.string({description: 'Context name.', required: true})}
  static override description =
    'A context stores the address and credentials of a cluster. This command saves a context (cluster connection) without contacting the cluster. To verify the credentials while saving a cluster connection, use `homelab auth login` instead.'
  static override examples = [
    `<%= config.bin %> <%= command.id %> lab --endpoint https://pve1.lan:8006 --fingerprint "$FINGERPRINT" --token-id 'automation@pve!homelab' --secret-command "pass show pve/homelab"`,
  ]
  static override flags = {
    endpoint: Flags.string({
      description: 'URL of a node. Repeat --endpoint to add fallback nodes, which are tried in order.',
      helpValue: 'URL',
      multiple: true,
      multipleNonGreedy: true,
      required: true,
    }),
    fingerprint: Flags.string({
      description: "SHA-256 fingerprint of the first node's certificate.",
      exclusive: ['ca-file'],
      helpValue: 'AA:BB:…',
    }),
    'ca-file': textFlag('Verify the server with this CA certificate (PEM).', 'FILE'),
    ...keepExistingFlag,
    ...loginFlags,
    use: Flags.boolean({
      description: 'Make the new cluster connection the current context, even if another context is current.',
    }),
    replace: Flags.boolean({
      description: 'Overwrite an existing context with the same name, keeping its default settings.',
    }),
  }
  static override summary = 'Add a context.'

  override async run(): Promise<ContextRow> {
    const {args, flags} = await this.parse(ContextAdd)
    const login = await this.loginFor(flags)
    const row = await this.addContext(
      {
        name: args.name,
        endpoints: flags.endpoint,
        fingerprint: flags.fingerprint,
        caFile: flags['ca-file'],
        login,
      },
      flags,
    )
    return this.present(row, {text: `added ${row.name}${row.current ? ' (current context)' : ''}`})
  }
}
