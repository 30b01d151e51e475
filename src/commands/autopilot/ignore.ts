import {Args} from '@oclif/core'
import {canAcknowledge} from '../../autopilot/backup/catalog/findings.js'
import {AutopilotCommand} from '../../autopilot/cli/command.js'
import {inline} from '../../autopilot/config/draft.js'
import {applyAuditIgnore, planAuditIgnore} from '../../autopilot/config/ignore-audit.js'
import {applyIgnore, planIgnore, previewClosing, previewIgnore} from '../../autopilot/config/ignore.js'
import type {Autopilot} from '../../autopilot/core/autopilot.js'
import type {StoredFinding} from '../../autopilot/core/state/catalog-records.js'
import type {Typed} from '../../cli/ask-missing.js'
import {confirm} from '../../cli/change.js'
import {confirmFlags, dryRunFlag, textFlag} from '../../cli/flags.js'
import type {Question} from '../../cli/terminal/questions.js'
import {fail} from '../../domain/failure.js'
import {homelab, joinProse, prose} from '../../domain/text/advice.js'

export default class AutopilotIgnore extends AutopilotCommand {
  static override summary = 'Stop reporting a finding permanently, by adding an exception to the config file.'
  static override description = [
    'Adds the folder of a finding to the `volatile` list of its service, or a missing disk or mount to `not_backed_up`. Comments in the config file are kept. All findings that the entry covers are listed. Notices are then acknowledged, which releases their held backups, and problems end with the next backup.',
    'A finding of the backup audit, or about a full disk in a guest, goes to `audit.ignore` of the context, with its guests and its reason. Another guest or another reason is still reported.',
    'In a terminal, the command lets you choose the folder and asks for confirmation. To undo it, remove the entry with `homelab autopilot edit`. A deployed autopilot only prints the entry for you to add.',
  ].join('\n\n')
  static override examples = [
    '<%= config.bin %> <%= command.id %> 3fa91c',
    {
      description: 'Ignore a parent folder',
      command: '<%= config.bin %> <%= command.id %> 3fa91c --path /srv/downloads',
    },
  ]
  static override args = {id: Args.string({description: 'ID of the finding.', ignoreStdin: true, required: true})}
  static override flags = {
    path: textFlag(
      'Folder to ignore: that of the finding, or one of its parents. Default: the nearest that still exists.',
      'FOLDER',
    ),
    ...dryRunFlag,
    ...confirmFlags,
  }

  protected override readonly needsCurrentFile = true
  protected override readonly needsGuests = false

  protected override async questions({args, flags}: Typed): Promise<readonly Question[]> {
    const isAnswered = flags['path'] !== undefined || flags['yes'] === true
    if (isAnswered || typeof args['id'] !== 'string' || this.deploymentRecord() !== undefined) return []

    const autopilot = await this.open()
    if (auditFinding(autopilot, args['id']) !== undefined) return []

    const {choices, subject} = this.unwrap(planIgnore(autopilot, args['id']))
    if (choices.length === 1) return []

    const folders = choices.map((folder) => ({value: folder, text: folder}))
    return [{key: '--path', ask: 'Folder to ignore:', choices: () => folders, usual: () => subject}]
  }

  async run(): Promise<object> {
    const {args, flags} = await this.parse(AutopilotIgnore)
    const autopilot = await this.open()
    const audited = auditFinding(autopilot, args.id)
    if (audited !== undefined) return this.ignoreAudited(autopilot, audited)

    const plan = this.unwrap(planIgnore(autopilot, args.id, flags.path))
    const {covered, effect, entry, finding, isListed, line, service, setting} = plan
    const {file} = await this.unwrap(previewIgnore(autopilot, plan, this.environment))
    const describe = (verb: string): string[] => [
      isListed ? `${service.name} already has this entry:` : `${verb} to the service ${service.name} in ${file}:`,
      `  ${line}`,
      effect,
    ]
    const preview = [...describe('would add'), ...previewClosing(plan)]
    const result = {id: finding.id, service: service.name, file, setting, entry, covered: covered.map(({id}) => id)}
    if (flags['dry-run']) {
      const text = preview.join('\n')
      return this.present({...result, changed: false, dryRun: true}, {text, nameKey: 'id'})
    }

    const wasShown = this.prompt.possible && !flags.yes
    if (wasShown) {
      for (const text of preview) this.note(text)

      await confirm(this, 'Save this entry?', flags)
    }

    await this.unwrap(applyIgnore(autopilot, plan, this.environment))
    const next = homelab`autopilot backup run ${service.name}`
    const outcomes = covered.map((closed) =>
      canAcknowledge(closed)
        ? `acknowledged ${closed.id}: ${closed.message}`
        : prose`The next backup closes ${closed.id}: ${next}`,
    )
    const needsBackup = !covered.every((closed) => canAcknowledge(closed))
    return this.present(
      {...result, changed: !isListed, acknowledged: canAcknowledge(finding), ...(needsBackup && {next})},
      {text: joinProse([...(wasShown ? ['saved the entry'] : describe('added')), ...outcomes], '\n'), nameKey: 'id'},
    )
  }

  private async ignoreAudited(autopilot: Autopilot, finding: StoredFinding): Promise<object> {
    const {flags} = await this.parse(AutopilotIgnore)
    if (flags.path !== undefined) this.unwrap(fail('usage', `--path: finding ${finding.id} is not about a folder`))

    const context = this.unwrap(await this.clusterContext(autopilot.settings))
    const plan = this.unwrap(await planAuditIgnore(autopilot, finding, context))
    const {file, name} = plan.context
    const describe = (verb: string): string =>
      [
        `${verb} to audit.ignore of the context ${name} in ${file}:`,
        ...plan.entries.map((entry) => `  ${inline(entry)}`),
        'Another guest or another reason will still be reported.',
      ].join('\n')
    const result = {id: finding.id, context: name, file, setting: 'audit.ignore', entries: plan.entries}
    if (flags['dry-run']) {
      return this.present({...result, changed: false, dryRun: true}, {text: describe('would add'), nameKey: 'id'})
    }

    const wasShown = this.prompt.possible && !flags.yes
    if (wasShown) {
      this.note(describe('would add'))
      await confirm(this, 'Save these entries?', flags)
    }

    await this.unwrap(applyAuditIgnore(autopilot, plan, this.environment))
    const text = `${wasShown ? 'saved the entries' : describe('added')}\nclosed ${finding.id}`
    return this.present({...result, changed: true}, {text, nameKey: 'id'})
  }
}

function auditFinding({catalog}: Autopilot, id: string): StoredFinding | undefined {
  return catalog.findings().find((finding) => finding.id === id && (finding.audit ?? finding.guestDisk) !== undefined)
}
