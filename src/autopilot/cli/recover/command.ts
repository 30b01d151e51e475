import {saveSecret} from '../../../cli/resource/secrets.js'
import {stagedRecords} from '../../../cli/resource/staged-records.js'
import {EXIT_CODES} from '../../../domain/failure.js'
import type {Autopilot} from '../../autopilot.js'
import {rememberRecoveryFile} from '../../file/load.js'
import {recordedPlan, resultOf} from '../../recover/records.js'
import {recoveryReport} from '../../recover/report.js'
import {RecoveryRuns, type RecoveryOptions} from '../../recover/runs.js'
import {STEPS, type RecoveryPlan} from '../../recover/types.js'
import {AutopilotCommand} from '../command.js'
import {installAutopilot, startCommand} from './finish.js'
import type {OpenedRecovery} from './open.js'
import type {RecoveryHost} from './read-bundle.js'
import {isComplete, planDocument, planText, reportText} from './text.js'

/** Base class for the commands that plan or run a recovery. */
export abstract class RecoveryCommand extends AutopilotCommand {
  protected recoveryHost(): RecoveryHost {
    const trust = (question: string): Promise<boolean> => this.unwrap(this.prompt.confirm(question, '--kit', false))
    return {
      environment: this.environment,
      signal: this.signal,
      file: this.file,
      context: this.globals.context,
      open: (settings) => this.openWith(settings, 'read'),
      trust: this.prompt.possible ? trust : undefined,
    }
  }

  /** Prints a recovery plan. The exit code is 10 if the plan would not restore everything. */
  protected showPlan(plan: RecoveryPlan): object {
    if (!isComplete(plan)) this.endWith(EXIT_CODES['check-failed'])
    return this.present(planDocument(plan), {text: planText(plan)})
  }

  /** Runs the remaining steps of a recorded recovery, and prints its report. */
  protected carryOut(autopilot: Autopilot, opened: OpenedRecovery, run: string): Promise<object> {
    const {environment, signal} = this
    const options: RecoveryOptions = {
      parallel: 1,
      signal,
      bundle: opened.bundle,
      since: autopilot.timing.now(),
      install: (plan) => installAutopilot(opened, plan).andTee(() => rememberRecoveryFile(environment, undefined)),
      applySettings: async () => ({
        staged: stagedRecords(environment, (await this.unwrap(this.clusterContext(autopilot.settings))).endpoints),
        keepSecret: (name, secret) =>
          saveSecret(name, secret, environment).map((file) => this.note(`the secret of ${name} is saved in ${file}`)),
      }),
    }
    const open = autopilot.state.steps(run).filter(({outcome}) => outcome !== 'ok' && outcome !== 'failed')
    return this.report(
      autopilot,
      open.length,
      {title: 'recover', done: () => '', nothing: '', isLong: true},
      (onDone, onPhase) => this.unwrap(autopilot.part(RecoveryRuns).resume(run, {...options, onDone, onPhase})),
      () => {
        const value = recoveryReport(autopilot, run)
        const exitCode = value.ok ? 0 : EXIT_CODES.partial
        return {value, text: reportText(value), ...(!signal.aborted && {exitCode})}
      },
    )
  }

  /** After a complete recovery, prints the report and offers to start the autopilot the same way it ran before. */
  protected async offerStart(
    autopilot: Autopilot,
    {bundle}: OpenedRecovery,
    run: string,
    report: object,
  ): Promise<void> {
    const {state} = autopilot
    const {installedFile} = resultOf(state, run, STEPS.install)
    const isWhole = recordedPlan(state, run)!.request.only.length === 0 && recoveryReport(autopilot, run).ok
    if (!isWhole || installedFile === undefined || !this.prompt.possible || this.format !== 'table') return
    await this.printNow(report)
    const [command, ...flags] = startCommand(bundle)
    const line = ['homelab', 'autopilot', command, ...flags].join(' ')
    this.note('\nTwo autopilots would run every job twice, and delete backups that the other one needs.')
    const question = `Has the old autopilot stopped permanently? If you answer yes, "${line}" starts the new one.`
    if (!(await this.unwrap(this.prompt.confirm(question, line, false)))) return
    const {context} = this.globals
    const selectors = [`--file=${installedFile}`, ...(context === undefined ? [] : [`--context=${context}`])]
    await this.handOver(`autopilot:${command}`, [...flags, ...selectors])
  }
}
