import {Args, Flags} from '@oclif/core'
import {runFlags} from '../../autopilot/cli/command.js'
import {unknownDrill, withoutPeople, DRILLS, runDrill, drillReportOf} from '../../autopilot/cli/drill.js'
import {sweptText} from '../../autopilot/cli/output/runs.js'
import {RecoveryCommand} from '../../autopilot/cli/recovery-command.js'
import {stepNames, isManual} from '../../autopilot/core/settings/drill.js'
import {recordDrill} from '../../autopilot/restore/drills.js'
import {sweepTestGuests} from '../../autopilot/restore/restore-tests/sweep.js'
import {dryRunFlag} from '../../cli/flags.js'

const RECOVERY_DRILL = 'recover'

export default class AutopilotDrill extends RecoveryCommand {
  static override summary = 'Run a disaster recovery drill and print a report.'
  static override description = [
    'A drill is a list of recovery steps, defined under `drills` in the autopilot config file. Each restore step of a drill runs a restore test, which leaves the original service untouched. Each manual step of a recovery drill asks you to confirm that you have done it.',
    'The report of the recovery drill is printed as Markdown. To continue an interrupted drill, use `homelab autopilot resume`.',
    'The built-in drill `recover` prints the plan of `homelab autopilot recover` as if all guests and files were lost, and changes nothing. Its exit code is 10 if something could not be recovered.',
  ].join('\n\n')
  static override examples = [
    {
      description: 'List the steps of the drill without running them',
      command: '<%= config.bin %> <%= command.id %> new-server --dry-run',
    },
    '<%= config.bin %> <%= command.id %> new-server > report.md',
    '<%= config.bin %> <%= command.id %> recover',
  ]
  static override args = {
    drill: Args.string({description: 'Name of the disaster recovery drill.', ignoreStdin: true, required: true}),
  }
  static override flags = {
    ...dryRunFlag,
    'skip-manual': Flags.boolean({description: 'Skip the manual steps of the recovery drill.'}),
    'poll-interval': runFlags['poll-interval'],
  }

  protected override readonly needsLinux = 'backup'

  async run() {
    const {args, flags} = await this.parse(AutopilotDrill)
    const {drills, services} = await this.settingsWithGuests()
    if (args.drill === RECOVERY_DRILL && !drills.some(({name}) => name === RECOVERY_DRILL)) {
      const {rehearseRecovery} = await import('../../autopilot/restore/recover/rehearse.js')
      return this.showPlan(await this.unwrap(rehearseRecovery(this.recoveryHost(), await this.open())))
    }

    const [planned = this.fail(unknownDrill(args.drill, drills))] = drills.filter(({name}) => name === args.drill)
    const drill = flags['skip-manual'] ? withoutPeople(planned) : planned
    const steps = stepNames(drill)
    if (steps.length === 0) return this.present({drill: drill.name, steps}, {text: 'nothing to do'})
    if (flags['dry-run']) return this.present({dryRun: true, drill: drill.name, steps}, {text: steps.join('\n')})

    const [manual] = steps.filter((step) => isManual(step))
    // Fail early if manual steps need a terminal, before hours are spent on restores.
    if (manual !== undefined && !this.prompt.possible) await this.unwrap(this.prompt.confirm(manual, '--skip-manual'))

    const autopilot = await this.open()
    const restored = services.filter(({name}) => steps.includes(name))
    for (const guest of await this.unwrap(sweepTestGuests(autopilot, restored))) this.note(sweptText(guest))

    const run = recordDrill(autopilot, drill)
    return this.report(
      autopilot,
      steps.length,
      DRILLS,
      async (onDone, onPhase) => this.unwrap(await runDrill(autopilot, run, () => this.prompt, {onDone, onPhase})),
      () => drillReportOf(autopilot, run),
    )
  }
}
