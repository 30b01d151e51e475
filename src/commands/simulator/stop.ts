import {Flags} from '@oclif/core'
import {SimulatorCommand, simulatorFlags} from '../../cli/simulator/simulator-command.js'
import {stopInstance} from '../../simulator/instance/instance.js'

interface Stopped {
  readonly name: string
  /** False if the simulator was not running. */
  readonly stopped: boolean
  readonly purged: boolean
}

export default class SimulatorStop extends SimulatorCommand<Stopped> {
  static override description =
    'Stops the simulator and removes its context. The simulated cluster is kept for the next start, unless you use --purge.'
  static override examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> --name test --purge',
  ]
  static override flags = {
    ...simulatorFlags,
    purge: Flags.boolean({default: false, description: 'Also delete the simulated cluster and its certificate.'}),
  }
  static override summary = 'Stop a simulator.'

  override async run(): Promise<Stopped> {
    const {flags} = await this.parse(SimulatorStop)
    const {name, purge} = flags
    const stopped = await this.unwrap(stopInstance(this.stateDir, name, {purge}))
    await this.removeContextOf(name)
    return this.present({name, stopped, purged: purge}, {text: stopped ? `stopped ${name}` : `${name} was not running`})
  }
}
