import {Args, Flags} from '@oclif/core'
import {countFlag, durationFlag, diskSizeFlag} from '../../../cli/flags.js'
import {SimulatorCommand, simulatorFlags} from '../../../cli/simulator/simulator-command.js'
import {FAULT_KINDS, faultSpec} from '../../../simulator/faults/fault-options.js'
import {describeFault, type FaultRow, faultRow} from '../../../simulator/faults/fault-row.js'
import {BACKUP_DAMAGES} from '../../../simulator/faults/fault.js'
import {faultsOfInstance} from '../../../simulator/instance/instance.js'

export default class SimulatorFaultAdd extends SimulatorCommand<FaultRow> {
  static override args = {
    kind: Args.option({options: FAULT_KINDS})({
      description: 'Type of fault to simulate.',
      ignoreStdin: true,
      required: true,
    }),
  }
  static override description = [
    'Request faults (fail, drop, delay, truncate, answer) affect the next API request that matches --method, --path and --node. To postpone or repeat one, use --nth, --times or --always.',
    'Task faults (task-fail, task-hang, task-kill, task-warn) affect the first running task that matches --type, --vmid and --node. worker-fail prevents a matching task from starting.',
    'Cluster faults last until you clear them: lock, agent-refusal, agent-hang, guest-disk-full, bad-update, needs-reboot, foreign-snapshot, leftover-snapshot, root-squash, install-fail, cloud-init-hang, storage-full, storage-offline, storage-hang, nfsd-down, storage-unmounted, zfs-errors, node-offline, api-down, daemon-down, pvestatd-hang, no-quorum and certificate.',
    'The faults boot-hang, init-missing, kernel-panic, emergency-mode, unit-fail, unit-crash-loop, backup-damage, backup-verify, tickets-expired, node-online and pvestatd-resume are one-time events.',
    'Stopping or resetting the simulator clears all faults.',
  ].join('\n\n')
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
      description: 'Match requests with this HTTP method.',
      options: ['GET', 'POST', 'PUT', 'DELETE'],
    }),
    path: Flags.string({
      description:
        'Match requests with this API path, without /api2/json. Use * for one segment and ** for any number.',
      helpValue: 'PATTERN',
    }),
    node: Flags.string({description: 'Node to affect.', helpValue: 'NODE'}),
    nth: countFlag({description: 'Start at the Nth matching request or task. Default: 1.'}),
    every: countFlag({
      description: 'Affect every Nth matching request or task until the fault is cleared.',
    }),
    times: countFlag({
      description: 'Number of requests or tasks to affect. Default: 1.',
      exclusive: ['always'],
    }),
    always: Flags.boolean({
      description: 'Affect every matching request or task until the fault is cleared.',
    }),
    status: countFlag({
      description: 'HTTP status code that `fail` returns. Default: 500.',
      max: 599,
      min: 400,
    }),
    data: Flags.string({
      description: 'JSON data that `answer` returns as the API response.',
      helpValue: 'JSON',
    }),
    text: Flags.string({description: 'Error or warning message to return.', helpValue: 'TEXT'}),
    when: Flags.option({options: ['before', 'after'] as const})({
      description: 'Trigger the fault before or after the simulator processes the request. Default: before.',
    }),
    seconds: durationFlag({description: 'How long `delay` holds a request, in real time.'}),
    type: Flags.string({
      description: 'Match tasks of this type, e.g. qmclone.',
      helpValue: 'TYPE',
    }),
    vmid: countFlag({description: 'VMID of the guest to affect.', min: 100}),
    lock: Flags.string({
      description: 'Type of lock to put on the guest. Default: backup.',
      helpValue: 'LOCK',
    }),
    command: Flags.string({
      description: 'Command that the guest agent refuses, e.g. exec or fsfreeze-freeze.',
      helpValue: 'COMMAND',
    }),
    storage: Flags.string({
      description: 'Storage to affect.',
      helpValue: 'STORAGE',
    }),
    damage: Flags.option({options: BACKUP_DAMAGES})({
      description: 'What `backup-damage` does to the newest backup of a guest. Default: truncated.',
    }),
    free: diskSizeFlag({
      description: 'Free space that `storage-full` leaves on the storage. Default: 0.',
    }),
  }
  static override summary = 'Inject a fault into the simulator.'

  override async run(): Promise<FaultRow> {
    const {args, flags} = await this.parse(SimulatorFaultAdd)
    const {always, free, name, seconds, times} = flags
    const options = {
      ...flags,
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
