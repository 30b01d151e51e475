import {BaseCommand} from '../../../cli/base-command.js'
import {nodeArgument, nodeOf} from '../../../cli/node/argument.js'
import type {NodeTime} from '../../../domain/node/info.js'
import {NodeInfoService} from '../../../services/node/info.js'

export default class NodeTimeCommand extends BaseCommand<NodeTime> {
  static override summary = 'Show the time, time zone and clock offset of a node.'
  static override examples = [
    '<%= config.bin %> <%= command.id %> pve1',
    '<%= config.bin %> <%= command.id %> pve1 --jq .clockOffsetSeconds',
  ]
  static override args = nodeArgument

  async run(): Promise<NodeTime> {
    const {args} = await this.parse(NodeTimeCommand)
    const node = this.unwrap(await nodeOf(args, await this.pve()))
    const nodes = await this.use(NodeInfoService)
    const time = await this.unwrap(nodes.time(node))
    const onNode = new Date(Date.parse(time.time) + time.utcOffsetSeconds * 1000)
    return this.present(time, {
      columns: [
        {key: 'node'},
        {key: 'time', format: () => onNode.toISOString().slice(0, 19).replace('T', ' ')},
        {key: 'timezone', header: 'TIME ZONE'},
        {key: 'utcOffsetSeconds', header: 'Ahead of UTC', format: (value) => `${Number(value) / 3600} h`},
        {key: 'clockOffsetSeconds', header: 'CLOCK OFFSET', format: (value) => `${String(value)} s`},
      ],
    })
  }
}
