import path from 'node:path'
import {Args, Flags} from '@oclif/core'
import {ResultAsync} from 'neverthrow'

import {AutopilotCommand} from '../../../autopilot/cli/command.js'
import {confirmFlags, dryRunFlag, textFlag} from '../../../cli/flags.js'
import {defined} from '../../../domain/defined.js'
import {backupFlags, chosenBackup, restoreGuest, restorePath, withCopies} from '../../../autopilot/cli/chosen-backup.js'
import {fileRestoreText, filesText} from '../../../autopilot/cli/run-words.js'
import {hasFiles} from '../../../autopilot/copies/chosen-files.js'
import type {FoundBackup} from '../../../autopilot/backup/check.js'
import {isGuestService} from '../../../autopilot/services/list.js'
import type {ServiceSettings} from '../../../autopilot/settings/settings.js'
import type {Autopilot} from '../../../autopilot/autopilot.js'
import {emptyOut, FileRestore, isEmptyOrNew} from '../../../autopilot/backup/restore.js'
import {RestoreRuns} from '../../../autopilot/backup/restore-runs.js'
import {carryOut} from '../../../cli/change.js'

interface RestoreFlags {
  readonly to?: string | undefined
  readonly path?: string | undefined
  readonly as?: string | undefined
  readonly backup?: string | undefined
  readonly 'in-place': boolean
  readonly yes: boolean
  readonly 'dry-run': boolean
}

export default class AutopilotBackupRestore extends AutopilotCommand {
  static override summary = 'Restore a service from a backup.'
  static override description = [
    'Restores the latest verified backup. To choose an older backup, use --before or --backup.',
    'Files are restored to the empty folder that you pass to --to. A VM or container is restored as a new guest with its network disconnected. To restore over the original files or guest, use --in-place.',
    'A deleted VM or container is restored with its original VMID and settings.',
  ].join('\n\n')
  static override examples = [
    '<%= config.bin %> <%= command.id %> photos --to /tmp/photos',
    '<%= config.bin %> <%= command.id %> photos --path trip/2.jpg --to .',
    '<%= config.bin %> <%= command.id %> nextcloud --as nextcloud-test',
    '<%= config.bin %> <%= command.id %> pve1-config --before 2d --to ./old-config',
  ]
  static override args = {
    service: Args.string({description: 'Service to restore.', ignoreStdin: true, required: true}),
  }
  static override flags = {
    to: textFlag(
      'Folder to restore files to. The folder to restore to must be new or empty, unless you select files with --path.',
      'DIR',
    ),
    as: textFlag('Name of the restored VM or container. Default: NAME-restored.', 'NAME'),
    'in-place': Flags.boolean({
      description: 'Overwrite the original files, VM or container.',
      exclusive: ['as', 'path', 'to'],
    }),
    path: textFlag('Restore only this file or folder.', 'PATH'),
    ...backupFlags,
    ...dryRunFlag,
    ...confirmFlags,
  }

  protected override readonly unrecorded = 'nothing is recorded'

  async run(): Promise<object> {
    const {args, flags} = await this.parse(AutopilotBackupRestore)
    const [service] = await this.services([args.service])
    const autopilot = await this.open()
    const backup = await chosenBackup(this, autopilot, service!, flags)
    const restore = isGuestService(service!) ? this.restoreGuest : this.restoreFiles
    return restore.call(this, autopilot, service!, backup, flags)
  }

  private async restoreFiles(
    autopilot: Autopilot,
    service: ServiceSettings,
    backup: FoundBackup,
    flags: RestoreFlags,
  ): Promise<object> {
    const {as, 'in-place': inPlace, path: wanted, to} = flags
    if (as !== undefined) this.fail('usage', `--as cannot be used with files`, {hint: 'Use --to DIR'})
    if (wanted !== undefined) return restorePath(this, autopilot, service, backup, {...flags, wanted})
    if (to === undefined && !inPlace)
      this.fail('usage', 'missing target', {hint: 'Use --to DIR for a copy, or --in-place'})
    const target = to === undefined ? undefined : path.resolve(this.runtime.cwd, to)
    const plan = await this.unwrap(
      autopilot.part(FileRestore).plan(service, backup, {target, isNamed: flags.backup !== undefined}),
    )
    const {from, id} = backup
    const isFresh = target !== undefined && isEmptyOrNew(target).isOk()
    const runs = autopilot.part(RestoreRuns)
    const apply: typeof plan.apply = (wait) =>
      new ResultAsync(
        withCopies(this, autopilot, {service, backup, flags}, async (one) => {
          if (one !== backup && isFresh) await emptyOut(target, autopilot.programs)
          return runs.recorded(plan, service, {from: one, inPlace, ...defined({target})}).apply(wait)
        }),
      )
    return carryOut(this, {...plan, apply}, flags, {
      planned: () => fileRestoreText(service, backup, target),
      done: (done) =>
        `${service.name}: restored ${done.backup}${target === undefined ? '' : ` to ${path.join(target, service.paths.length === 1 ? service.paths[0]! : '')}`}`,
      progress: `restore ${id}`,
      nameKey: 'target',
      ...(target === undefined && {
        question: `Overwrite ${filesText(service)} with the backup ${id}${from === undefined ? '' : ` from ${from}`}?`,
      }),
    })
  }

  private async restoreGuest(
    autopilot: Autopilot,
    service: ServiceSettings,
    backup: FoundBackup,
    flags: RestoreFlags,
  ): Promise<object> {
    const {path: wanted, to} = flags
    if (wanted !== undefined && hasFiles(service))
      return restorePath(this, autopilot, service, backup, {...flags, wanted})
    if (to !== undefined || wanted !== undefined)
      this.fail('usage', `--to and --path are for files; ${service.name} is a guest`, {hint: 'Use --as NAME'})
    return restoreGuest(this, autopilot, service, backup, flags)
  }
}
