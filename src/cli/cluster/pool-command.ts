import {Args} from '@oclif/core'
import {PoolService} from '../../services/cluster/pools.js'
import {BaseCommand} from '../base-command.js'
import {runChange} from '../change.js'
import {dryRunFlag, textsFlag} from '../flags.js'

/** Adds guests and storages to a pool, or removes them. */
export abstract class PoolMembersCommand extends BaseCommand {
  static override baseFlags = BaseCommand.baseFlags
  static override strict = false
  static override args = {
    pool: Args.string({description: 'Name of the pool.', required: true}),
    guest: Args.string({description: 'Names or VMIDs of guests.'}),
  }
  static override flags = {storage: textsFlag('Name of a storage. Can be repeated.', 'NAME'), ...dryRunFlag}

  protected abstract readonly isRemoval: boolean

  override async run() {
    const {argv, flags} = await this.parse(this.ctor as typeof PoolMembersCommand)
    const [pool = '', ...names] = argv as string[]
    const pools = await this.use(PoolService)
    const plan = await this.unwrap(pools.planMembers(pool, names, flags.storage ?? [], this.isRemoval))
    const verb = this.isRemoval ? 'remove' : 'add'
    const members = ({storages, vmids}: (typeof plan)['preview']) => [...vmids, ...storages].join(', ')
    const end = `${this.isRemoval ? 'from' : 'to'} pool ${pool}`
    return runChange(this, plan, flags, {
      planned: (change) => (change.changed ? `would ${verb} ${members(change)} ${end}` : 'nothing to change'),
      done: (change) =>
        change.changed ? `${members(change)} ${verb.replace(/e?$/, 'ed')} ${end}` : 'nothing to change',
      nameKey: 'pool',
      ...(this.isRemoval && plan.destructive && {question: `Remove ${members(plan.preview)} ${end}?`}),
    })
  }
}
