import {Args} from '@oclif/core'
import {BaseCommand} from '../../cli/base-command.js'
import {installCompletion, loginShell, type Installed} from '../../cli/completion/install.js'
import {SHELLS, type Shell} from '../../cli/completion/scripts.js'
import {dryRunFlag} from '../../cli/flags.js'

export default class CompletionInstall extends BaseCommand<Installed> {
  static override summary = 'Install shell completion.'
  static override description =
    'Installs the completion script for your shell. For bash and zsh, the command also adds a line to ~/.bashrc or ~/.zshrc that loads the completion script.'
  static override examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> zsh --dry-run',
  ]
  static override args = {
    shell: Args.string({description: 'Shell to install completion for. Default: your login shell.', options: SHELLS}),
  }
  static override flags = dryRunFlag

  override async run() {
    const {args, flags} = await this.parse(CompletionInstall)
    const shell = (args.shell as Shell | undefined) ?? loginShell(this.environment)
    if (shell === undefined) return this.fail('usage', 'unknown login shell', {hint: `name it: ${SHELLS.join(', ')}`})

    const dryRun = flags['dry-run']
    const done = this.unwrap(installCompletion(shell, this.environment, dryRun))
    const {changed, file, profile} = done
    const where = profile === undefined ? file : `${file}, loaded by ${profile}`
    const text = changed
      ? `${dryRun ? 'would set up' : 'set up'} completion for ${shell}: ${where}${dryRun ? '' : '\nStart a new shell to use it.'}`
      : `completion for ${shell} is already set up: ${where}`
    return this.present({...done, ...(dryRun && {dryRun})}, {text})
  }
}
