import {Args} from '@oclif/core'
import {BaseCommand} from '../../../cli/base-command.js'
import {runChange} from '../../../cli/change.js'
import {confirmFlags, dryRunFlag, parallelFlags} from '../../../cli/flags.js'
import {namesAndPairs, readPairs} from '../../../cli/guest-config/pairs.js'
import {nativeFlag} from '../../../cli/storage/flags.js'
import {storageSecrets} from '../../../cli/storage/secrets.js'
import {changeText, setFlags, settingsFrom} from '../../../cli/storage/set-input.js'
import {problemsOf, storageText} from '../../../cli/storage/table.js'
import {StorageChangeService} from '../../../services/storage/change.js'

export default class StorageSet extends BaseCommand {
  static override summary = "Update a storage's configuration."
  static override description = `Common storage settings have their own flags. Pass any other Proxmox VE storage option as key=value; "storage show" lists the current options. You cannot change where an existing storage keeps its data, such as the path, server or volume group.

--content, --nodes and key=value replace the whole value, so list everything that should stay, or use --add-content and --add-nodes. If a new retention policy (prune-backups) would delete backups that the old one keeps, the command asks for confirmation.

If someone else changes the storage at the same time, nothing is applied and the exit code is 6.`
  static override examples = [
    '<%= config.bin %> <%= command.id %> nas --content images,iso,backup --nodes pve1,pve2',
    '<%= config.bin %> <%= command.id %> nas --all-nodes prune-backups=keep-last=3,keep-weekly=4',
    '<%= config.bin %> <%= command.id %> files --unset preallocation --dry-run',
    'pass show pbs | <%= config.bin %> <%= command.id %> vault --password-stdin',
  ]

  static override strict = false
  static override args = {
    storage: Args.string({description: 'Name of the storage, followed by any key=value settings.', required: true}),
  }
  static override flags = {...setFlags, ...dryRunFlag, ...confirmFlags, ...nativeFlag, parallel: parallelFlags.parallel}

  override async run() {
    const {argv, flags} = await this.parse(StorageSet)
    const {names, pairs} = namesAndPairs(argv as string[])
    const [name = '', another] = names
    if (another !== undefined) {
      this.fail('usage', 'only one storage can be changed at a time', {hint: 'Write options as key=value'})
    }

    const {prompt, runtime} = this
    const settings = this.unwrap(settingsFrom(flags, await this.unwrap(readPairs(pairs, runtime))))
    const secrets = storageSecrets(flags, undefined, {prompt, runtime})
    const changes = await this.use(StorageChangeService)
    const plan = await this.unwrap(changes.planChange(name, settings, secrets, flags.parallel))
    return runChange(this, plan, flags, {
      planned: (preview) => changeText(plan.before, preview),
      done: (outcome) =>
        `storage "${name}"${outcome.changed ? ' was changed' : ': no changes'}\n\n${storageText(outcome)}`,
      problems: problemsOf,
      ...(plan.destructive && {question: 'Change the storage anyway?'}),
    })
  }
}
