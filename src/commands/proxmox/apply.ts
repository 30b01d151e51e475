import {alwaysWaitFlags, confirmFlags, dryRunFlag, parallelFlags} from '../../cli/flags.js'
import {filesFlag, planFlags, restartFlag} from '../../cli/resource/flags.js'
import {ResourceCommand} from '../../cli/resource/resource-command.js'
import {ApplyService} from '../../services/resource/apply.js'
import {awaitGuestTasks} from '../../services/resource/guest/running-tasks.js'

export default class Apply extends ResourceCommand {
  static override summary = 'Change the cluster to match resource files.'
  static override description = [
    'The command shows its plan, asks for confirmation, makes the changes in dependency order, and compares again. New guests are created in parallel. A key that a file does not name is left alone, and null removes it. Existing guests are changed in place. Disks can grow and move, but are never shrunk or deleted.',
    'A guest that was made from another template, an earlier build or other user data gets a note. Only --replace deletes it and creates it again, one guest at a time and with the checks of --prune. The new guest keeps its VMID, node, MAC addresses, firewall, pool, grants, jobs, HA and replication. Guests that already match their files are skipped.',
    'If a file is invalid or a change is refused, nothing is changed. If the command is interrupted, run it again. The exit code is 9 if a resource cannot be read or still differs at the end.',
  ].join('\n\n')
  static override examples = [
    '<%= config.bin %> <%= command.id %> -f cluster',
    '<%= config.bin %> <%= command.id %> -f cluster/vms/web.yaml --restart',
    {
      description: 'Create the guests of a group again, after a rebuild of their template',
      command: '<%= config.bin %> <%= command.id %> -f lab --replace k3s --allow-no-backup',
    },
    {
      description: 'In a pipeline, also delete the guests whose files were removed',
      command: '<%= config.bin %> <%= command.id %> -f cluster --set lab --prune --yes',
    },
  ]
  static override flags = {
    file: filesFlag({multiple: true, required: true}),
    ...planFlags,
    ...restartFlag,
    ...dryRunFlag,
    ...confirmFlags,
    ...alwaysWaitFlags,
    parallel: parallelFlags.parallel,
  }

  async run() {
    const {flags} = await this.parse(Apply)
    const {desired, settings} = await this.load(flags.file, flags)
    const service = await this.use(ApplyService)
    if (!flags['dry-run'] && (flags.prune || desired.some(({kind}) => kind === 'vm' || kind === 'lxc'))) {
      this.unwrap(await awaitGuestTasks(await this.pve(), this.waitOptions(flags)))
    }

    const plan = await this.unwrap(service.plan(desired, {...settings, restart: flags.restart}))
    return this.applyPlan(plan, flags, 'Apply')
  }
}
