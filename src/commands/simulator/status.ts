import {SimulatorCommand, simulatorFlags, type SimulatorRow} from '../../cli/simulator/simulator-command.js'
import {failure} from '../../domain/failure.js'
import {homelab, prose} from '../../domain/text/advice.js'
import {instanceStatus} from '../../simulator/instance/instance.js'

export default class SimulatorStatus extends SimulatorCommand<SimulatorRow> {
  static override description = 'If the simulator has crashed, run `homelab simulator start` to resume it.'
  static override examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> --name test --json',
  ]
  static override flags = simulatorFlags
  static override summary = 'Show the status and address of a simulator.'

  protected override readonly queryKind = 'details'

  override async run(): Promise<SimulatorRow> {
    const {flags} = await this.parse(SimulatorStatus)
    const {name} = flags
    const {record, state} = await this.unwrap(instanceStatus(this.stateDir, name))
    if (record === undefined || state === 'unknown') {
      return this.fail(
        failure('not-found', `simulator ${name} not found`, {
          hint: prose`To start it: ${homelab`simulator start --name ${name}`}`,
        }),
      )
    }

    const row = await this.simulatorRow(record, state)
    return this.present(row, {
      text: `${name}: ${state}${state === 'running' ? ` at ${row.url}` : ''}, fixture ${row.fixture}`,
    })
  }
}
