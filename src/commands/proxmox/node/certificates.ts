import {ListCommand} from '../../../cli/list-command.js'
import {nodeArgument, nodeOf, type NodeArgument} from '../../../cli/node/argument.js'
import {asList, asTime} from '../../../cli/output/human.js'
import type {NodeCertificate} from '../../../domain/node/info.js'
import {NodeInfoService} from '../../../services/node/info.js'

export default class NodeCertificates extends ListCommand<NodeCertificate, unknown, NodeArgument> {
  static override summary = 'List the TLS certificates of a node.'
  static override description =
    'The web interface and API on port 8006 use pveproxy-ssl.pem if that file exists, and pve-ssl.pem otherwise.'
  static override examples = [
    '<%= config.bin %> <%= command.id %> pve1',
    "<%= config.bin %> <%= command.id %> pve1 --jq '.[] | select(.daysLeft < 30) | .file'",
  ]
  static override args = nodeArgument

  protected override readonly nameKey = 'file'
  protected readonly noun = 'certificates'
  protected readonly columns = [
    {key: 'node', default: false},
    {key: 'file'},
    {key: 'subject'},
    {key: 'issuer', default: false},
    {key: 'names', format: asList, default: false},
    {key: 'notBefore', format: asTime, default: false},
    {key: 'notAfter', header: 'VALID UNTIL', format: asTime},
    {key: 'daysLeft', align: 'right' as const},
    {key: 'keyType', default: false},
    {key: 'keyBits', default: false},
    {key: 'fingerprint'},
  ]

  protected async fetch(_flags: unknown, args: NodeArgument) {
    const node = this.unwrap(await nodeOf(args, await this.pve()))
    const nodes = await this.use(NodeInfoService)
    return nodes.certificates(node)
  }
}
