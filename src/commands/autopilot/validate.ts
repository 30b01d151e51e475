import {Flags} from '@oclif/core'

import {checkPlugins} from '../../autopilot/file/plugins.js'
import {listBackups} from '../../autopilot/jobs/backups.js'
import {allCopyTargets, checkCopyable} from '../../autopilot/jobs/replicate.js'
import {Survival} from '../../autopilot/recovery/survival.js'
import {pluginsOf} from '../../autopilot/settings/settings.js'
import {NO_CHANNEL} from '../../autopilot/settings/notification.js'
import {AutopilotCommand} from '../../autopilot/cli/command.js'
import {failedText, showResults} from '../../cli/output/results.js'
import {counted} from '../../domain/text/lines.js'
import {EXIT_CODES} from '../../domain/failure.js'
import {lackText} from '../../autopilot/estimate/room.js'
import {StorageEstimates} from '../../autopilot/estimate/storage.js'
import {isInCluster} from '../../autopilot/settings/target.js'
import {AllGuests} from '../../autopilot/hosts/all-guests.js'
import {BackupRuns} from '../../autopilot/jobs/backup.js'
import {fanOut} from '../../services/operation/fan-out.js'

export default class AutopilotValidate extends AutopilotCommand {
  static override summary = 'Validate the autopilot config file.'
  static override description =
    'Reports errors in the autopilot config file. With --online, the command also checks that the configured guests, storages, files, programs and secrets exist. Validation changes nothing and sends no notifications.'
  static override examples = ['<%= config.bin %> <%= command.id %>', '<%= config.bin %> <%= command.id %> --online']
  static override flags = {
    online: Flags.boolean({
      description: 'Also check that the configured guests, storages, files, programs and secrets exist.',
    }),
  }

  protected override readonly needsGuests = 'later'

  async run(): Promise<object> {
    const {flags} = await this.parse(AutopilotValidate)
    const settings = await this.autopilotFile()
    const {channels, file, services, warnings} = settings
    for (const warning of warnings) await this.warning(warning)
    if (channels.length === 0) await this.warning(NO_CHANNEL)
    this.unwrap(checkPlugins(pluginsOf(settings)))
    const summary = {file, services: services.length, channels: channels.length}
    const autopilot = flags.online || settings.copies.length > 0 ? await this.open() : undefined
    for (const one of (await autopilot?.part(Survival).assumptions()) ?? [])
      this.note(`${one}. If that is wrong, set its place in the autopilot file, e.g. place: home or place: office`)
    if (!flags.online || autopilot === undefined)
      return this.present(summary, {
        text: `${file} is valid: ${counted(services.length, 'service')}, ${counted(channels.length, 'channel')}`,
      })
    if (settings.guests !== undefined) this.unwrap(await autopilot.part(AllGuests).refresh(await autopilot.cluster()))
    await this.warnOfUnlisted(autopilot)
    const unprotected = await autopilot.part(Survival).unprotected(services.filter(({backup}) => backup))
    for (const lost of new Set(unprotected.map((one) => one.lost))) {
      const names = unprotected.flatMap((one) => (one.lost === lost ? one.service : []))
      await this.warning(
        `${names.join(', ')}: all backups would be lost together with ${lost}; add another place: backup.copies`,
      )
    }

    const guests = services.filter((service) => service.backup && isInCluster(service))
    const {rooms} = await autopilot.part(StorageEstimates).all(guests, {signal: this.signal})
    for (const room of rooms) if (room.missingBytes !== undefined) await this.warning(lackText(room))

    const runs = new BackupRuns(autopilot)
    const places = await fanOut(
      services.filter(({backup}) => backup),
      ({name}) => name,
      (service) => runs.preview(service),
      {parallel: 4, signal: this.signal},
    )
    const secrets = await fanOut(
      channels,
      ({name}) => `channel ${name}`,
      async (channel) => (await channel.check()).map(() => ({})),
      {parallel: 4},
    )
    const copies = await fanOut(
      allCopyTargets(autopilot),
      ({name}) => name,
      (target) =>
        listBackups(autopilot, target)
          .andThrough(() => checkCopyable(autopilot, target))
          .map((found) => ({copies: found.length})),
      {parallel: 4, signal: this.signal},
    )
    const checked = [...places, ...copies, ...secrets]
    const exitCode = checked.every(({ok}) => ok) ? 0 : EXIT_CODES['check-failed']
    const lines = [
      ...places.map((one) => (one.ok ? `${one.target}: to ${one.value.destination}` : failedText(one))),
      ...copies.map((one) =>
        one.ok ? `${one.target}: ${one.value.copies === 1 ? '1 copy' : `${one.value.copies} copies`}` : failedText(one),
      ),
      ...secrets.map((one) => (one.ok ? `${one.target}: ready` : failedText(one))),
    ]
    return showResults<object>(this, checked, checked.length, {text: lines.join('\n')}, {exitCode, more: summary})
  }
}
