import {Args} from '@oclif/core'
import {BaseCommand} from '../../cli/base-command.js'
import {COMPLETION_SCRIPTS, SHELLS} from '../../cli/completion/scripts.js'

export default class Completion extends BaseCommand {
  static override summary = 'Print a shell completion script.'
  static override description = [
    'To set up shell completion automatically, run `homelab completion install`.',
    'The shell completion script completes commands, flags and the names of guests, nodes and storages. Names for shell completion are fetched from the cluster and cached for a few seconds.',
  ].join('\n\n')
  static override examples = [
    '<%= config.bin %> <%= command.id %> bash > /etc/bash_completion.d/homelab',
    '<%= config.bin %> <%= command.id %> fish | source',
  ]
  static override args = {
    shell: Args.string({description: 'Shell to print the completion script for.', options: SHELLS, required: true}),
  }

  override async run() {
    const {args} = await this.parse(Completion)
    const shell = args.shell as keyof typeof COMPLETION_SCRIPTS
    const script = COMPLETION_SCRIPTS[shell]
    return this.present({shell, script}, {text: script, verbatim: true})
  }
}
