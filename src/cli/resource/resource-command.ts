import {Result, ResultAsync} from 'neverthrow'
import {clusterKeyOf} from '../../config/resolve-context.js'
import {readStateFiles, jsonStateFile, stateKey} from '../../config/state/state-file.js'
import {compact} from '../../domain/compact.js'
import {defined} from '../../domain/defined.js'
import {EXIT_CODES, failure, type Failure} from '../../domain/failure.js'
import {replacementRecord, requireDescribed} from '../../domain/resource/guest/replacement.js'
import {resourceTitle, type Change, type Desired} from '../../domain/resource/resource.js'
import {homelab, prose, sentences} from '../../domain/text/advice.js'
import type {Plan} from '../../services/operation/plan.js'
import type {Applied, Diff} from '../../services/resource/apply.js'
import type {ApplySettings, ReplacementRecords} from '../../services/resource/kind.js'
import {runChange, type ChangeFlags} from '../change.js'
import {UndoableCommand} from '../entry/undoable-command.js'
import {defaultSetName, loadResources} from './files.js'
import type {PlanFlags} from './flags.js'
import {guestLog} from './guest-log.js'
import {appliedText, planText, planView} from './plan-text.js'
import {readSecret, saveSecret} from './secrets.js'
import {stagedRecords} from './staged-records.js'
import {templateBuilder} from './templates.js'

/** Base of the commands that compare or change resources. */
export abstract class ResourceCommand extends UndoableCommand {
  static override baseFlags = UndoableCommand.baseFlags

  /** True after `--yes`, which also switches off confirm-or-revert. */
  private isAgreed = false

  /** Reads and validates the files, before any request is sent. */
  protected async load(
    paths: readonly string[],
    flags: ChangeFlags & PlanFlags,
  ): Promise<{desired: Desired[]; settings: ApplySettings}> {
    const desired = await this.unwrap(loadResources(paths, this.runtime))
    const deleting = flags.prune ? '--prune' : flags.replace && '--replace'
    const set = deleting
      ? this.requireSet(paths, flags.set, deleting)
      : (flags.set ?? defaultSetName(paths, this.runtime.cwd))
    this.unwrap(requireDescribed(flags.replace ?? [], desired))

    const choices: ApplySettings = {
      isSetDerived: flags.set === undefined,
      prune: flags.prune,
      replace: flags.replace,
      force: flags.force,
      replacements: await this.replacements(set),
      allowNoBackup: flags['allow-no-backup'],
      refuseRootOptions: !flags['allow-root-options'],
      emptyDisks: flags['empty-disks'],
      sendSecrets: flags.secrets,
      templates: templateBuilder(this, flags),
      guestRequest: (guest, password) =>
        ResultAsync.fromSafePromise(import('./create-guest.js')).andThen(({guestRequestOf}) =>
          guestRequestOf(this, guest, password, flags.timeout),
        ),
    }
    return {
      desired,
      settings: {...(await this.applySettings()), ...choices, ...defined({set, parallel: flags.parallel})},
    }
  }

  /** The name of the set whose guests are to be deleted. */
  protected requireSet(paths: readonly string[], named: string | undefined, what: string): string {
    return (
      named ??
      defaultSetName(paths, this.runtime.cwd) ??
      this.fail('usage', `${what} needs the name of the set when the files come from standard input`, {
        hint: 'Add --set NAME',
      })
    )
  }

  /** The records are on this machine, because the cluster has no place for them while neither guest exists. */
  protected async replacements(set = ''): Promise<ReplacementRecords> {
    const {environment} = this
    const folder = `replacements/${stateKey([clusterKeyOf(await this.settings()), set])}`
    return {
      list: () => Result.combine(readStateFiles(environment, folder, replacementRecord)).map(compact),
      of: (vmid) => jsonStateFile(environment, `${folder}/${vmid}`, replacementRecord),
    }
  }

  /** The access to files and programs that every plan can use. */
  protected async applySettings(): Promise<ApplySettings> {
    const {environment, signal} = this
    return {
      staged: stagedRecords(environment, (await this.settings()).endpoints),
      guard: (changes, run) => (this.isAgreed ? run() : new ResultAsync(this.guard(changes, run))),
      watch: guestLog(this.progress),
      readSecret: (reference, desired) => readSecret(reference, desired, environment, signal),
      keepSecret: (name, secret) =>
        saveSecret(name, secret, environment).map((file) =>
          this.progress.note(`the secret of ${name} is saved in ${file}`),
        ),
    }
  }

  /** Runs changes that can block access to the nodes, and reverts them unless the user confirms them afterwards. */
  private async guard(
    changes: readonly Change[],
    run: () => ResultAsync<void, Failure>,
  ): Promise<Result<void, Failure>> {
    if (changes.some(({action, present}) => action === 'finish' || (present?.pending?.length ?? 0) > 0)) {
      this.progress.note('these network changes cannot be undone automatically, because some were staged earlier')
      return run()
    }

    const title = changes.map((change) => `${change.action} ${resourceTitle(change.present ?? change)}`).join(', ')
    const targets = changes.map(({action, id, keys, kind}) => ({kind, id, ...(action === 'update' && {keys})}))
    const result = await this.keepOrUndoStep({title, targets, isAtomic: false}, run)
    if (result.isOk()) this.progress.start('apply the changes')
    return result
  }

  /** Shows a plan, asks, and applies it. The exit code is 9 if the cluster still differs afterwards. */
  protected async applyPlan<Done extends Applied>(
    plan: Plan<Diff, Done>,
    flags: ChangeFlags & {readonly restart?: boolean},
    verb: string,
  ) {
    this.isAgreed = flags.yes === true
    const text = planText(plan.preview.resources, flags.restart)
    if (flags['dry-run'] === true) {
      for (const warning of plan.warnings) await this.warning(warning)
      if (plan.preview.resources.some(({action}) => action === 'unknown')) this.endWith(EXIT_CODES.partial)
      return this.present({dryRun: true, ...plan.preview}, planView(text, plan.preview.resources))
    }

    const isIrreversible = plan.preview.resources.some(({irreversible = []}) => irreversible.length > 0)
    // Print the plan even without a prompt, so that a pipeline's log shows what was changed.
    const isBrief = this.progress.isLog && !this.globals.verbose
    if (plan.changes ? flags.yes === true : isIrreversible) {
      this.note(planText(plan.preview.resources, flags.restart, isBrief))
    }

    const deletesOnly = plan.preview.resources.every(({action}) => ['delete', 'none', 'replace'].includes(action))
    const canRevert = !(deletesOnly && isIrreversible)
    const explained: typeof plan = {
      ...plan,
      apply: (options) => plan.apply(options).mapErr((cause) => withProgress(cause, canRevert)),
    }
    const applied = (await runChange(this, explained, flags, {
      planned: () => text,
      question: `${verb} these changes?${plan.destructive ? ' They delete data.' : ''}`,
      progress: 'apply the changes',
      done: appliedText,
    })) as Done
    const summary = appliedText(applied)
    if (!applied.ok) {
      this.endWith(EXIT_CODES.partial)
      this.repeatOnStderr([failure('partial', `some differences remain\n${String(this.hints.adapt(summary))}`)])
    }

    return this.present(applied, planView(summary, applied.applied))
  }
}

/** Adds the number of completed changes to a failure. */
function withProgress(cause: Failure, canRevert: boolean): Failure {
  const {applied = [], planned} = cause.details ?? {}
  const progress = `${applied.length} of ${planned} changes are complete. To continue, run the command again`
  const revert = canRevert && prose`To revert them, see: ${homelab`proxmox history`}`
  return {...cause, hint: sentences(cause.hint, progress, revert)}
}
