import path from 'node:path'
import {Args, Flags} from '@oclif/core'
import {ok, okAsync, safeTry} from 'neverthrow'

import {findPart, type WantedPath} from '../../../autopilot/restore/browse/listing.js'
import type {Async} from '../../../autopilot/core/drivers/payload.js'
import type {RestoreTarget} from '../../../autopilot/core/drivers/restorer.js'
import {shortBackupId} from '../../../autopilot/backup/catalog/selection.js'
import {
  backupFlags,
  backupToRestore,
  checkRestoreFlags,
  performRestore,
  restorePath,
  undoFlag,
  undoRestore,
  withCopies,
  type RestoreCommand,
} from '../../../autopilot/cli/chosen-backup.js'
import {AutopilotCommand} from '../../../autopilot/cli/command.js'
import {withDate} from '../../../autopilot/cli/held-backups.js'
import {RestoreRuns, type RestoreJob} from '../../../autopilot/backup/restore.js'
import {clearFolder, isEmptyOrNew} from '../../../autopilot/platforms/files/restore-files.js'
import {runChange} from '../../../cli/change.js'
import {confirmFlags, dryRunFlag, textFlag} from '../../../cli/flags.js'
import {defined} from '../../../domain/defined.js'
import {makePlan} from '../../../services/operation/plan.js'
import type {Backup} from '../../../autopilot/core/state/catalog-records.js'

export default class AutopilotBackupRestore extends AutopilotCommand {
  static override aliases = ['autopilot:restore']
  static override summary = 'Restore a service from a backup.'
  static override description = [
    'Restores the newest backup that has no problem and contains the requested path, and says if it skipped a newer one. To choose another backup, use --before or --backup. If only backups with a problem have the data, the newest of them is restored, and the exit code is 9.',
    'If files were lost or changed and an earlier backup is held for that reason, the command offers that backup. Without a terminal, or with --yes or --json, it only prints a warning.',
    'Files are restored to the empty folder that you pass to --to. A VM or container is restored as a new guest with its network disconnected. To restore over the original files or guest, use --in-place.',
    'After an in-place restore, the folders of the service match the backup, except for excluded files. Newer files are moved aside, not deleted. To put them back, use --undo.',
    'With --path, only one file or folder is restored: to the current folder, to the folder that you pass to --to, or with --in-place to its original location. The service is not stopped.',
    'A deleted VM or container is restored with its original VMID and settings.',
  ].join('\n\n')
  static override examples = [
    '<%= config.bin %> <%= command.id %> photos --to /tmp/photos',
    '<%= config.bin %> <%= command.id %> photos --path trip/2.jpg --to .',
    '<%= config.bin %> <%= command.id %> photos --path trip --in-place',
    '<%= config.bin %> <%= command.id %> photos --undo',
    '<%= config.bin %> <%= command.id %> nextcloud --as nextcloud-test',
    '<%= config.bin %> <%= command.id %> pve1-config --before 2d --to ./old-config',
  ]
  static override args = {
    service: Args.string({description: 'Service to restore.', ignoreStdin: true, required: true}),
  }
  static override flags = {
    to: textFlag(
      'Folder to restore files to. The folder must be new or empty, unless you select files with --path.',
      'DIR',
    ),
    as: textFlag('Name of the restored VM or container. Default: NAME-restored.', 'NAME'),
    'in-place': Flags.boolean({
      description: 'Overwrite the original files, VM or container.',
      exclusive: ['as', 'to'],
    }),
    path: textFlag('Restore only this file or folder.', 'PATH'),
    undo: undoFlag,
    ...backupFlags,
    ...dryRunFlag,
    ...confirmFlags,
  }

  protected override readonly memoryFallbackNote = 'the restore continues, but is not recorded'

  async run(): Promise<object> {
    const {args, flags} = await this.parse(AutopilotBackupRestore)
    const [service] = await this.storedServices([args.service])
    const context = {command: this, autopilot: await this.open(), service: service!, flags}
    if (flags.undo) return undoRestore(context)
    checkRestoreFlags(context, flags['in-place'])
    const backup = await backupToRestore(context, !flags.yes && this.format !== 'json')
    if (flags.path !== undefined && !flags['in-place']) return restorePath(context, backup, flags.path)
    const folder = flags.to === undefined ? undefined : path.resolve(this.runtime.cwd, flags.to)
    return this.restore(context, backup, {inPlace: flags['in-place'], ...defined({as: flags.as, target: folder})})
  }

  private async restore(context: RestoreCommand, chosen: Backup, where: RestoreTarget): Promise<object> {
    const {autopilot, flags, service} = context
    const {inPlace, target} = where
    const runs = autopilot.part(RestoreRuns)
    const orderFor = (from: Backup, wanted: WantedPath | undefined): Async<RestoreJob> =>
      wanted === undefined
        ? okAsync({...where, from})
        : findPart(autopilot, service, from, wanted).map((part) => ({...where, from, part}))
    const {order, plan} = await this.unwrap(
      withCopies(context, chosen, (from) =>
        orderFor(from, flags.path === undefined ? undefined : {wanted: flags.path}).andThen((order) =>
          runs.preview(service, order, flags.backup !== undefined).map((plan) => ({order, plan})),
        ),
      ),
    )
    const {from: backup, part} = order
    const wasEmpty = target !== undefined && isEmptyOrNew(target)
    let summary = ''
    const restoreFrom = (from: Backup): Async<object> =>
      safeTry(async function* () {
        // Clear the target folder before trying a copy, because the damaged backup may have left incomplete files.
        if (from !== backup && wasEmpty) yield* clearFolder(target, autopilot.programs)
        // Look up the confirmed path again in a copy, because the copy may store hard links differently.
        const current = from === backup ? order : yield* orderFor(from, part && {wanted: part.path, isExact: true})
        const {summary: text, ...result} = yield* performRestore(context, current, plan.warnings)
        summary = text
        return ok(result)
      })

    const {confirmation, preview, text, warnings} = plan
    const apply = (): Async<object> => withCopies(context, backup, restoreFrom)
    return runChange(this, makePlan({preview, warnings, destructive: confirmation !== undefined, apply}), flags, {
      planned: () => (inPlace ? withDate(text, backup) : text),
      done: () => summary,
      progress: `restore ${part?.path ?? shortBackupId(backup.id)}`,
      ...('target' in preview && {nameKey: 'target'}),
      ...defined({question: confirmation?.question, answer: confirmation?.name}),
    })
  }
}
