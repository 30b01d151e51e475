import {Flags} from '@oclif/core'
import {confirmFlags} from '../../cli/flags.js'
import {parseLocalPath} from '../../cli/parser-input.js'
import {SimulatorCommand, simulatorFlags, type SimulatorRow} from '../../cli/simulator/simulator-command.js'
import {instanceTokenSecret, resetInstance} from '../../simulator/instance/instance.js'

export default class SimulatorReset extends SimulatorCommand<SimulatorRow> {
  static override description =
    'Discards all changes to the simulated cluster and reloads its fixture (the predefined cluster). After a reset, the simulator keeps running with the same address and certificate.'
  static override examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> --fixture recorded',
  ]
  static override flags = {
    ...simulatorFlags,
    ...confirmFlags,
    fixture: Flags.string({
      parse: parseLocalPath,
      description: 'Load this fixture (a predefined cluster) instead of the current fixture.',
      helpValue: 'NAME|FILE',
    }),
  }
  static override summary = 'Reset a running simulator to its initial state.'

  override async run(): Promise<SimulatorRow> {
    const {flags} = await this.parse(SimulatorReset)
    const {name} = flags
    const record = await this.unwrap(resetInstance(this.stateDir, name, this.fixtureName(flags.fixture)))
    if (await this.hasContext(name)) await this.keepContext(record, instanceTokenSecret(record))

    const row = await this.simulatorRow(record, 'running')
    return this.present(row, {text: `reset ${name} to ${row.fixture}`})
  }
}
