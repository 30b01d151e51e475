import {Flags} from '@oclif/core'
import {AutopilotCommand} from '../../autopilot/cli/command.js'
import {serveFlags, usesTls} from '../../autopilot/cli/serve.js'
import {
  hasSystemd,
  hasUnit,
  installedUnit,
  ownProgram,
  startUnit,
  unitFor,
  writeUnit,
  type InstalledUnit,
} from '../../autopilot/setup/install/install.js'
import {keptOptions, optionArguments, type DaemonOptions} from '../../autopilot/setup/install/options.js'
import {dryRunFlag} from '../../cli/flags.js'
import {defined} from '../../domain/defined.js'
import {EXIT_CODES} from '../../domain/failure.js'
import {homelab, joinProse, prose} from '../../domain/text/advice.js'
import {shellLine} from '../../domain/text/shell-words.js'

export default class AutopilotInstall extends AutopilotCommand {
  static override summary = 'Install the autopilot as a systemd service.'
  static override description = [
    'Writes a systemd unit that runs `homelab autopilot serve`, and prints the commands to start the unit.',
    "When run as root or with sudo, the command installs a system unit that runs as root and uses root's configuration. When run as a regular user, the command installs a systemd user unit.",
    'If the service is already installed, the command keeps the options that you do not give again, and prints them (JSON field: kept). These include the config file, and the variables that select the config and state folders. --host replaces all kept host names. To return to the defaults, use --reset.',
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
    start: Flags.boolean({
      description:
        'Start the autopilot systemd service after installing it. Restarts a daemon that has another version or unit.',
    }),
    reset: Flags.boolean({description: 'Keep no options of the installed service.'}),
    ...serveFlags,
    'read-only': Flags.boolean({allowNo: true, description: 'Make the dashboard read-only.'}),
  }

  protected override readonly needsLinux = 'backup'
  protected override readonly needsGuests = false
  #keptFile: string | undefined

  protected override get file(): string | undefined {
    return super.file ?? this.#keptFile
  }

  async run() {
    const {flags, metadata} = await this.parse(AutopilotInstall)
    const {environment} = this
    const {cwd, env} = environment
    const installed = flags.reset ? undefined : installedUnit(environment)
    const given: DaemonOptions = defined({
      context: flags.context,
      listen: metadata.flags['listen']?.setFromDefault ? undefined : flags.listen,
      host: flags.host,
      'read-only': flags['read-only'],
      tls: flags.tls,
      'tls-cert': flags['tls-cert'],
      'tls-key': flags['tls-key'],
    })
    this.#keptFile = this.#fileToKeep(installed)
    const settings = await this.fileSettings()
    const keptFlags = {...keptOptions(installed?.options ?? {}, given), file: this.#keptFile}
    const keptVariables = Object.entries(installed?.variables ?? {}).filter(([name]) => !env[name])
    const listen = keptFlags.listen ?? flags.listen
    const options = {...keptFlags, ...given, file: settings.file, listen}
    // The unit names a context only to override the config file, so that it follows later changes of that file.
    if (given.context === settings.context && given.context !== undefined) options.context = undefined

    const command = [...ownProgram(this.config.root), 'autopilot', 'serve', ...optionArguments(options, cwd)]
    const unit = unitFor(command, environment, Object.fromEntries(keptVariables))
    const kept = [...keptVariables.map(([name, value]) => `${name}=${value}`), ...optionArguments(keptFlags, cwd)]
    const keptLines = kept.length === 0 ? [] : [`Options kept from the installed service: ${shellLine(kept)}`]
    const {text} = unit
    if (flags['dry-run']) {
      return this.present(
        {dryRun: true, unit: unit.file, kept, text},
        {text: [...keptLines, `would write ${unit.file}:\n\n${text}`].join('\n'), verbatim: true},
      )
    }

    const {programs} = this
    if (flags.start && !(await hasSystemd(programs))) {
      this.fail('not-supported', 'cannot start a service: systemd is not running on this machine', {
        hint: prose`To run the autopilot in this terminal: ${homelab`autopilot serve`}`,
      })
    }

    const wasInstalled = hasUnit(environment)
    const previous = writeUnit(unit, environment)
    if (previous !== undefined) this.note(`the previous unit is now ${previous}`)

    // A running service keeps its old flags until it restarts, which must follow the reload of its unit.
    const needsRestart = previous !== undefined || (wasInstalled && !(await this.#isDaemonCurrent()))
    const next = needsRestart ? unit.next.toSpliced(1, 0, unit.restart) : unit.next
    const warning = flags.start ? this.unwrap(await startUnit({...unit, next}, programs, environment)) : undefined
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
    const dashboard = `${usesTls(options) ? 'https' : 'http'}://${options.listen}`
    return this.present(
      {unit: unit.file, kept, next, dashboard},
      {
        text: joinProse(
          [
            prose`${unit.file} ${done}`,
            ...keptLines,
            `The service runs all jobs on schedule${until}.`,
            prose`To log in to the dashboard at ${dashboard}: ${homelab`autopilot dashboard`}`,
          ],
          '\n',
        ),
      },
    )
  }

  /** Returns the config file of the installed unit, unless a flag or a variable selects another one. */
  #fileToKeep(installed: InstalledUnit | undefined): string | undefined {
    const {HOMELAB_AUTOPILOT_FILE: namedFile, HOMELAB_CONFIG_DIR: folder} = this.environment.env
    const hasOtherFolder = Boolean(folder) && folder !== installed?.variables['HOMELAB_CONFIG_DIR']
    const file = installed?.options.file
    if (file === undefined || this.file !== undefined || namedFile !== undefined || hasOtherFolder) return undefined
    if (installed?.hasConfigFile) return file

    return this.fail('not-found', `the config file of the installed service does not exist: ${file}`, {
      hint: 'Name the config file with --file',
    })
  }

  /** False if no daemon is found, because one may run with another state folder, or with an older state database. */
  async #isDaemonCurrent(): Promise<boolean> {
    if (!(await this.canOpenState())) return false

    const {environment} = this
    const origin = (await this.open()).state.daemons.find()?.origin
    return origin?.version === environment.version && origin.unitDigest === installedUnit(environment)?.digest
  }
}
