import {Args} from '@oclif/core'
import {canAcknowledge, isOmission} from '../../autopilot/backup/catalog/findings.js'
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
import {showResults} from '../../cli/output/results.js'
import type {Question} from '../../cli/terminal/questions.js'
import {compact} from '../../domain/compact.js'
import {homelab, joinProse, prose, type Advice, type Prose} from '../../domain/text/advice.js'

const DEPLOY = homelab`autopilot deploy`
const DEPLOY_STEP = prose`To apply the change to the deployed autopilot: ${DEPLOY}`

/** The checked change for one argument. */
interface Ignoring {
  readonly result: {
    readonly id: string
    readonly file: string
    readonly setting: string
    readonly service?: string
    readonly entry?: string
    readonly covered?: readonly string[]
    readonly context?: string
    readonly entries?: readonly string[]
  }
  /** What a dry run adds to the result. The machine that deployed the autopilot builds the entry from it. */
  readonly proposal?: {
    readonly subject: string
    readonly code: StoredFinding['code']
    readonly vmid: number | undefined
    readonly notices: readonly string[]
  }
  readonly preview: string
  readonly added: string
  readonly mustAsk: boolean
  readonly save: () => Promise<{
    readonly fields: {readonly changed: boolean; readonly acknowledged?: boolean; readonly next?: Advice}
    readonly outcomes: readonly Prose[]
  }>
}

export default class AutopilotIgnore extends AutopilotCommand {
  static override summary = 'Stop reporting findings permanently, by adding exceptions to the config file.'
  static override description = [
    'Adds the folder of a finding to the `volatile` list of its service, or a missing disk or mount to `not_backed_up`. Comments in the config file are kept. All findings that the entry covers are listed. Notices are then acknowledged, which releases their held backups. A component that was never backed up is waived at once, and other problems end with the next backup. With several arguments, nothing is saved unless all of them can be ignored.',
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
    {
      description: 'Waive several components that need no backup',
      command: '<%= config.bin %> <%= command.id %> 3fa91c 8be204',
    },
    {description: 'Stop watching one container', command: '<%= config.bin %> <%= command.id %> shop/importer'},
  ]
  static override args = {
    id: Args.string({description: 'IDs of the findings, or SERVICE/CONTAINER.', ignoreStdin: true, required: true}),
  }
  static override strict = false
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

  protected override async questions({args, argv, flags}: Typed): Promise<readonly Question[]> {
    const isAnswered = flags['path'] !== undefined || flags['yes'] === true || argv.length > 1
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
    const {argv, flags} = await this.parse(AutopilotIgnore)
    const ids = [...new Set(argv as string[])]
    if (ids.length > 1 && flags.path !== undefined) {
      this.fail('usage', `--path takes the folder of one finding, but ${ids.length} were given`, {
        hint: 'Run the command once for each finding that needs --path',
      })
    }

    const plans = []
    for (const id of ids) plans.push(await this.plan(id, flags.path))

    const previews = plans.map(({preview}) => preview).join('\n')
    if (flags['dry-run']) {
      const results = plans.map(({proposal, result}) => ({...result, ...proposal, changed: false, dryRun: true}))
      return this.show(results, previews)
    }

    const wasShown = !flags.yes && plans.some(({mustAsk}) => mustAsk)
    const isOne = ids.length === 1 && plans[0]!.result.setting !== 'audit.ignore'
    if (wasShown) {
      // Even with --quiet, because the user must see what a container has proposed.
      this.runtime.stderr.write(`${previews}\n`)
      await confirm(this, isOne ? 'Save this entry?' : 'Save these entries?', {})
    }

    const results = []
    const lines: Prose[] = wasShown ? [isOne ? 'saved the entry' : 'saved the entries'] : []
    for (const {added, result, save} of plans) {
      const {fields, outcomes} = await save()
      results.push({...result, ...fields})
      lines.push(...compact([!wasShown && added]), ...outcomes)
    }

    return this.show(results, joinProse([...new Set(lines)], '\n'))
  }

  private show<T extends {readonly id: string}>(results: readonly T[], text: Prose) {
    if (results.length === 1) return this.present(results[0]!, {text, nameKey: 'id'})

    const done = results.map((value) => ({ok: true as const, target: value.id, value}))
    return showResults(this, done, done.length, {text, nameKey: 'id'})
  }

  private async plan(id: string, path: string | undefined): Promise<Ignoring> {
    if (id.includes('/')) return this.planContainer(id, path)

    const words = [id, '--dry-run', ...(path === undefined ? [] : [`--path=${path}`])]
    const proposal = await this.askDeployment(words, proposalSchema)
    if (proposal?.setting === 'audit.ignore') {
      return this.planAudited(id, path, this.unwrap(checkAuditProposal(proposal.entries)))
    }

    if (proposal !== undefined) return this.planProposed(id, path, proposal)

    const audited = auditFinding(await this.open(), id)
    return audited === undefined
      ? this.planFinding(id, path)
      : this.planAudited(id, path, this.unwrap(auditEntries(audited)), audited)
  }

  private async planFinding(id: string, path: string | undefined): Promise<Ignoring> {
    const autopilot = await this.open()
    const plan = this.unwrap(planIgnore(autopilot, id, path))
    const {covered, finding, isListed, service, subject} = plan
    const described = await this.describe(id, plan)
    const notices = covered.filter((other) => canAcknowledge(other)).map((notice) => notice.id)
    const next = homelab`autopilot backup run ${service.name}`
    const needsBackup = (closed: StoredFinding): boolean => !canAcknowledge(closed) && !isOmission(closed)
    const outcomeOf = (closed: StoredFinding): Prose =>
      needsBackup(closed)
        ? prose`The next backup closes ${closed.id}: ${next}`
        : `${canAcknowledge(closed) ? 'acknowledged' : 'closed'} ${closed.id}: ${closed.message}`
    return {
      ...described,
      result: {...described.result, covered: covered.map((other) => other.id)},
      proposal: {subject, code: finding.code, vmid: service.vmid, notices},
      preview: [described.preview, ...previewClosing(plan)].join('\n'),
      mustAsk: this.prompt.possible,
      save: async () => {
        await this.unwrap(applyIgnore(autopilot, plan, this.environment))
        return {
          fields: {changed: !isListed, acknowledged: canAcknowledge(finding), ...(covered.some(needsBackup) && {next})},
          outcomes: covered.map(outcomeOf),
        }
      },
    }
  }

  private async planContainer(id: string, path: string | undefined): Promise<Ignoring> {
    if (path !== undefined) this.fail('usage', `--path: ${id} is a container, not a folder`)

    const autopilot = await this.open()
    this.unwrap(await checkNotDeployed(autopilot, {id}))
    const planned = this.unwrap(await containerEntry(autopilot, id))
    const isDeployed = this.deploymentRecord() !== undefined
    return {
      ...(await this.describe(id, planned)),
      mustAsk: false,
      save: async () => {
        await this.unwrap(saveEntry(autopilot, planned, this.environment))
        return {
          fields: {changed: !planned.isListed, ...(isDeployed && {next: DEPLOY})},
          outcomes: isDeployed ? [DEPLOY_STEP] : [],
        }
      },
    }
  }

  /** Plans the entry that the container of a deployed autopilot has proposed for a service. */
  private async planProposed(id: string, path: string | undefined, proposal: ServiceProposal): Promise<Ignoring> {
    // The guest list that is stored on this machine is not kept up to date.
    this.needsGuests = true
    const autopilot = await this.open()
    const checked = this.unwrap(checkServiceProposal(autopilot.settings, proposal, path))
    const {notices} = proposal
    const release = prose`To close its notices and release their held backups: ${homelab`autopilot ack ${notices}`}`
    return {
      ...(await this.describe(id, checked)),
      mustAsk: !checked.isListed,
      save: async () => {
        await this.unwrap(saveEntry(autopilot, checked, this.environment))
        return {
          fields: {changed: !checked.isListed, next: DEPLOY},
          outcomes: compact([DEPLOY_STEP, notices.length > 0 && release]),
        }
      },
    }
  }

  /** @param finding undefined if the entries come from the container of a deployed autopilot */
  private async planAudited(
    id: string,
    path: string | undefined,
    entries: readonly string[],
    finding?: StoredFinding,
  ): Promise<Ignoring> {
    if (path !== undefined) this.fail('usage', `--path: finding ${id} is not about a folder`)

    const context = this.unwrap(editableContext(this.unwrap(await this.clusterContext()), entries))
    return {
      result: {id, context: context.name, file: context.file, setting: 'audit.ignore', entries},
      preview: describeAuditEntries('would add', context, entries),
      added: describeAuditEntries('added', context, entries),
      mustAsk: this.prompt.possible || finding === undefined,
      save: async () => {
        if (finding !== undefined) this.unwrap(await checkNotDeployed(await this.open(), finding))

        await this.unwrap(saveAuditEntries(this.environment, context, entries))
        if (finding === undefined) return {fields: {changed: true, next: DEPLOY}, outcomes: [DEPLOY_STEP]}

        closeIgnored(await this.open(), finding)
        return {fields: {changed: true}, outcomes: [`closed ${finding.id}`]}
      },
    }
  }

  /** Checks that an entry for a service can be saved, and describes it. */
  private async describe(id: string, planned: ServiceEntry): Promise<Pick<Ignoring, 'added' | 'preview' | 'result'>> {
    const {entry, service, setting} = planned
    const {file} = await this.unwrap(previewEntry(await this.open(), planned, this.environment))
    return {
      result: {id, service: service.name, file, setting, entry},
      preview: describeEntry('would add', planned, file),
      added: describeEntry('added', planned, file),
    }
  }
}

function describeEntry(verb: string, {effect, isListed, line, service}: ServiceEntry, file: string): string {
  const title = isListed
    ? `${service.name} already has this entry:`
    : `${verb} to the service ${service.name} in ${file}:`
  return [title, `  ${line}`, effect].join('\n')
}

function auditFinding({catalog}: Autopilot, id: string): StoredFinding | undefined {
  return catalog.findings().find((finding) => finding.id === id && (finding.audit ?? finding.guestDisk) !== undefined)
}
