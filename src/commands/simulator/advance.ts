import {Args} from '@oclif/core'
import {SimulatorCommand, simulatorFlags, type SimulatorRow} from '../../cli/simulator/simulator-command.js'
import {parseDuration} from '../../domain/time/duration.js'
import {commandInstance} from '../../simulator/instance/instance.js'

export default class SimulatorAdvance extends SimulatorCommand<SimulatorRow> {
  static override args = {
    duration: Args.string({
      description: 'How far to advance the simulator clock, e.g. 90s, 5m or 2h.',
      ignoreStdin: true,
      required: true,
    }),
  }
  static override description =
    'When you advance the simulator clock, everything scheduled in the skipped time happens at once: tasks finish, login tickets expire and nodes time out. If the simulator was started with --speed stepped, its clock moves only when you run this command.'
  static override examples = [
    '<%= config.bin %> <%= command.id %> 5m',
    '<%= config.bin %> <%= command.id %> 2h --name test',
  ]
  static override flags = simulatorFlags
  static override summary = 'Advance the simulator clock.'

  override async run(): Promise<SimulatorRow> {
    const {args, flags} = await this.parse(SimulatorAdvance)
    const milliseconds = this.unwrap(parseDuration(args.duration))
    const record = await this.unwrap(
      commandInstance(this.stateDir, flags.name, {action: 'advance', seconds: milliseconds / 1000}),
    )
    return this.present(await this.simulatorRow(record, 'running'), {
      text: `advanced ${flags.name} by ${args.duration}`,
    })
  }
}
