import {Args} from '@oclif/core'
import {StorageChangeService, type StorageOutcome, type SwitchPreview} from '../../services/storage/change.js'
import {BaseCommand} from '../base-command.js'
import {runChanges} from '../change.js'
import {dryRunFlag, parallelFlags} from '../flags.js'
import {problemsOf} from './table.js'

/** `storage enable` and `storage disable`. */
export abstract class StorageSwitchCommand extends BaseCommand {
  static override strict = false
  static override args = {storage: Args.string({description: 'Names of the storages.', required: true})}
  static override flags = {...dryRunFlag, parallel: parallelFlags.parallel}

  protected abstract readonly enabled: boolean

  override async run() {
    const {argv, flags} = await this.parse(StorageSwitchCommand)
    const {'dry-run': dryRun, parallel} = flags
    const targets = [...new Set(argv as string[])]
    const state = this.enabled ? 'enabled' : 'disabled'
    const changes = await this.use(StorageChangeService)
    return runChanges<string, SwitchPreview, StorageOutcome>(
      this,
      {
        targets,
        nameOf: String,
        plan: async (name) => changes.planSwitch(name, this.enabled, parallel),
        several: targets.length > 1,
      },
      // Storages are changed one after another, because they share one configuration file.
      {'dry-run': dryRun, parallel: 1},
      {
        planned: ({action, changed, storage}) =>
          changed ? `would ${action} storage "${storage}"` : `storage "${storage}" is already ${state}`,
        done: ({changed, storage}) => `storage "${storage}" ${changed ? 'was' : 'is already'} ${state}`,
        problems: problemsOf,
      },
    )
  }
}
