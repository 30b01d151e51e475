import {Args} from '@oclif/core'
import {AutopilotCommand} from '../../autopilot/cli/command.js'
import {
  remarksText,
  runHistory,
  runSteps,
  stepRemarks,
  WAITING_TEXTS,
  type StepRow,
} from '../../autopilot/core/runs/history.js'
import {stepOutput} from '../../autopilot/core/runs/output.js'
import {countFlag, listFlags} from '../../cli/flags.js'
import {asTime} from '../../cli/output/human.js'
import {joinProse, prose} from '../../domain/text/advice.js'

export default class AutopilotRuns extends AutopilotCommand {
  static override summary = 'List the history of runs, or show the details of one run.'
  static override description =
    'A run is one autopilot operation, such as a backup, restore or update. Pass the ID of an autopilot run to see the result for each service.'
  static override examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> 20260131-033000-k3v9',
  ]
  static override args = {run: Args.string({description: 'ID of the autopilot run to show.', ignoreStdin: true})}
  static override flags = {
    ...listFlags,
    limit: countFlag({default: 20, description: 'Maximum number of autopilot runs to show.'}),
  }

  protected override readonly needsGuests = false

  async run() {
    const {args, flags} = await this.parse(AutopilotRuns)
    const {state} = await this.open()
    if (args.run !== undefined) {
      const steps = this.unwrap(runSteps(state, args.run))
      const hints = steps.flatMap((step) => stepRemarks(step).map((remark) => prose`${step.service}: ${remark}`))
      // Print the hints when the command closes, so that they appear below the table.
      if (this.format === 'table' && hints.length > 0) this.onClose(() => this.note(joinProse(['', ...hints], '\n')))

      const output = steps.map((step) => stepOutput(step))
      return this.present(output, {
        ...(this.format === 'table' && {rows: steps.flatMap((step) => [step, ...phaseRows(step)])}),
        columns: [
          {key: 'service', whole: true},
          {key: 'outcome'},
          {key: 'startedAt', header: 'STARTED', format: asTime},
          {key: 'endedAt', header: 'ENDED', format: asTime, default: false},
          {key: 'upid', default: false, whole: true},
          {key: 'summary', header: 'RESULT'},
        ],
        nameKey: 'service',
      })
    }

    const runs = runHistory(state, flags.limit)
    const rows = runs.map((run) => ({...run, note: run.waitsFor ? WAITING_TEXTS[run.waitsFor] : remarksText(run)}))
    return this.present(runs, {
      rows,
      columns: [
        {key: 'run', whole: true},
        {key: 'kind'},
        {key: 'startedAt', header: 'STARTED', format: asTime},
        {key: 'outcome'},
        {key: 'ok', align: 'right'},
        {key: 'failed', align: 'right'},
        {key: 'open', align: 'right'},
        {key: 'note', default: rows.some(({note}) => note !== undefined)},
      ],
      nameKey: 'run',
      empty: 'no runs yet',
    })
  }
}

/** Returns a table row for each phase of a step, with its time. */
function phaseRows({phases = []}: StepRow): StepRow[] {
  return phases.map(({text, time}) => ({
    service: '',
    outcome: '' as StepRow['outcome'],
    startedAt: time,
    summary: text,
  }))
}
