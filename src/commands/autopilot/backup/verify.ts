import {Flags} from '@oclif/core'
import {verifyTarget} from '../../../autopilot/backup/verify.js'
import {AutopilotCommand, serviceArgs} from '../../../autopilot/cli/command.js'
import {primaryTarget} from '../../../autopilot/core/settings/target.js'
import {textFlag} from '../../../cli/flags.js'
import {EXIT_CODES} from '../../../domain/failure.js'
import {fanOut} from '../../../services/operation/fan-out.js'

export default class AutopilotBackupVerify extends AutopilotCommand {
  static override summary = 'Check stored backups for damage.'
  static override description = [
    'Reads the latest file backup of each service in full. Exits with code 10 if a backup is damaged, has failed a restore test, or has a database or store that changed while it was read.',
    "The Proxmox VE API cannot read the contents of VM and container backups. For guest backups, the command only checks that the backup still exists. For backups on Proxmox Backup Server, the command also checks the result of the server's own verification.",
  ].join('\n\n')
  static override examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> photos --all',
    {
      description: 'Verify the copies at the destination named usb',
      command: '<%= config.bin %> <%= command.id %> --from usb',
    },
  ]
  static override args = serviceArgs
  static override strict = false
  static override flags = {
    all: Flags.boolean({description: 'Verify all backups, not only the latest backup of each service.'}),
    from: textFlag('Verify the backup copies at this destination instead of the primary backups.', 'PLACE'),
  }

  protected override readonly needsLinux = 'backup'
  protected override readonly runsAtLowPriority = true

  async run() {
    const {argv, flags} = await this.parse(AutopilotBackupVerify)
    const {all, from} = flags
    const names = argv as string[]
    const services = await this.storedServices(names)
    const copies = from === undefined ? undefined : await this.copies(names, from, true)
    const autopilot = await this.open()
    const targets = copies ?? services.map((service) => primaryTarget(autopilot.settings, service))
    this.progress.start('read backups')
    const results = await fanOut(targets, nameOf, (target) => verifyTarget(autopilot, target, all), {
      parallel: 2,
      signal: this.signal,
    })
    this.progress.stop()
    await this.deliver(autopilot)
    const isBad = results.some((result) => !result.ok && result.error.kind === 'check-failed')
    return this.showAll(results, results.length, ({checked}, name) => `${name}: ${checked.length} checked`, {
      ...(isBad && {exitCode: EXIT_CODES['check-failed']}),
    })
  }
}

const nameOf = ({name}: {readonly name: string}): string => name
