import {Flags} from '@oclif/core'
import {AutopilotCommand} from '../../autopilot/cli/command.js'
import {serveFlags, serveArguments, usesTls} from '../../autopilot/cli/serve.js'
import {hasSystemd, ownProgram, startUnit, unitFor, writeUnit} from '../../autopilot/setup/install/install.js'
import {dryRunFlag} from '../../cli/flags.js'
import {EXIT_CODES} from '../../domain/failure.js'
import {homelab, joinProse, prose} from '../../domain/text/advice.js'

export default class AutopilotInstall extends AutopilotCommand {
  static override summary = 'Install the autopilot as a systemd service.'
  static override description = [
    'Writes a systemd unit that runs `homelab autopilot serve`, and prints the commands to start the unit.',
    "When run as root or with sudo, the command installs a system unit that runs as root and uses root's configuration. When run as a regular user, the command installs a systemd user unit.",
  ].join('\n\n')
  static override examples = [
    '<%= config.bin %> <%= command.id %>',
    {
      description: 'Print the systemd unit without installing it',
      command: '<%= config.bin %> <%= command.id %> --dry-run',
    },
  ]
  static override flags = {
    ...dryRunFlag,
    start: Flags.boolean({description: 'Start the autopilot systemd service after installing it.'}),
    ...serveFlags,
  }

  protected override readonly needsLinux = 'backup'

  async run(): Promise<object> {
    const {flags} = await this.parse(AutopilotInstall)
    const {file} = await this.fileSettings()
    const serve = ['autopilot', 'serve', '--file', file, ...serveArguments(flags, this.runtime.cwd)]
    const unit = unitFor([...ownProgram(this.config.root), ...serve], this.environment)
    const {text} = unit
    if (flags['dry-run']) {
      return this.present(
        {dryRun: true, unit: unit.file, text},
        {text: `would write ${unit.file}:\n\n${text}`, verbatim: true},
      )
    }

    const {programs} = this
    if (flags.start && !(await hasSystemd(programs))) {
      this.fail('not-supported', 'cannot start a service: systemd is not running on this machine', {
        hint: prose`To run the autopilot in this terminal: ${homelab`autopilot serve`}`,
      })
    }

    const previous = writeUnit(unit, this.environment)
    if (previous !== undefined) this.note(`the previous unit is now ${previous}`)

    // A running service keeps its old flags until it restarts, which must follow the reload of its unit.
    const next = previous === undefined ? unit.next : unit.next.toSpliced(1, 0, unit.restart)
    const warning = flags.start ? this.unwrap(await startUnit({...unit, next}, programs, this.environment)) : undefined
    if (warning !== undefined) {
      await this.warning(warning)
      this.endWith(EXIT_CODES.partial)
    }

    const lines = joinProse(
      next.map((line) => prose`  ${line}`),
      '\n',
    )
    const done = flags.start ? 'written and started.' : prose`written. To start it:\n${lines}`
    const until = warning === undefined ? '' : ', but only until you log out'
    const dashboard = `${usesTls(flags) ? 'https' : 'http'}://${flags.listen}`
    return this.present(
      {unit: unit.file, next, dashboard},
      {
        text: joinProse(
          [
            prose`${unit.file} ${done}`,
            `The service runs all jobs on schedule${until}.`,
            prose`To log in to the dashboard at ${dashboard}: ${homelab`autopilot dashboard`}`,
          ],
          '\n',
        ),
      },
    )
  }
}
