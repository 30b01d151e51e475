import {Args} from '@oclif/core'
import {BaseCommand} from '../../../cli/base-command.js'
import {PoolService, type PoolContent} from '../../../services/cluster/pools.js'

export default class PoolShow extends BaseCommand<PoolContent> {
  static override summary = 'Show the guests and storages in a pool.'
  static override examples = ['<%= config.bin %> <%= command.id %> lab']
  static override args = {pool: Args.string({description: 'Name of the pool.', required: true})}

  protected override readonly queryKind = 'details'

  async run(): Promise<PoolContent> {
    const {args} = await this.parse(PoolShow)
    const pool = await this.unwrap((await this.use(PoolService)).show(args.pool))
    const columns = [{key: 'name'}, {key: 'comment'}, {key: 'guests'}, {key: 'storages'}]
    if (pool.others !== undefined) columns.push({key: 'others'})
    return this.present(pool, {columns})
  }
}
