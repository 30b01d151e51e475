import {Args, loadHelpClass} from '@oclif/core'
import {BaseCommand} from '../../cli/base-command.js'

export default class Help extends BaseCommand<{topic: string}> {
  static override args = {command: Args.string({description: 'Command or topic to show help for.', multiple: true})}
  static override examples = ['<%= config.bin %> help proxmox vm create', '<%= config.bin %> help exit-codes']
  static override summary = 'Show help for a command or topic.'

  override async run(): Promise<{topic: string}> {
    const {args} = await this.parse(Help)
    const words = args.command ?? []
    const typed = words.join(':')
    const id = [typed, `proxmox:${typed}`].find(
      (candidate) => this.config.findCommand(candidate) ?? this.config.findTopic(candidate),
    )
    // An unknown command fails with the same message and exit code as without `help`.
    if (typed !== '' && id === undefined) await this.config.runCommand(typed, this.argv)
    if (this.format !== 'json') {
      const HelpClass = await loadHelpClass(this.config)
      await new HelpClass(this.config).showHelp([id ?? '--help'])
    }

    return this.present({topic: words.join(' ')}, {text: ''})
  }
}
