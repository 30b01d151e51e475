import {Args, Flags} from '@oclif/core'
import {backupWarnings, shortBackupId} from '../../../autopilot/backup/catalog/selection.js'
import {
  growthOf,
  type ChangeTotals,
  type FileChange,
  type FolderChanges,
} from '../../../autopilot/backup/changes/diff.js'
import {chooseBackup} from '../../../autopilot/backup/lookup.js'
import {backupFlags, chosenBackup, readerOf, warnAboutSkipped} from '../../../autopilot/cli/chosen-backup.js'
import {AutopilotCommand} from '../../../autopilot/cli/command.js'
import {limited, limitFlag} from '../../../autopilot/cli/file-limit.js'
import type {Autopilot} from '../../../autopilot/core/autopilot.js'
import type {ServiceSettings} from '../../../autopilot/core/settings/settings.js'
import type {Backup} from '../../../autopilot/core/state/catalog-records.js'
import {backupBefore, diffBackups, growthText, totalsText} from '../../../autopilot/restore/browse/diff.js'
import {listFlags, backupMomentFlag, textFlag} from '../../../cli/flags.js'
import type {FlagValues} from '../../../cli/list-command.js'
import type {Column} from '../../../cli/output/columns.js'
import {asBytes} from '../../../cli/output/human.js'
import {limitHeapGrowth} from '../../../cli/process/heap.js'
import {defined} from '../../../domain/defined.js'
import {homelab, prose} from '../../../domain/text/advice.js'
import {formatTime} from '../../../domain/time/format.js'
import {momentAt} from '../../../domain/time/moment.js'

interface ComparedBackup {
  readonly id: string
  readonly createdAt: string
}

interface Changes {
  readonly service: string
  /** Absent if there is no earlier backup. */
  readonly earlier?: ComparedBackup
  readonly later: ComparedBackup
  readonly files?: readonly FileChange[]
  /** In place of `files`, with `--by-folder`. */
  readonly folders?: readonly FolderChanges[]
  readonly totals: ChangeTotals
}

const FILE_COLUMNS: Column<FileChange>[] = [
  {key: 'change', whole: true},
  {key: 'sizeBytes', header: 'SIZE', format: sizeText, align: 'right', whole: true},
  {key: 'previousSizeBytes', header: 'SIZE BEFORE', format: asBytes, align: 'right', default: false},
  {key: 'path', whole: true},
]

const FOLDER_COLUMNS: Column<FolderChanges>[] = [
  {key: 'newBytes', header: 'NEW DATA', format: asBytes, align: 'right', whole: true},
  {key: 'growthBytes', header: 'GROWTH', format: (bytes) => growthText(Number(bytes)), align: 'right'},
  {key: 'added', align: 'right'},
  {key: 'changed', align: 'right'},
  {key: 'deleted', align: 'right'},
  {key: 'path', header: 'FOLDER', whole: true},
]

export default class AutopilotBackupDiff extends AutopilotCommand {
  static override summary = 'Show which files differ between two backups.'
  static override description = [
    'Compares the newest backup with the one before it, and lists the added, changed and deleted files. --backup and --before choose the later backup, and --against and --since the earlier one.',
    'Caches and database dumps are listed too. A moved file counts as deleted and added. Folders, permissions and owners are not compared.',
  ].join('\n\n')
  static override examples = [
    '<%= config.bin %> <%= command.id %> photos',
    '<%= config.bin %> <%= command.id %> photos --path trip',
    {description: 'See why a backup has grown', command: '<%= config.bin %> <%= command.id %> photos --by-folder'},
  ]
  static override args = {
    service: Args.string({
      description: 'Name of a container or file-based service.',
      ignoreStdin: true,
      required: true,
    }),
  }
  static override flags = {
    ...backupFlags,
    against: Flags.string({description: 'Compare with the backup that has this ID.', helpValue: 'ID'}),
    since: backupMomentFlag({
      description: 'Compare with the latest backup made before this time, e.g. 7d (a week ago) or 2026-01-31.',
      exclusive: ['against'],
    }),
    path: textFlag('Compare only this file or folder.', 'PATH'),
    'by-folder': Flags.boolean({description: 'Sum the changes by folder, with the most new data first.'}),
    ...limitFlag,
    ...listFlags,
  }

  protected override readonly memoryFallbackNote = 'this command continues, but is not recorded'

  async run(): Promise<Changes> {
    const {args, flags} = await this.parse(AutopilotBackupDiff)
    limitHeapGrowth()
    const service = (await this.restorableServices([args.service]))[0]!
    const autopilot = await this.open()
    if (!autopilot.drivers.source(service).capabilities.hasFiles) {
      this.fail('usage', `backups of ${service.name} contain disk images, so their files cannot be compared`, {
        hint: prose`To see their sizes: ${homelab`autopilot backup list ${service.name}`}`,
      })
    }

    const context = {command: this, autopilot, service, flags}
    const chosen = await chosenBackup(context)
    const other = await this.namedBackup(autopilot, service, flags)
    if (other?.run === chosen.run) {
      const reason = flags.since === undefined ? 'they are the same backup' : `${labelOf(chosen)} is the last one`
      this.fail('not-found', `${service.name} has no two backups to compare: ${reason}`, {
        hint: prose`To list the backups: ${homelab`autopilot backup list ${service.name}`}`,
      })
    }

    this.progress.start(`compare the backups of ${service.name}`)
    const second = other ?? (await this.unwrap(backupBefore(autopilot, service, chosen)))
    const request = {...inOrder(chosen, second), wanted: flags.path, reader: readerOf(context)}
    const diff = await this.unwrap(diffBackups(autopilot, service, request))
    this.progress.stop()

    const {earlier, later, totals} = diff
    const doubts = second === undefined ? [] : backupWarnings(second, autopilot.timing.now(), chosen.place)
    for (const doubt of doubts) await this.warning(doubt)
    if (other === undefined && earlier !== undefined) await warnAboutSkipped(context, earlier, later.time - 1)

    const result = {service: service.name, ...(earlier && {earlier: summaryOf(earlier)}), later: summaryOf(later)}
    const headline =
      earlier === undefined
        ? `${labelOf(later)} has no earlier backup, so all its files count as added`
        : `From ${labelOf(earlier)} to ${labelOf(later)}`
    const view = {
      headline,
      footer: diff.files.length === 0 ? 'No file has changed.' : totalsText(totals),
      nameKey: 'path',
    }
    if (!flags['by-folder']) {
      const files = await limited(this, diff.files, flags.limit)
      return this.present({...result, files, totals}, {...view, rows: files, columns: FILE_COLUMNS})
    }

    const folders = diff.byFolder()
    return this.present({...result, folders, totals}, {...view, rows: folders, columns: FOLDER_COLUMNS})
  }

  /** Returns the backup that `--against` or `--since` selects, if one of them is given. */
  private async namedBackup(
    autopilot: Autopilot,
    service: ServiceSettings,
    {against, from, since}: Partial<Pick<FlagValues<typeof AutopilotBackupDiff.flags>, 'against' | 'from' | 'since'>>,
  ): Promise<Backup | undefined> {
    if (against === undefined && since === undefined) return undefined

    const before = since && momentAt(since, autopilot.timing.now()).getTime()
    const found = await chooseBackup(autopilot, service, defined({id: against, before, from}))
    if (found.isErr() && found.error.kind === 'not-found' && before !== undefined) {
      this.fail({...found.error, message: `${service.name} has no backup from before ${formatTime(before)}`})
    }

    return this.unwrap(found)
  }
}

/** Puts the older backup first, so that "added" always means added since then. */
function inOrder(backup: Backup, other: Backup | undefined): {earlier: Backup | undefined; later: Backup} {
  const isSwapped = other !== undefined && other.time > backup.time
  return isSwapped ? {earlier: backup, later: other} : {earlier: other, later: backup}
}

function summaryOf({id, time}: Backup): ComparedBackup {
  return {id, createdAt: new Date(time).toISOString()}
}

function labelOf({id, time}: Backup): string {
  return `${shortBackupId(id)} (${formatTime(time)})`
}

function sizeText(bytes: unknown, file: FileChange): string {
  const growth = file.change === 'changed' ? growthOf(file) : 0
  return growth === 0 ? asBytes(bytes) : `${asBytes(bytes)} (${growthText(growth)})`
}
