import {Flags} from '@oclif/core'
import {countFlag} from '../../cli/flags.js'
import {parseLocalPath} from '../../cli/parser-input.js'
import {speedFlag, SimulatorCommand, simulatorFlags, type SimulatorRow} from '../../cli/simulator/simulator-command.js'
import {serveHere} from '../../simulator/instance/foreground.js'
import type {InstanceRecord} from '../../simulator/instance/instance-files.js'
import {instanceTokenSecret, type InstanceRequest, startInstance} from '../../simulator/instance/instance.js'

export default class SimulatorStart extends SimulatorCommand<SimulatorRow> {
  static override description = [
    'The simulator runs in the background and listens only on loopback addresses. Starting it adds a context (saved cluster connection) with the same name. If you have no current context, this one becomes current.',
    'A stopped simulator resumes with its previous state. To start with a fresh cluster, use --fixture. After a crash, it always resumes.',
  ].join('\n\n')
  static override examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> --name test --fixture recorded --speed instant --json',
  ]
  static override flags = {
    ...simulatorFlags,
    port: countFlag({
      description:
        'API port of the first simulated node. With 0, the simulator reuses its previous port or picks a free one.',
      max: 65_535,
      min: 0,
    }),
    fixture: Flags.string({
      parse: parseLocalPath,
      description:
        'Predefined cluster to load: demo (three nodes with guests), demo-backups (with a week of backups), home (one overcommitted mini-PC), empty, recorded, recorded-offline-nodes, recorded-cluster, or the path of a JSON file. Default: demo.',
      helpValue: 'NAME|FILE',
    }),
    'pve-version': Flags.option({options: ['8.4', '9.2', '9.3'] as const})({
      description: 'Proxmox VE version to simulate. Default: 9.3, or 8.4 for the recorded fixtures.',
    }),
    speed: speedFlag({
      description:
        'Speed of the simulator clock: a multiple of real time, instant, or stepped. With stepped, it moves only when you run `simulator advance`. Default: 1.',
    }),
    offline: Flags.string({
      description: 'Start the simulator with this node offline. Can be repeated.',
      helpValue: 'NODE',
      multiple: true,
      multipleNonGreedy: true,
    }),
    foreground: Flags.boolean({description: 'Run the simulator in the foreground until you press Ctrl-C.'}),
    'no-context': Flags.boolean({description: 'Do not add a context (saved cluster connection) for the simulator.'}),
  }
  static override summary = 'Start a simulated Proxmox VE cluster.'

  override async run(): Promise<SimulatorRow> {
    const {flags} = await this.parse(SimulatorStart)
    const {name} = flags
    const request = {
      fixture: this.fixtureName(flags.fixture),
      offline: flags.offline,
      port: flags.port,
      pveVersion: flags['pve-version'],
      speed: flags.speed,
    }
    const withContext = !flags['no-context']
    if (withContext) await this.checkContextName(name)

    const record = flags.foreground
      ? await this.serve(name, request, withContext)
      : await this.unwrap(startInstance(this.stateDir, name, request))
    if (withContext) await this.keepContext(record, instanceTokenSecret(record))

    const row = await this.simulatorRow(record, 'running')
    const how = row.resumed ? 'resumed' : 'running'
    return this.present(row, {
      text: [
        `${name} ${how} at ${row.url}`,
        `fingerprint ${row.fingerprint}`,
        'Commands in guests, updates and health checks are simulated; no SSH is used.',
      ].join('\n'),
    })
  }

  /** Serves in this process until a signal or `simulator stop`. */
  private async serve(name: string, request: InstanceRequest, withContext: boolean): Promise<InstanceRecord> {
    const serving = await this.unwrap(serveHere(this.stateDir, name, request))
    this.onClose(async () => {
      const signals = ['SIGINT', 'SIGTERM'] as const
      const listeners = signals.map((signal) => this.runtime.onSignal(signal, () => void serving.stop()))
      await serving.stopped
      for (const off of listeners) off()
      if (withContext) await this.removeContextOf(name)
    })
    return serving.record
  }
}
