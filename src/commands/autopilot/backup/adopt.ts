import {Args} from '@oclif/core'
import {adoptDestination} from '../../../autopilot/backup/adopt.js'
import {AutopilotCommand} from '../../../autopilot/cli/command.js'
import {PRIMARY} from '../../../autopilot/core/settings/target.js'
import {homelab, joinProse, prose} from '../../../domain/text/advice.js'
import {counted} from '../../../domain/text/lines.js'

export default class AutopilotBackupAdopt extends AutopilotCommand {
  static override summary = 'Use a new disk or repository for a backup destination.'
  static override description = [
    'The autopilot refuses to write to a destination whose disk or repository it does not recognize, because the right disk is probably not mounted. After you replace the disk, or add a second one to rotate, mount the new disk and run this command.',
    'Nothing is deleted. Disks that were adopted earlier remain known.',
  ].join('\n\n')
  static override examples = [
    {description: 'Adopt a new disk for the primary destination', command: '<%= config.bin %> <%= command.id %>'},
    '<%= config.bin %> <%= command.id %> usb',
  ]
  static override args = {
    destination: Args.string({
      description: 'Name of a destination in backup.copies. Default: the primary destination.',
      ignoreStdin: true,
    }),
  }

  protected override readonly needsLinux = 'backup'

  async run() {
    const {args} = await this.parse(AutopilotBackupAdopt)
    const name = args.destination
    const {copies} = await this.settingsWithGuests()
    if (name !== undefined) await this.named(copies, [name], 'destination')

    const autopilot = await this.open('create')
    const {replicas} = await this.unwrap(adoptDestination(autopilot, name))
    await this.deliver(autopilot)
    const next = name === undefined ? homelab`autopilot backup run` : homelab`autopilot backup copy --to ${name}`
    const text = joinProse(
      [
        `adopted ${name ?? 'the primary destination'}, which has ${counted(replicas, 'backup')}`,
        prose`To store the current data at this destination: ${next}`,
      ],
      '\n',
    )
    return this.present({destination: name ?? PRIMARY, backups: replicas}, {text})
  }
}
