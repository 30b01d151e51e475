import {Flags} from '@oclif/core'
import * as z from 'zod/mini'
import {shortBackupId} from '../../autopilot/backup/catalog/selection.js'
import {chooseBackup} from '../../autopilot/backup/lookup.js'
import {backupFlags, withCopies} from '../../autopilot/cli/chosen-backup.js'
import {AutopilotCommand} from '../../autopilot/cli/command.js'
import {settingLines} from '../../autopilot/cli/output/missing-settings.js'
import {noteSections} from '../../autopilot/cli/output/recovery.js'
import {readTexts} from '../../autopilot/restore/browse/exports.js'
import {BUNDLE_FOLDER} from '../../autopilot/restore/bundle/bundle-index.js'
import {applyLeniently} from '../../autopilot/restore/recover/cluster/apply.js'
import {planMissingSettings} from '../../autopilot/restore/recover/cluster/missing-settings.js'
import {sortNotes} from '../../autopilot/restore/recover/report.js'
import {applyOptions, confirm} from '../../cli/change.js'
import {confirmFlags, dryRunFlag, backupMomentFlag} from '../../cli/flags.js'
import {saveSecret} from '../../cli/resource/secrets.js'
import {stagedRecords} from '../../cli/resource/staged-records.js'
import {defined} from '../../domain/defined.js'
import {EXIT_CODES} from '../../domain/failure.js'
import {homelab, joinProse, prose} from '../../domain/text/advice.js'
import {counted} from '../../domain/text/lines.js'
import {formatTime} from '../../domain/time/format.js'
import {momentAt} from '../../domain/time/moment.js'

const exportSchema = z.object({
  id: z.string().check(z.regex(/^[\w.:/-]+$/)),
  createdAt: z.iso.datetime(),
  files: z.record(z.string(), z.string()),
})
type FetchedExport = z.infer<typeof exportSchema>

interface ExportChoice {
  readonly id?: string
  /** In ms since 1970. */
  readonly before?: number
}

export default class AutopilotRecoverSettings extends AutopilotCommand {
  static override summary = 'Bring back the users, permissions, pools and backup jobs that a reinstalled cluster lacks.'
  static override description = [
    "Fetches an export of the cluster's configuration from the autopilot, and creates what is missing, with your login. After `deploy --adopt`, the default is the newest export from before the adoption. Otherwise it is the newest one.",
    "Read the plan, because an intruder in the autopilot's container could have written the export. Nothing that exists is changed, and the autopilot gets no permissions. Realms, storages and options that need root@pam are only listed. Backup jobs come back with pruning off. The exit code is 9 if something could not be created.",
  ].join('\n\n')
  static override examples = [
    '<%= config.bin %> <%= command.id %> --dry-run',
    '<%= config.bin %> <%= command.id %>',
    {description: 'Use an older export', command: '<%= config.bin %> <%= command.id %> --before 2026-01-31'},
  ]
  static override flags = {
    before: backupMomentFlag({
      description: 'Use the newest export from before this time, e.g. 2d (two days ago) or 2026-01-31.',
    }),
    backup: {
      ...backupFlags.backup,
      description: 'ID of the export to use, as shown by `homelab autopilot backup list _cluster`.',
    },
    // The command calls itself with this flag in the container of a deployed autopilot.
    'print-export': Flags.boolean({hidden: true}),
    ...dryRunFlag,
    ...confirmFlags,
  }

  protected override readonly needsGuests = false
  protected override readonly memoryFallbackNote = 'this command continues, but is not recorded'

  /** Connects to the cluster in the config file instead of the current context. */
  override async settings(): ReturnType<AutopilotCommand['settings']> {
    return this.unwrap(await this.clusterContext())
  }

  async run() {
    const {flags} = await this.parse(AutopilotRecoverSettings)
    const before = flags.before
      ? momentAt(flags.before, this.runtime.now()).getTime()
      : this.deploymentRecord()?.adoptedAt
    const choice = flags.backup === undefined ? defined({before}) : {id: flags.backup}
    const {files, ...source} = await this.#fetch(choice)
    if (flags['print-export']) return this.present({...source, files}, {text: source.id})

    const pve = await this.pve()
    const {notes, resources} = await this.unwrap(planMissingSettings(pve, new Map(Object.entries(files))))
    const steps = resources.flatMap((resource) => settingLines(resource))
    const title = `Cluster export of ${formatTime(Date.parse(source.createdAt))} (${shortBackupId(source.id)})`
    const changes =
      steps.length === 0
        ? [`${title}: nothing to create. To use an older export, add --before TIME`]
        : [
            `${title}. ${counted(steps.length, 'missing setting')} will be created:`,
            ...steps.map((step) => `  - ${step}`),
          ]
    // The changes come last, so that no text from the export can push them off the screen or imitate them.
    const remarks = notes.length === 0 ? [] : [...noteSections(notes).slice(1), '']
    const plan = joinProse([...remarks, ...changes], '\n')
    if (sortNotes(notes).failures.length > 0) this.endWith(EXIT_CODES.partial)
    if (flags['dry-run']) return this.present({dryRun: true, export: source, steps, ...sortNotes(notes)}, {text: plan})
    if (steps.length === 0) return this.present({export: source, created: [], ...sortNotes(notes)}, {text: plan})

    this.note(plan)
    await confirm(this, `Are all ${steps.length} of these yours?`, flags)
    const {environment} = this
    const applied = applyLeniently(
      pve,
      resources,
      {
        staged: stagedRecords(environment, (await this.settings()).endpoints),
        keepSecret: (name, secret) =>
          saveSecret(name, secret, environment).map((file) => this.note(`the secret of ${name} is saved in ${file}`)),
      },
      applyOptions(this, flags),
    )
    const {back: created, manual} = await this.unwrap(applied)

    const remaining = sortNotes([...notes, ...manual])
    if (remaining.failures.length > 0) this.endWith(EXIT_CODES.partial)

    const others = prose`Other settings, such as the firewall, are not restored. To see what differs: ${homelab`autopilot diff --since ${source.createdAt}`}`
    const lines = [
      `${counted(created.length, 'resource')} restored`,
      ...noteSections([...notes, ...manual]),
      '',
      others,
    ]
    return this.present({export: source, created, ...remaining}, {text: joinProse(lines, '\n')})
  }

  #fetch(choice: ExportChoice): Promise<FetchedExport> {
    const {before, id} = choice
    const words = ['--print-export']
    if (id !== undefined) words.push(`--backup=${id}`)
    if (before !== undefined) words.push(`--before=${new Date(before).toISOString()}`)
    return this.askDeployment(words, exportSchema).then((fetched) => fetched ?? this.#read(choice))
  }

  async #read(choice: ExportChoice): Promise<FetchedExport> {
    const service = await this.clusterExport()
    const autopilot = await this.open()
    const backup = await this.unwrap(chooseBackup(autopilot, service, choice))
    const reading = {autopilot, command: this, service, flags: {}}
    const texts = await this.unwrap(withCopies(reading, backup, (from) => readTexts(autopilot, service, from)))
    // The rest of the recovery bundle has secrets.
    const files = [...texts].filter(([name]) => !name.startsWith(`${BUNDLE_FOLDER}/`))
    return {id: backup.id, createdAt: new Date(backup.time).toISOString(), files: Object.fromEntries(files)}
  }
}
