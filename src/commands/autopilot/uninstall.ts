import {AutopilotCommand} from '../../autopilot/cli/command.js'
import {findAutopilotFile} from '../../autopilot/config/load.js'
import {hasUnit, removeUnit, unitFor} from '../../autopilot/setup/install/install.js'
import {keptPaths} from '../../autopilot/setup/install/kept.js'
import {confirm} from '../../cli/change.js'
import {confirmFlags, dryRunFlag} from '../../cli/flags.js'
import {homelab, prose, runOn} from '../../domain/text/advice.js'

export default class AutopilotUninstall extends AutopilotCommand {
  static override summary = 'Stop the autopilot, and remove its systemd service.'
  static override description =
    'Undoes `homelab autopilot install`. Scheduled backups, checks and alerts end. Your backups, config file, passwords and history stay, and the command prints where they are. If you installed with sudo, uninstall with sudo.'
  static override examples = ['<%= config.bin %> <%= command.id %>']
  static override flags = {...dryRunFlag, ...confirmFlags}

  async run() {
    const {flags} = await this.parse(AutopilotUninstall)
    const {environment} = this
    const unit = unitFor([], environment).file
    const isInstalled = hasUnit(environment)
    if (!isInstalled) this.refuseIfElsewhere()

    // An invalid config file must not keep anyone from leaving.
    const settings = await this.load().unwrapOr(undefined)
    const file = findAutopilotFile(environment, {file: this.file, onUnapproved() {}}).unwrapOr('')
    const kept = keptPaths(settings, {file, cacheDir: this.config.cacheDir}, environment)
    const keptLines =
      kept.length === 0 ? [] : ['These stay:', ...kept.map(({name, path: where}) => `  ${name}: ${where}`)]
    const present = (line: string, more: {readonly changed: boolean; readonly dryRun?: true}) =>
      this.present({unit, kept, ...more}, {text: [line, ...keptLines].join('\n'), nameKey: 'unit'})
    if (!isInstalled) return present('the autopilot is not installed for this user', {changed: false})
    if (flags['dry-run']) return present(`would stop the autopilot and delete ${unit}`, {changed: false, dryRun: true})

    await confirm(this, 'Stop all scheduled backups and alerts? No backup is deleted.', flags)
    await this.unwrap(removeUnit(this.programs, environment))
    // Other services of this user may rely on lingering, and it may have been on before the installation.
    if (environment.uid !== 0) {
      this.note(
        prose`lingering stays as it is, in case other services need it. To turn it off: ${runOn('this-computer')`loginctl disable-linger`}`,
      )
    }

    return present(`stopped the autopilot and deleted ${unit}`, {changed: true})
  }

  /** Ends the command if the autopilot keeps running in a way that this user's unit does not cover. */
  private refuseIfElsewhere(): void {
    const container = this.deploymentRecord()?.name
    if (container !== undefined) {
      this.fail('refused', `the autopilot runs in the container ${container}`, {
        hint: prose`To remove that container: ${homelab`autopilot deploy --remove`}`,
      })
    }

    if (hasUnit({...this.environment, uid: 0})) {
      this.fail('refused', 'the autopilot is installed as a system service', {
        hint: prose`Run: ${runOn('this-computer')`sudo homelab autopilot uninstall`}`,
      })
    }
  }
}
