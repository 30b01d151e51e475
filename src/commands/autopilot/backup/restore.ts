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
import {putBackMissing} from '../../../autopilot/cli/missing-files.js'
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
    'For files, puts back what is missing and changes nothing that exists. The service keeps running. Databases come back only with --in-place. With --to, the files are restored to another folder instead.',
    'With --in-place, the folders of the service return to the exact state of the backup, except for excluded files. Newer files are moved aside, not deleted. To put them back, use --undo.',
    'Uses the newest backup that has no problem and contains the requested path, and says if it skipped a newer one. If a loss of files was reported, it also considers the backup from before the loss. To choose another backup, use --before or --backup. The exit code is 9 if some of the requested data did not come back.',
    'A VM or container is restored as a new guest with its network disconnected. To overwrite the original, use --in-place.',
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
    checkRestoreFlags(context)
    const {asNewGuest, partInPlace} = context.autopilot.drivers.source(context.service).capabilities
    if (partInPlace && !asNewGuest && flags.to === undefined && !flags['in-place']) return putBackMissing(context)
    const backup = await backupToRestore(context, flags.yes || this.format === 'json' ? 'warn' : 'ask')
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
