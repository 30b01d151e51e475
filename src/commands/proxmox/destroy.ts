import {alwaysWaitFlags, confirmFlags, dryRunFlag} from '../../cli/flags.js'
import {loadResources} from '../../cli/resource/files.js'
import {filesFlag, pruneFlags} from '../../cli/resource/flags.js'
import {guestLog} from '../../cli/resource/guest-log.js'
import {ResourceCommand} from '../../cli/resource/resource-command.js'
import {DestroyService} from '../../services/resource/destroy.js'
import {awaitGuestTasks} from '../../services/resource/guest/running-tasks.js'

export default class Destroy extends ResourceCommand {
  static override summary = 'Delete the guests that a set of resource files has created.'
  static override description = [
    'The command shows its plan, asks for confirmation, and deletes every guest that `apply` has created for this set, even if its file is gone. Running guests are stopped. All other guests and resources stay, such as pools and templates that were built on demand. The command names the guests that the files describe, but did not create.',
    'If a guest is protected or has no backup from the last 24 hours, nothing is deleted. If the command is interrupted, run it again. The exit code is 9 if a guest cannot be read, unless its node is offline and the files do not name it.',
  ].join('\n\n')
  static override examples = [
    '<%= config.bin %> <%= command.id %> -f lab --dry-run',
    {
      description: 'In a pipeline, delete a lab that was applied with --set lab and needs no backups',
      command: '<%= config.bin %> <%= command.id %> -f lab --set lab --allow-no-backup --yes',
    },
  ]
  static override flags = {
    file: filesFlag({multiple: true, required: true}),
    ...pruneFlags,
    ...dryRunFlag,
    ...confirmFlags,
    ...alwaysWaitFlags,
  }

  async run() {
    const {flags} = await this.parse(Destroy)
    const desired = await this.unwrap(loadResources(flags.file, this.runtime, {readsUserData: false}))
    const set = this.requireSet(flags.file, flags.set, 'destroy')
    const service = await this.use(DestroyService)
    if (!flags['dry-run']) this.unwrap(await awaitGuestTasks(await this.pve(), this.waitOptions(flags)))

    const choices = {set, isSetDerived: flags.set === undefined, allowNoBackup: flags['allow-no-backup']}
    const settings = {...choices, replacements: await this.replacements(set), watch: guestLog(this.progress)}
    const plan = await this.unwrap(service.plan(desired, settings))
    return this.applyPlan(plan, flags, 'Apply')
  }
}
