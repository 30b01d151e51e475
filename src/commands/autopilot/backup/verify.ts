import {Flags} from '@oclif/core'

import {AutopilotCommand, serviceArgs} from '../../../autopilot/cli/command.js'
import {EXIT_CODES} from '../../../domain/failure.js'
import {BackupCheck} from '../../../autopilot/backup/check.js'
import {CopyRuns} from '../../../autopilot/copies/runs.js'
import {textFlag} from '../../../cli/flags.js'
import {fanOut} from '../../../services/operation/fan-out.js'

export default class AutopilotBackupVerify extends AutopilotCommand {
  static override summary = 'Read backups again and find damaged ones (exit 10).'
  static override description =
    'Archives and repositories of files are read completely. The API of Proxmox VE cannot read backups of guests: it is only checked whether they still exist, and what a Proxmox Backup Server says about them.'
  static override examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> photos --all',
    {description: 'The copies on a disk', command: '<%= config.bin %> <%= command.id %> --from usb'},
  ]
  static override args = serviceArgs
  static override strict = false
  static override flags = {
    all: Flags.boolean({description: 'Check all backups instead of the newest ones.'}),
    from: textFlag('Read the copies in this place instead of the backups themselves.', 'PLACE'),
  }

  protected override readonly isPatient = true

  async run(): Promise<object> {
    const {argv, flags} = await this.parse(AutopilotBackupVerify)
    const {all, from} = flags
    const names = argv as string[]
    const services = await this.services(names)
    const targets = from === undefined ? [] : await this.copies(names, from, true)
    const autopilot = await this.open()
    const options = {parallel: 2, signal: this.signal}
    this.progress.start('read backups')
    const results =
      from === undefined
        ? await fanOut(services, nameOf, (service) => autopilot.part(BackupCheck).verify(service, all), options)
        : await fanOut(targets, nameOf, (target) => autopilot.part(CopyRuns).verify(target, all), options)
    this.progress.stop()
    await this.deliver(autopilot)
    const isBad = results.some((one) => !one.ok && one.error.kind === 'check-failed')
    return this.showAll(results, results.length, ({checked}, name) => `${name}: ${checked.length} checked`, {
      ...(isBad && {exitCode: EXIT_CODES['check-failed']}),
    })
  }
}

const nameOf = ({name}: {readonly name: string}): string => name
