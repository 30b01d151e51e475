import {Args} from '@oclif/core'
import {ResultAsync} from 'neverthrow'
import type {StorageValues} from '../../domain/storage/new-storage.js'
import type {StorageTypeName} from '../../domain/storage/types.js'
import {StorageChangeService, type AdditionPreview, type StorageOutcome} from '../../services/storage/change.js'
import {BaseCommand} from '../base-command.js'
import {runChange} from '../change.js'
import type {GlobalFlags} from '../global-flags.js'
import type {FlagValues} from '../list-command.js'
import {valuesFrom, type StorageFlagValues, type addFlags} from './flags.js'
import {storageSecrets} from './secrets.js'
import {problemsOf, storageText} from './table.js'

type AddFlags = StorageFlagValues & FlagValues<ReturnType<typeof addFlags>>

/** Base of commands that add a storage. Afterwards they check its state on each node. */
export abstract class StorageAddCommand extends BaseCommand {
  static override args = {storage: Args.string({description: 'Name of the storage.', required: true})}

  protected abstract readonly type: StorageTypeName

  override async run() {
    const {args, flags} = await this.parse<AddFlags, GlobalFlags, {storage: string}>()
    const {storage} = args
    const {prompt, runtime, type} = this
    const values = this.unwrap(valuesFrom(type, flags))
    const {native, read} = storageSecrets(flags, this.passwordQuestion(values), {prompt, runtime})
    const changes = await this.use(StorageChangeService)
    const secrets = {
      native,
      read: () =>
        read().andThen((hidden) =>
          ResultAsync.fromSafePromise(this.lastValues(values, flags)).map((last) => ({...hidden, ...last})),
        ),
    }
    const plan = await this.unwrap(changes.planAddition({storage, type, values}, secrets, flags.parallel))
    return runChange(this, plan, flags, {planned: plannedText, done: doneText, problems: problemsOf})
  }

  /** Asks for the password if no flag gives it; undefined: no password is needed. */
  protected passwordQuestion(_values: StorageValues): string | undefined {
    return undefined
  }

  /** Options that are determined or asked for immediately before the storage is added. */
  protected async lastValues(_values: StorageValues, _flags: StorageFlagValues): Promise<StorageValues> {
    return {}
  }
}

function plannedText({action, nodes, parameters, storage, type}: AdditionPreview): string {
  if (action === 'none') return `storage "${storage}" already exists with these settings`

  const options = Object.entries(parameters).map(([option, value]) => `  ${option}: ${String(value)}`)
  return [`would add storage "${storage}" of type ${type} for ${nodes.join(', ')}`, ...options].join('\n')
}

function doneText(outcome: StorageOutcome): string {
  const result = outcome.changed ? 'was added' : 'already exists with these settings'
  return `storage "${outcome.storage}" ${result}\n\n${storageText(outcome)}`
}
