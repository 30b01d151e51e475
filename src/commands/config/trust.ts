import {Args, Flags} from '@oclif/core'
import {ConfigurationCommand} from '../../cli/context/configuration-command.js'
import {confirmFlags} from '../../cli/flags.js'
import {parseLocalPath} from '../../cli/parser-input.js'

export default class ConfigTrust extends ConfigurationCommand {
  static override summary = 'Approve the homelab.yaml project file in the current folder.'
  static override description = [
    'A project file is a .homelab.yaml or homelab.yaml in the current folder or a parent folder. Any project file can select one of your contexts, set defaults and define machine classes.',
    'Contexts, credentials, commands, SSH settings and images in a project file are ignored until you trust the file. Whenever the project file changes, you must run `homelab config trust` again.',
  ].join('\n\n')
  static override examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> --yes',
    '<%= config.bin %> <%= command.id %> --revoke',
    '<%= config.bin %> <%= command.id %> homelab-autopilot.yaml',
  ]
  static override args = {
    file: Args.string({
      parse: parseLocalPath,
      description: 'Autopilot config file to trust instead of the project file.',
      ignoreStdin: true,
    }),
  }
  static override flags = {
    ...confirmFlags,
    revoke: Flags.boolean({
      description:
        'Withdraw your approval of a config file, so that its servers, credentials and commands are ignored again.',
    }),
  }

  override async run() {
    const {args, flags} = await this.parse(ConfigTrust)
    const {approved, file, lines} = await this.unwrap(
      args.file === undefined ? this.projectApproval() : this.fileApproval(args.file),
    )
    const desired = !flags.revoke
    const isDone = desired ? approved : !this.hasApproval(file)
    if (isDone || lines.length === 0) {
      const text = lines.length === 0 ? `${file} needs no approval` : 'no changes'
      return this.present({file, approved, changed: false}, {text})
    }

    if (desired) {
      for (const line of lines) this.note(line)

      await this.confirmed(`Approve ${file}?`, flags.yes)
    }

    await this.unwrap(this.setApproval(file, desired))
    return this.present(
      {file, approved: desired, changed: true},
      {text: `${file}: ${desired ? '' : 'no longer '}approved`},
    )
  }
}
