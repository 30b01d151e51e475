import {Args, Flags} from '@oclif/core'

import {countFlag, durationFlag, diskSizeFlag} from '../../../cli/flags.js'
import {SimulatorCommand, simulatorFlags} from '../../../cli/simulator/simulator-command.js'
import {describeFault, type FaultRow, faultRow} from '../../../simulator/faults/fault-row.js'
import {FAULT_KINDS, faultSpec} from '../../../simulator/faults/fault-options.js'
import {faultsOfInstance} from '../../../simulator/instance/instance.js'

export default class SimulatorFaultAdd extends SimulatorCommand<FaultRow> {
  static override args = {
    kind: Args.option({options: FAULT_KINDS})({
      description: 'Type of fault.',
      ignoreStdin: true,
      required: true,
    }),
  }
  static override description = `Requests: fail, drop, delay, truncate and answer affect the first request that matches --method, --path and --node, or others with --nth, --times or --always.
Tasks: task-fail, task-hang and task-warn affect the first running task that matches --type, --vmid and --node; worker-fail prevents its start.
Cluster: lock, agent-refusal, bad-update, storage-full, node-offline, api-down, daemon-down, pvestatd-hang, no-quorum and certificate last until cleared.
Single events: tickets-expired, node-online, pvestatd-resume.

Faults are cleared when the simulator stops or is reset.`
  static override examples = [
    "<%= config.bin %> <%= command.id %> fail --method POST --path '/nodes/*/qemu/*/clone' --status 500 --text 'got timeout'",
    '<%= config.bin %> <%= command.id %> drop --method POST --when after --nth 2',
    '<%= config.bin %> <%= command.id %> delay --seconds 40s --path /cluster/resources --always',
    "<%= config.bin %> <%= command.id %> task-fail --type qmclone --text 'clone failed: no space left'",
    '<%= config.bin %> <%= command.id %> lock --vmid 100 --lock backup',
    `<%= config.bin %> <%= command.id %> answer --path '/nodes/pve1/disks/zfs' --data '[{"name": "tank", "health": "DEGRADED"}]' --always`,
    '<%= config.bin %> <%= command.id %> storage-full --storage local-lvm --free 1GiB',
    '<%= config.bin %> <%= command.id %> node-offline --node pve2',
  ]
  static override flags = {
    ...simulatorFlags,
    method: Flags.string({
      description: 'HTTP method of the requests.',
      options: ['GET', 'POST', 'PUT', 'DELETE'],
    }),
    path: Flags.string({
      description: 'Path of the requests below /api2/json; * matches one segment, ** any number.',
      helpValue: 'PATTERN',
    }),
    node: Flags.string({
      description: 'Node of the request, the task or the fault.',
      helpValue: 'NODE',
    }),
    nth: countFlag({description: 'Start with the Nth match. Default: 1.'}),
    every: countFlag({description: 'Affect every Nth match until cleared.'}),
    times: countFlag({description: 'Number of matches to affect. Default: 1.', exclusive: ['always']}),
    always: Flags.boolean({description: 'Affect every match until cleared.'}),
    status: countFlag({description: 'HTTP status. Default: 500.', max: 599, min: 400}),
    data: Flags.string({description: 'JSON to answer with.', helpValue: 'JSON'}),
    text: Flags.string({description: 'Error message.', helpValue: 'TEXT'}),
    when: Flags.option({options: ['before', 'after'] as const})({
      description: 'Fail before (the default) or after the request is processed.',
    }),
    seconds: durationFlag({description: 'Length of a delay, in real time.'}),
    type: Flags.string({description: 'Task type, e.g. qmclone.', helpValue: 'TYPE'}),
    vmid: countFlag({description: 'VMID of the task or the guest.', min: 100}),
    lock: Flags.string({description: 'Type of lock. Default: backup.', helpValue: 'LOCK'}),
    command: Flags.string({
      description: 'Guest agent command to refuse, e.g. exec or fsfreeze-freeze.',
      helpValue: 'COMMAND',
    }),
    storage: Flags.string({description: 'Storage to fill.', helpValue: 'STORAGE'}),
    free: diskSizeFlag({description: 'Free space to leave. Default: 0.'}),
  }
  static override summary = 'Simulate a fault.'

  override async run(): Promise<FaultRow> {
    const {args, flags} = await this.parse(SimulatorFaultAdd)
    const {always, free, name, seconds, times} = flags
    const {command, data, every, lock, method, node, nth, path, status, storage, text, type, vmid, when} = flags
    const options = {
      ...{command, data, every, lock, method, node, nth, path, status, storage, text, type, vmid, when},
      times: always ? ('always' as const) : times,
      seconds: seconds === undefined ? undefined : seconds / 1000,
      freeBytes: free,
    }
    const spec = this.unwrap(faultSpec(args.kind, options))
    const added = await this.unwrap(faultsOfInstance(this.stateDir, name, {action: 'fault-add', spec}))
    const row = faultRow(added[0]!)
    return this.present(row, {text: `${row.id} ${describeFault(row)}`})
  }
}
