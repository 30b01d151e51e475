import {Args} from '@oclif/core'
import {confirmFlags} from '../../../cli/flags.js'
import {SimulatorCommand, simulatorFlags} from '../../../cli/simulator/simulator-command.js'
import {type FaultRow, faultRow} from '../../../simulator/faults/fault-row.js'
import {faultsOfInstance} from '../../../simulator/instance/instance.js'

export default class SimulatorFaultClear extends SimulatorCommand<{readonly cleared: readonly FaultRow[]}> {
  static override args = {
    id: Args.string({
      description: 'Fault ID, as shown by `homelab simulator fault list`. Default: all faults.',
      ignoreStdin: true,
    }),
  }
  static override description =
    'Clearing a simulated fault also undoes its effects: locks are removed, storage is freed and offline nodes come back online.'
  static override examples = ['<%= config.bin %> <%= command.id %>', '<%= config.bin %> <%= command.id %> f2']
  static override summary = 'Clear one fault or all faults.'
  static override flags = {...simulatorFlags, ...confirmFlags}

  override async run(): Promise<{readonly cleared: readonly FaultRow[]}> {
    const {args, flags} = await this.parse(SimulatorFaultClear)
    const {id} = args
    const faults = await this.unwrap(
      faultsOfInstance(this.stateDir, flags.name, {action: 'fault-clear', ...(id !== undefined && {id})}),
    )
    const cleared = faults.map((fault) => faultRow(fault))
    return this.present(
      {cleared},
      {text: cleared.length === 0 ? 'no faults' : `cleared ${cleared.map((fault) => fault.id).join(', ')}`},
    )
  }
}
