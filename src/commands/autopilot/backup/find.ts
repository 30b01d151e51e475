import {Args, Flags} from '@oclif/core'
import {backupWarnings, shortBackupId} from '../../../autopilot/backup/catalog/selection.js'
import {isExternalBackup, leftOutNotes, type LeftOutPath} from '../../../autopilot/backup/external.js'
import {chooseBackup} from '../../../autopilot/backup/lookup.js'
import {removedServices} from '../../../autopilot/backup/removed.js'
import {readerOf, warnAboutLosses} from '../../../autopilot/cli/chosen-backup.js'
import {AutopilotCommand} from '../../../autopilot/cli/command.js'
import {limited, limitFlag} from '../../../autopilot/cli/file-limit.js'
import {restoreLine} from '../../../autopilot/cli/restore-line.js'
import {unusedFolder} from '../../../autopilot/cli/unused-folder.js'
import type {Autopilot} from '../../../autopilot/core/autopilot.js'
import type {ServiceSettings} from '../../../autopilot/core/settings/settings.js'
import {
  canPutBack,
  deletedFirst,
  isSearchable,
  searchFiles,
  type Match,
} from '../../../autopilot/restore/browse/search.js'
import {CommandError} from '../../../cli/command-error.js'
import {listFlags, textFlag} from '../../../cli/flags.js'
import {asBytes, asTime, asYes} from '../../../cli/output/human.js'
import {limitHeapGrowth} from '../../../cli/process/heap.js'
import {defined} from '../../../domain/defined.js'
import {EXIT_CODES} from '../../../domain/failure.js'
import {homelab, prose, sentences, type Prose} from '../../../domain/text/advice.js'
import {counted} from '../../../domain/text/lines.js'
import {formatDate} from '../../../domain/time/format.js'

const asDay = (time: unknown): string => formatDate(String(time))

export default class AutopilotBackupFind extends AutopilotCommand {
  static override summary = 'Search all backups for a file, by its name.'
  static override description = [
    'Lists each version of the matching files, with the newest backup that has it. Deleted files come first. Copies and your own restic snapshots are searched too, but not the disks of VMs and containers.',
    'A plain word matches any part of a name, in any case. A pattern with *, ? or […] matches a whole name; put it in quotes. With a slash, the whole path is searched.',
    'If a backup cannot be read, the command names it, and exits with code 9.',
  ].join('\n\n')
  static override examples = [
    '<%= config.bin %> <%= command.id %> cat',
    "<%= config.bin %> <%= command.id %> '*.jpg' photos",
  ]
  static override args = {
    pattern: Args.string({description: 'A part of the name, or a pattern.', ignoreStdin: true, required: true}),
    service: Args.string({description: 'Service names. Default: all services with files.', ignoreStdin: true}),
  }
  static override strict = false
  static override flags = {
    backup: textFlag('Search only this backup, or this restic snapshot of yours, whatever its paths.', 'ID'),
    from: Flags.string({
      description: 'Search its copy at this destination.',
      dependsOn: ['backup'],
      helpValue: 'PLACE',
    }),
    ...limitFlag,
    ...listFlags,
  }

  protected override readonly queryKind = 'list'
  protected override readonly memoryFallbackNote = 'this command continues, but is not recorded'

  async run() {
    const {args, argv, flags} = await this.parse(AutopilotBackupFind)
    const {pattern} = args
    if (pattern.trim() === '') this.fail('usage', 'the pattern is empty', {hint: "To list all files, use '*'"})

    limitHeapGrowth()
    // oclif sorts `argv`, so the pattern may be anywhere in it.
    const names = (argv as string[]).toSpliced(argv.indexOf(pattern), 1)
    const autopilot = await this.open()
    const services = await this.searchable(autopilot, [...new Set(names)])
    let matches: Match[] = []
    let searched = 0
    const leftOut = new Map<string, LeftOutPath>()
    const {backup: id, from} = flags
    if (id !== undefined && services.length !== 1) {
      this.fail('usage', '--backup needs one service', {
        hint: 'Name it after the pattern. For your own snapshot, any will do',
      })
    }

    for (const service of services) {
      const choice = {withExternal: true, ...defined({id, from})}
      const backup = id === undefined ? id : await this.unwrap(chooseBackup(autopilot, service, choice))
      if (backup?.place !== undefined && from === undefined) await this.warning(`using the copy in ${backup.place}`)

      const reader = readerOf({command: this, autopilot, service, flags})
      this.progress.start(`search the backups of ${service.name}`)
      const onProgress = (number: number, total: number): void =>
        this.progress.update(`search the backups of ${service.name}`, (number - 1) / total, `${number} of ${total}`)
      const found = await this.unwrap(
        searchFiles(autopilot, service, pattern, {backup, onProgress, reader, withExternal: true}),
      )
      for (const entry of found.leftOut) leftOut.set(entry.path, leftOut.get(entry.path) ?? entry)

      for (const text of [...found.gaps, ...found.warnings]) await this.warning(`${service.name}: ${text}`)
      if (found.gaps.length > 0) this.endWith(EXIT_CODES.partial)

      matches = [...matches, ...found.matches]
      searched += found.searched
    }

    this.progress.stop()
    for (const note of leftOutNotes([...leftOut.values()], pattern)) this.note(note)

    matches = await limited(this, deletedFirst(matches), flags.limit)
    const [first] = matches
    const owner = services.find(({name}) => name === first?.backup.service)
    const rows = matches.map((match) => rowOf(match))
    return this.present(rows, {
      columns: [
        {key: 'service', whole: true, default: rows.some(({service}) => service !== owner?.name)},
        {key: 'backup', whole: true, format: (id) => shortBackupId(String(id))},
        {key: 'place', header: 'COPY IN', whole: true, default: rows.some(({place}) => place !== undefined)},
        {key: 'from', default: rows.some(({isExternal}) => isExternal)},
        {key: 'backupCreatedAt', header: 'BACKED UP', format: asTime, terminal: {default: false}},
        {key: 'modifiedAt', header: 'MODIFIED', format: asTime, whole: true, terminal: {format: asDay}},
        {key: 'sizeBytes', header: 'SIZE', format: asBytes, align: 'right', whole: true},
        {key: 'isDeleted', header: 'DELETED', format: asYes, whole: true, default: first?.isDeleted === true},
        // The path comes last, so that a long one does not push the other columns onto the next line.
        {key: 'path', whole: true, format: (path, {type}) => `${String(path)}${type === 'directory' ? '/' : ''}`},
        {key: 'type', default: false},
      ],
      nameKey: 'path',
      empty: `no name matches "${pattern}" in ${counted(searched, 'backup')}`,
      ...(first && owner && {footer: await this.nextStep(autopilot, owner, first)}),
    })
  }

  /** Returns the services to search, and says which guests are left out. */
  private async searchable(autopilot: Autopilot, names: readonly string[]): Promise<ServiceSettings[]> {
    const services =
      names.length === 0
        ? [...(await this.services([])), ...removedServices(autopilot)]
        : await this.restorableServices(names).catch((error: unknown) => this.explainArguments(error))
    const guests = services.filter((service) => !isSearchable(autopilot, service)).map(({name}) => name)
    if (names.length > 0 && guests.length > 0) {
      this.fail('usage', `the disks of guests are not searched: ${guests.join(', ')}`, {
        hint: prose`If you know the path of the file: ${homelab`autopilot restore ${guests[0]!} --path PATH --to DIR`}`,
      })
    }

    if (guests.length > 0) this.note(`The disks of ${counted(guests.length, 'guest')} are not searched.`)
    return services.filter((service) => isSearchable(autopilot, service))
  }

  /** Ends the command. An unknown service is often a pattern in the wrong place, or one that the shell has expanded. */
  private explainArguments(error: unknown): never {
    if (!(error instanceof CommandError) || error.failure.kind !== 'not-found') throw error

    const hint = sentences(
      error.failure.hint,
      'The pattern comes before the services, and needs quotes if it has * or ?',
    )
    return this.fail({...error.failure, hint})
  }

  /** Returns the command that restores a match without overwriting anything, and warns if its backup is doubtful. */
  private async nextStep(autopilot: Autopilot, service: ServiceSettings, match: Match): Promise<Prose> {
    const {backup, isDeleted, path} = match
    for (const doubt of backupWarnings(backup, autopilot.timing.now(), backup.place)) await this.warning(doubt)

    const isExternal = isExternalBackup(backup)
    if (!isDeleted && !isExternal) await warnAboutLosses({command: this, autopilot, service}, backup)

    const {cwd} = this.runtime
    const isPutBack = isDeleted && !isExternal && canPutBack(autopilot, service, match)
    const to = isPutBack ? undefined : unusedFolder(autopilot, service, cwd)
    const command = restoreLine(service.name, backup.id, {from: backup.place, path, to}, cwd)
    return prose`${isPutBack ? 'To put the first one back' : 'To restore the first one to a new folder'}: ${command}`
  }
}

function rowOf({backup, isDeleted, modifiedAt, path, sizeBytes, type}: Match) {
  const modified = modifiedAt === undefined ? undefined : new Date(modifiedAt * 1000).toJSON()
  return {
    service: backup.service,
    path,
    type,
    ...defined({sizeBytes, modifiedAt: modified ?? undefined}),
    isDeleted,
    backup: backup.id,
    backupCreatedAt: new Date(backup.time).toISOString(),
    ...defined({place: backup.place, from: backup.from, isExternal: isExternalBackup(backup) || undefined}),
  }
}
