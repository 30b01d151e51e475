import {Args} from '@oclif/core'
import {canAcknowledge} from '../../autopilot/backup/catalog/findings.js'
import {AutopilotCommand} from '../../autopilot/cli/command.js'
import {
  auditEntries,
  closeIgnored,
  describeAuditEntries,
  editableContext,
  saveAuditEntries,
} from '../../autopilot/config/ignore-audit.js'
import {containerEntry} from '../../autopilot/config/ignore-container.js'
import {
  checkAuditProposal,
  checkServiceProposal,
  proposalSchema,
  type ServiceProposal,
} from '../../autopilot/config/ignore-deployed.js'
import {
  applyIgnore,
  checkNotDeployed,
  planIgnore,
  previewClosing,
  previewEntry,
  saveEntry,
  type ServiceEntry,
} from '../../autopilot/config/ignore.js'
import type {Autopilot} from '../../autopilot/core/autopilot.js'
import type {StoredFinding} from '../../autopilot/core/state/catalog-records.js'
import type {Typed} from '../../cli/ask-missing.js'
import {confirm} from '../../cli/change.js'
import {confirmFlags, dryRunFlag, textFlag} from '../../cli/flags.js'
import type {Question} from '../../cli/terminal/questions.js'
import {compact} from '../../domain/compact.js'
import {fail} from '../../domain/failure.js'
import {homelab, joinProse, prose} from '../../domain/text/advice.js'

const DEPLOY = homelab`autopilot deploy`
const DEPLOY_STEP = prose`To apply the change to the deployed autopilot: ${DEPLOY}`

export default class AutopilotIgnore extends AutopilotCommand {
  static override summary = 'Stop reporting a finding permanently, by adding an exception to the config file.'
  static override description = [
    'Adds the folder of a finding to the `volatile` list of its service, or a missing disk or mount to `not_backed_up`. Comments in the config file are kept. All findings that the entry covers are listed. Notices are then acknowledged, which releases their held backups, and problems end with the next backup.',
    'A finding of the backup audit, or about a full disk in a guest, goes to `audit.ignore` of the context, with its guests and its reason. Another guest or another reason is still reported.',
    'With `SERVICE/CONTAINER`, the container goes to the `ignore` list of its Docker service. The built-in health check then leaves it out.',
    'In a terminal, the command lets you choose the folder and asks for confirmation. To undo it, remove the entry with `homelab autopilot edit`.',
    'If the autopilot is deployed, its container proposes the entry, and the config file on this machine is edited. You must confirm the entry, or pass `--yes`. Choose another folder with `--path`. Then run `homelab autopilot deploy`.',
  ].join('\n\n')
  static override examples = [
    '<%= config.bin %> <%= command.id %> 3fa91c',
    {
      description: 'Ignore a parent folder',
      command: '<%= config.bin %> <%= command.id %> 3fa91c --path /srv/downloads',
    },
    {description: 'Stop watching one container', command: '<%= config.bin %> <%= command.id %> shop/importer'},
  ]
  static override args = {
    id: Args.string({description: 'ID of the finding, or SERVICE/CONTAINER.', ignoreStdin: true, required: true}),
  }
  static override flags = {
    path: textFlag(
      'Folder to ignore: that of the finding, or one of its parents. Default: the nearest that still exists.',
      'FOLDER',
    ),
    ...dryRunFlag,
    ...confirmFlags,
  }

  protected override readonly needsCurrentFile = true
  protected override needsGuests = false

  protected override async questions({args, flags}: Typed): Promise<readonly Question[]> {
    const isAnswered = flags['path'] !== undefined || flags['yes'] === true
    if (isAnswered || typeof args['id'] !== 'string' || this.deploymentRecord() !== undefined) return []
    if (args['id'].includes('/')) return []

    const autopilot = await this.open()
    if (auditFinding(autopilot, args['id']) !== undefined) return []

    const {choices, subject} = this.unwrap(planIgnore(autopilot, args['id']))
    if (choices.length === 1) return []

    const folders = choices.map((folder) => ({value: folder, text: folder}))
    return [{key: '--path', ask: 'Folder to ignore:', choices: () => folders, usual: () => subject}]
  }

  async run() {
    const {args, flags} = await this.parse(AutopilotIgnore)
    if (args.id.includes('/')) return this.ignoreContainer()

    const words = [args.id, '--dry-run', ...(flags.path === undefined ? [] : [`--path=${flags.path}`])]
    const proposal = await this.askDeployment(words, proposalSchema)
    if (proposal?.setting === 'audit.ignore') {
      return this.ignoreAudited(this.unwrap(checkAuditProposal(proposal.entries)))
    }

    if (proposal !== undefined) return this.ignoreProposed(proposal)

    const autopilot = await this.open()
    const audited = auditFinding(autopilot, args.id)
    if (audited !== undefined) return this.ignoreAudited(this.unwrap(auditEntries(audited)), audited)

    const plan = this.unwrap(planIgnore(autopilot, args.id, flags.path))
    const {covered, entry, finding, isListed, service, setting, subject} = plan
    const {file} = await this.unwrap(previewEntry(autopilot, plan, this.environment))
    const preview = [...describeEntry('would add', plan, file), ...previewClosing(plan)]
    const result = {id: finding.id, service: service.name, file, setting, entry, covered: covered.map(({id}) => id)}
    if (flags['dry-run']) {
      const notices = covered.filter((other) => canAcknowledge(other)).map(({id}) => id)
      const proposed = {subject, code: finding.code, vmid: service.vmid, notices}
      const text = preview.join('\n')
      return this.present({...result, ...proposed, changed: false, dryRun: true}, {text, nameKey: 'id'})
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
      {
        text: joinProse([...(wasShown ? ['saved the entry'] : describeEntry('added', plan, file)), ...outcomes], '\n'),
        nameKey: 'id',
      },
    )
  }

  private async ignoreContainer() {
    const {args, flags} = await this.parse(AutopilotIgnore)
    if (flags.path !== undefined) this.fail('usage', `--path: ${args.id} is a container, not a folder`)

    const autopilot = await this.open()
    this.unwrap(await checkNotDeployed(autopilot, args))
    const planned = this.unwrap(await containerEntry(autopilot, args.id))
    const {entry, isListed, service, setting} = planned
    const {file} = await this.unwrap(previewEntry(autopilot, planned, this.environment))
    const describe = (verb: string): string => describeEntry(verb, planned, file).join('\n')
    const result = {id: args.id, service: service.name, file, setting, entry}
    if (flags['dry-run']) {
      return this.present({...result, changed: false, dryRun: true}, {text: describe('would add'), nameKey: 'id'})
    }

    await this.unwrap(saveEntry(autopilot, planned, this.environment))
    const isDeployed = this.deploymentRecord() !== undefined
    const text = joinProse(compact([describe('added'), isDeployed && DEPLOY_STEP]), '\n')
    return this.present({...result, changed: !isListed, ...(isDeployed && {next: DEPLOY})}, {text, nameKey: 'id'})
  }

  /** Saves the entry that the container of a deployed autopilot has proposed for a service. */
  private async ignoreProposed(proposal: ServiceProposal) {
    const {args, flags} = await this.parse(AutopilotIgnore)
    // The guest list that is stored on this machine is not kept up to date.
    this.needsGuests = true
    const autopilot = await this.open()
    const checked = this.unwrap(checkServiceProposal(autopilot.settings, proposal, flags.path))
    const {entry, isListed, service, setting} = checked
    const {file} = await this.unwrap(previewEntry(autopilot, checked, this.environment))
    const describe = (verb: string): string => describeEntry(verb, checked, file).join('\n')
    const result = {id: args.id, service: service.name, file, setting, entry}
    if (flags['dry-run']) {
      return this.present({...result, changed: false, dryRun: true}, {text: describe('would add'), nameKey: 'id'})
    }

    const mustAsk = !isListed && !flags.yes
    if (mustAsk) await this.confirmEntries(describe('would add'), 'Save this entry?')

    await this.unwrap(saveEntry(autopilot, checked, this.environment))
    const {notices} = proposal
    const lines = compact([
      mustAsk ? 'saved the entry' : describe('added'),
      DEPLOY_STEP,
      notices.length > 0 &&
        prose`To close its notices and release their held backups: ${homelab`autopilot ack ${notices}`}`,
    ])
    return this.present({...result, changed: !isListed, next: DEPLOY}, {text: joinProse(lines, '\n'), nameKey: 'id'})
  }

  /** @param finding undefined if the entries come from the container of a deployed autopilot */
  private async ignoreAudited(entries: readonly string[], finding?: StoredFinding) {
    const {args, flags} = await this.parse(AutopilotIgnore)
    if (flags.path !== undefined) this.unwrap(fail('usage', `--path: finding ${args.id} is not about a folder`))

    const context = this.unwrap(editableContext(this.unwrap(await this.clusterContext()), entries))
    const {file, name} = context
    const describe = (verb: string): string => describeAuditEntries(verb, context, entries)
    const result = {id: args.id, context: name, file, setting: 'audit.ignore', entries}
    if (flags['dry-run']) {
      return this.present({...result, changed: false, dryRun: true}, {text: describe('would add'), nameKey: 'id'})
    }

    if (finding !== undefined) this.unwrap(await checkNotDeployed(await this.open(), finding))

    const mustAsk = (this.prompt.possible || finding === undefined) && !flags.yes
    if (mustAsk) await this.confirmEntries(describe('would add'), 'Save these entries?')

    await this.unwrap(saveAuditEntries(this.environment, context, entries))
    const saved = mustAsk ? 'saved the entries' : describe('added')
    if (finding === undefined) {
      return this.present(
        {...result, changed: true, next: DEPLOY},
        {text: prose`${saved}\n${DEPLOY_STEP}`, nameKey: 'id'},
      )
    }

    closeIgnored(await this.open(), finding)
    return this.present({...result, changed: true}, {text: `${saved}\nclosed ${finding.id}`, nameKey: 'id'})
  }

  /** Shows the entries even with `--quiet`, because the user must see what a container has proposed. */
  private async confirmEntries(preview: string, question: string): Promise<void> {
    this.runtime.stderr.write(`${preview}\n`)
    await confirm(this, question, {})
  }
}

function describeEntry(verb: string, {effect, isListed, line, service}: ServiceEntry, file: string): string[] {
  const title = isListed
    ? `${service.name} already has this entry:`
    : `${verb} to the service ${service.name} in ${file}:`
  return [title, `  ${line}`, effect]
}

function auditFinding({catalog}: Autopilot, id: string): StoredFinding | undefined {
  return catalog.findings().find((finding) => finding.id === id && (finding.audit ?? finding.guestDisk) !== undefined)
}
