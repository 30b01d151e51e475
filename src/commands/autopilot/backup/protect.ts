import {Args, Flags} from '@oclif/core'
import {shortBackupId} from '../../../autopilot/backup/catalog/selection.js'
import {knownBackups} from '../../../autopilot/backup/lookup.js'
import {protectBackup} from '../../../autopilot/backup/protect.js'
import {isProtectionStored, releaseCommand} from '../../../autopilot/backup/protections.js'
import {storeExport} from '../../../autopilot/backup/recovery-bundle.js'
import {backupFlags, chosenBackup, warnAboutLosses} from '../../../autopilot/cli/chosen-backup.js'
import {AutopilotCommand} from '../../../autopilot/cli/command.js'
import {copyTargets, isInCluster, primaryTarget} from '../../../autopilot/core/settings/target.js'
import {dryRunFlag} from '../../../cli/flags.js'
import {warnOnFailure} from '../../../domain/minor-failure.js'
import {homelab, prose} from '../../../domain/text/advice.js'
import {formatTime} from '../../../domain/time/format.js'

export default class AutopilotBackupProtect extends AutopilotCommand {
  static override summary = 'Protect a backup and its copies from pruning.'
  static override description =
    "Keeps the newest backup, or the one that you choose, at every destination and without a time limit. On a Proxmox storage, the command sets Proxmox's own protection flag."
  static override examples = [
    '<%= config.bin %> <%= command.id %> photos',
    {
      description: 'Let the retention policy delete a backup again',
      command: '<%= config.bin %> <%= command.id %> photos --backup 4f2a91c7 --off',
    },
  ]
  static override args = {
    service: Args.string({description: 'Name of the service.', ignoreStdin: true, required: true}),
  }
  static override flags = {
    off: Flags.boolean({description: 'Remove the protection from the backup.'}),
    ...backupFlags,
    ...dryRunFlag,
  }

  async run() {
    const {args, flags} = await this.parse(AutopilotBackupProtect)
    const service = (await this.restorableServices([args.service]))[0]!
    const autopilot = await this.open()
    const backup = await chosenBackup({command: this, autopilot, service, flags})
    if (!flags.off) await warnAboutLosses({command: this, autopilot, service}, backup)

    const isDryRun = flags['dry-run']
    const isChanged = await this.unwrap(protectBackup(autopilot, {service, backup, isProtected: !flags.off, isDryRun}))

    if (flags.off && isChanged) await this.warning('the retention policy may then delete this backup and its copies')

    // Without an ID, --off means the newest backup, which is rarely the protected one.
    if (flags.off && !isChanged) {
      for (const {heldBy, id} of knownBackups(autopilot, primaryTarget(autopilot.settings, service))) {
        if (heldBy?.includes('protected')) this.note(prose`another backup is protected: ${releaseCommand(service, id)}`)
      }
    }

    const {clusterExport} = autopilot.settings
    const needsBundle = flags.off ? isChanged : !isProtectionStored(autopilot, service, backup.run)
    if (needsBundle && !isDryRun && clusterExport !== undefined) {
      const stored = await storeExport(autopilot, clusterExport)
      warnOnFailure(stored, 'store the change in the recovery bundle', autopilot.installation)
    }

    const isStored = isProtectionStored(autopilot, service, backup.run)
    // Proxmox's own flag survives, but copies have none.
    const hasFlag = isInCluster(service) && copyTargets(autopilot.settings, [service]).length === 0
    if (!flags.off && !isDryRun && !isStored && !hasFlag) {
      this.note(
        prose`until the next backup, only this machine knows of the protection, so a recovery would lose it. To make that backup: ${homelab`autopilot backup run ${service.name}`}`,
      )
    }

    const createdAt = new Date(backup.time).toISOString()
    const changeVerb = isDryRun ? 'would be' : 'is now'
    const state = `${isChanged ? changeVerb : 'is already'} ${flags.off ? 'unprotected' : 'protected'}`
    const result = {service: service.name, id: backup.id, run: backup.run, createdAt, protected: !flags.off}
    return this.present(
      {...result, changed: isChanged && !isDryRun, ...(isDryRun && {dryRun: true})},
      {
        text: `${service.name}: backup ${shortBackupId(backup.id)} of ${formatTime(backup.time)} ${state}`,
        nameKey: 'id',
      },
    )
  }
}
