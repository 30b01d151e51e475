import {Flags} from '@oclif/core'

import {countFlag} from '../../cli/flags.js'
import {speedFlag, SimulatorCommand, simulatorFlags, type SimulatorRow} from '../../cli/simulator/simulator-command.js'
import {serveHere} from '../../simulator/instance/foreground.js'
import {instanceTokenSecret, type InstanceRequest, startInstance} from '../../simulator/instance/instance.js'
import type {InstanceRecord} from '../../simulator/instance/instance-files.js'

export default class SimulatorStart extends SimulatorCommand<SimulatorRow> {
  static override description = `Runs in the background, on loopback addresses only. Adds a context with its name, which becomes the current one if there is none.

A stopped simulator continues with its last state; use --fixture for a fresh cluster. After a crash, it always continues.`
  static override examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> --name test --fixture recorded --speed instant --json',
  ]
  static override flags = {
    ...simulatorFlags,
    port: countFlag({
      description: 'Port of the first node; 0 uses a free one, or that of the last run.',
      max: 65_535,
      min: 0,
    }),
    fixture: Flags.string({
      description:
        'Contents of the cluster: demo (three nodes with guests), empty, recorded, recorded-offline-nodes, recorded-cluster, or a JSON file. Default: demo.',
      helpValue: 'NAME|FILE',
    }),
    'pve-version': Flags.option({options: ['8.4', '9.2'] as const})({
      description: 'Proxmox VE version. Default: 8.4.',
    }),
    speed: speedFlag({
      description:
        'Speed relative to real time, instant, or stepped (time passes only with `simulator advance`). Default: 1.',
    }),
    offline: Flags.string({
      description: 'Node that is offline; repeatable.',
      helpValue: 'NODE',
      multiple: true,
      multipleNonGreedy: true,
    }),
    foreground: Flags.boolean({description: 'Run in the foreground until Ctrl-C.'}),
    'no-context': Flags.boolean({description: 'Do not add a context.'}),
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
