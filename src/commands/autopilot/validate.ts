import {Flags} from '@oclif/core'
import {downloadLines, forecastDestinations} from '../../autopilot/backup/forecast.js'
import {AutopilotCommand} from '../../autopilot/cli/command.js'
import {immutabilityWarning} from '../../autopilot/cli/output/findings.js'
import {readableCopyWarnings} from '../../autopilot/cli/output/readable-copies.js'
import {checkUnambiguous} from '../../autopilot/config/load.js'
import {checkPlugins} from '../../autopilot/config/plugins.js'
import type {Autopilot} from '../../autopilot/core/autopilot.js'
import {NO_CHANNEL} from '../../autopilot/core/settings/notification.js'
import {pluginsOf} from '../../autopilot/core/settings/settings.js'
import {otherNamesInWindows, unmatchedWindowWarnings} from '../../autopilot/monitoring/maintenance.js'
import {AllGuests} from '../../autopilot/platforms/proxmox/all-guests.js'
import {Survival} from '../../autopilot/restore/survival/survival.js'
import {validateOnline} from '../../autopilot/setup/validate-online.js'
import {showResults} from '../../cli/output/results.js'
import {EXIT_CODES} from '../../domain/failure.js'
import {joinProse} from '../../domain/text/advice.js'
import {counted} from '../../domain/text/lines.js'

export default class AutopilotValidate extends AutopilotCommand {
  static override summary = 'Validate the autopilot config file.'
  static override description =
    'Reports errors in the autopilot config file. With --online, the command also checks that the configured guests, storages, files, programs and secrets exist, and that the backups will fit under the retention policy. It tries every kind of access that a run will use: the privileges of the login, SSH to each node and host, and each destination. It reports what the host of a service cannot do, and fails if a scheduled job needs it. It lists the databases that it finds, and how each one is captured. For each remote repository, the command shows how much verification downloads per month. Validation changes nothing and sends no notifications.'
  static override examples = ['<%= config.bin %> <%= command.id %>', '<%= config.bin %> <%= command.id %> --online']
  static override flags = {
    'list-services': Flags.boolean({description: 'Only list the services of the config file.', exclusive: ['online']}),
    online: Flags.boolean({
      description: 'Also check that the configured guests, storages, files, programs and secrets exist.',
    }),
  }

  protected override readonly needsCurrentFile = true
  protected override readonly needsGuests = 'later'

  async run() {
    const {flags} = await this.parse(AutopilotValidate)
    const settings = await this.settingsWithGuests()
    const {channels, file, services, warnings} = settings
    if (flags['list-services']) {
      const rows = services.map(({name, type}) => ({name, type}))
      return this.present(rows, {columns: [{key: 'name'}, {key: 'type'}], empty: 'no services in the config file'})
    }

    this.unwrap(checkUnambiguous(settings))
    for (const warning of [...warnings, ...settings.copies.flatMap(immutabilityWarning)]) await this.warning(warning)

    for (const warning of await readableCopyWarnings(settings, this.environment)) await this.warning(warning)

    if (channels.length === 0) await this.warning(NO_CHANNEL)

    this.unwrap(checkPlugins(pluginsOf(settings)))
    const summary = {file, services: services.length, channels: channels.length}
    const hasRepositoryOrCopies = settings.backup.repository !== undefined || settings.copies.length > 0
    const autopilot = flags.online || hasRepositoryOrCopies ? await this.open() : undefined
    for (const assumption of (await autopilot?.part(Survival).assumptions()) ?? []) {
      this.note(
        `${assumption}. If that location is wrong, set the place key in the config file, e.g. place: home or place: office`,
      )
    }

    if (!flags.online || autopilot === undefined) {
      if (otherNamesInWindows(settings).length > 0) {
        await this.warnAboutWindows(autopilot ?? (await this.open('read')), false)
      }

      const forecasts = autopilot === undefined ? [] : await forecastDestinations(autopilot)
      const destinations = forecasts.filter(({download}) => download !== undefined)
      const valid = `${file} is valid: ${counted(services.length, 'service')}, ${counted(channels.length, 'channel')}`
      const text = joinProse([valid, ...downloadLines(destinations)], '\n')
      return this.present({...summary, ...(destinations.length > 0 && {destinations})}, {text})
    }

    if (settings.guests !== undefined) this.unwrap(await autopilot.part(AllGuests).refresh(await autopilot.cluster()))

    await this.warnAboutUnlistedGuests(autopilot)
    if (otherNamesInWindows(settings).length > 0) await this.warnAboutWindows(autopilot, true)

    const {checked, details, isValid, lines} = await validateOnline(this, autopilot)
    const exitCode = isValid ? 0 : EXIT_CODES['check-failed']
    const shown = showResults(this, checked, checked.length, {text: joinProse(lines, '\n')}, {exitCode})
    return {...summary, ...details, ...shown}
  }

  private async warnAboutWindows(autopilot: Autopilot, isOnline: boolean): Promise<void> {
    for (const warning of await unmatchedWindowWarnings(autopilot, isOnline)) await this.warning(warning)
  }
}
