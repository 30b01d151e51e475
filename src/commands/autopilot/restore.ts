import {Args} from '@oclif/core'
import {shortBackupId} from '../../autopilot/backup/catalog/selection.js'
import {removedServices} from '../../autopilot/backup/removed.js'
import {
  backupFlags,
  backupToRestore,
  checkRestoreFlags,
  isMissingOnly,
  restoreBackup,
  restorePath,
  undoFlag,
  undoRestore,
} from '../../autopilot/cli/chosen-backup.js'
import {AutopilotCommand} from '../../autopilot/cli/command.js'
import {restoreGuestFile} from '../../autopilot/cli/guest-file.js'
import {putBackMissing} from '../../autopilot/cli/missing-files.js'
import {fileFlagFailure, placeFlags, restoreLine, withHomeExpanded} from '../../autopilot/cli/restore-line.js'
import type {ChosenRestore} from '../../autopilot/cli/restore-questions.js'
import {checkLinux} from '../../autopilot/core/programs/system.js'
import {folderHost, isHostFolder, resolveTarget} from '../../autopilot/core/settings/host-folder.js'
import {isInCluster} from '../../autopilot/core/settings/target.js'
import type {Backup} from '../../autopilot/core/state/catalog-records.js'
import {CommandError} from '../../cli/command-error.js'
import {confirmFlags, dryRunFlag} from '../../cli/flags.js'
import {defined} from '../../domain/defined.js'
import {homelab, joinProse, prose, type Advice} from '../../domain/text/advice.js'

/** The flags with a value that describe a restore. */
const HOW_FLAGS = ['as', 'backup', 'before', 'from', 'path', 'to'] as const

export default class AutopilotRestore extends AutopilotCommand {
  static override hiddenAliases = ['autopilot:backup:restore']
  static override summary = 'Restore a service from a backup.'
  static override description = [
    'Without arguments, guides you with lists: the service, what is missing, and the date.',
    'For files, puts back what is missing and changes nothing that exists. The service keeps running. Databases come back only with --in-place. With --to, the files are restored to another folder instead.',
    'With --in-place, the folders of the service return to the exact state of the backup, except for excluded files. Newer files are moved aside, not deleted. To put them back, use --undo.',
    'Uses the newest readable backup that contains the requested path, and says if it skipped a newer one. To choose another backup, use --before or --backup. The exit code is 9 if some of the requested data did not come back.',
    'If that backup is in doubt, for example because it was made after a major loss, the command offers older backups and asks. Without a terminal or with --yes, it changes nothing, prints the command for each backup, and exits with code 2. Only --backup makes the choice. With nothing older to offer, it restores, warns and exits with code 9.',
    'A VM or container is restored as a new guest with its network disconnected. To overwrite the original, use --in-place.',
    'With --path, a file of a Proxmox guest is downloaded from Proxmox Backup Server into the current folder, or the one given with --to. For a VM backup on another storage, the command prints the steps that fetch the file from a temporary VM.',
    'A deleted VM or container is restored with its original VMID and settings.',
  ].join('\n\n')
  static override examples = [
    '<%= config.bin %> <%= command.id %> photos',
    '<%= config.bin %> <%= command.id %> photos --path trip --before 2d',
    '<%= config.bin %> <%= command.id %> photos --path trip/2.jpg --to .',
    '<%= config.bin %> <%= command.id %> photos --path trip --in-place',
    '<%= config.bin %> <%= command.id %> photos --undo',
    '<%= config.bin %> <%= command.id %> nextcloud --as nextcloud-test',
    '<%= config.bin %> <%= command.id %> pve1-config --before 2d --to ./old-config',
  ]
  static override args = {
    service: Args.string({description: 'Service to restore. Default: choose from a list.', ignoreStdin: true}),
  }
  static override flags = {
    ...placeFlags,
    undo: undoFlag,
    ...backupFlags,
    ...dryRunFlag,
    ...confirmFlags,
  }

  protected override readonly memoryFallbackNote = 'the restore continues, but is not recorded'

  async run() {
    const {args, flags: typed} = await this.parse(AutopilotRestore)
    await this.fileSettings().catch((error: unknown) => this.explainFileFlag(error, args.service))
    const asksHow = !typed.undo && !typed['in-place'] && HOW_FLAGS.every((name) => typed[name] === undefined)
    const {chosen, service} = await this.choose(args.service, asksHow)
    // A Proxmox guest is restored by its node, so this machine's system does not matter.
    if (!isInCluster(service)) this.unwrap(checkLinux(this.runtime.platform, 'restore'))

    const flags = withHomeExpanded({...typed, ...chosen}, this.environment.home)
    const commandFor = ({id}: Backup, to = flags.to): Advice =>
      restoreLine(service.name, id, {...flags, to}, this.runtime.cwd)
    const context = {command: this, autopilot: await this.open(), service, flags, commandFor}
    for (const flag of ['no-safety-copy', 'overcommit'] as const) {
      if (flag === 'overcommit' && flags.to !== undefined) continue
      if (flags[flag] && !isInCluster(service)) {
        await this.warning(`--${flag} has no effect: ${service.name} is not a Proxmox guest`)
      }
    }

    if (flags.undo) return undoRestore(context)

    const host = folderHost(service, context.autopilot.drivers.source(service).capabilities)
    const typedFolder =
      flags.to === undefined ? undefined : this.unwrap(resolveTarget(flags.to, host, this.runtime.cwd))
    const guestFile = isInCluster(service) && !service.isRemoved && !flags['in-place'] ? flags.path : undefined
    if (guestFile === undefined) checkRestoreFlags(context)

    const {backup, folder: offeredFolder, wasAsked} = await backupToRestore(context)
    flags.to ??= offeredFolder
    if (isMissingOnly(context)) return putBackMissing(context, backup, wasAsked)
    if (guestFile !== undefined) return restoreGuestFile(context, backup, guestFile)
    if (flags.path !== undefined && !flags['in-place'] && !isHostFolder(flags.to)) {
      return restorePath(context, backup, flags.path)
    }

    const where = defined({
      allowsOtherDisk: flags['allow-other-disk'] || undefined,
      skipsSafetyCopy: flags['no-safety-copy'] || undefined,
      overcommit: flags.overcommit || undefined,
      as: flags.as,
      target: typedFolder ?? offeredFolder,
    })
    return restoreBackup(context, backup, {inPlace: flags['in-place'], ...where})
  }

  /** Ends the command with the failure to load the config file. */
  private explainFileFlag(error: unknown, service = 'SERVICE'): never {
    const {file} = this
    if (file === undefined || !(error instanceof CommandError)) throw error
    return this.fail(fileFlagFailure(error.failure, file, service))
  }

  private async choose(name: string | undefined, asksHow: boolean): Promise<ChosenRestore> {
    const services = await (name === undefined ? this.services([]) : this.restorableServices([name]))
    if (name !== undefined) return {service: services[0]!, chosen: {}}

    const autopilot = await this.open()
    const removed = removedServices(autopilot)
    const restorable = [...services, ...removed]
    if (restorable.length === 0 || !this.prompt.possible) {
      const names = services.map((service) => service.name).join(', ')
      const current = names === '' ? [] : [`Services: ${names}`]
      const others = removed.map(
        (service) =>
          prose`To restore the removed service ${service.name}: ${homelab`autopilot restore ${service.name} --to DIR`}`,
      )
      const hint = joinProse([...current, ...others], '. ') || 'Services: none'
      return this.fail('usage', 'missing argument: the service to restore', {hint})
    }

    const {askRestore} = await import('../../autopilot/cli/restore-questions.js')
    const {chosen, service} = await askRestore(this, autopilot, restorable, asksHow)
    const shown = defined({...chosen, backup: chosen.backup && shortBackupId(chosen.backup)})
    const words = Object.entries(shown).flatMap(([flag, value]) =>
      value === true ? `--${flag}` : [`--${flag}`, String(value)],
    )
    const command = this.hints.adapt(homelab`autopilot restore ${service.name} ${words}`)
    if (asksHow) this.note(`$ ${String(command)}`)

    return {service, chosen}
  }
}
