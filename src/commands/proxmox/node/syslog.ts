import {Flags} from '@oclif/core'
import {BaseCommand} from '../../../cli/base-command.js'
import {CommandError} from '../../../cli/command-error.js'
import {countFlag, textFlag} from '../../../cli/flags.js'
import {nodeArgument, nodeOf} from '../../../cli/node/argument.js'
import {defined} from '../../../domain/defined.js'
import {failure} from '../../../domain/failure.js'
import {NodeInfoService} from '../../../services/node/info.js'

/** A flag for a time in the time zone of the node, as the API expects it. */
const nodeTimeFlag = (description: string) =>
  Flags.custom<string>({
    helpValue: '"YYYY-MM-DD [HH:MM[:SS]]"',
    async parse(text, _context, {name}) {
      if (/^\d{4}-\d{2}-\d{2}( \d{2}:\d{2}(:\d{2})?)?$/.test(text)) return text

      throw new CommandError(
        failure('usage', `--${name}: invalid time "${text}"`, {hint: 'use e.g. "2026-11-21 08:00" or 2026-11-21'}),
      )
    },
  })({description})

export default class NodeSyslog extends BaseCommand {
  static override summary = 'Show the system log (journal) of a node.'
  static override description =
    "By default, the command shows the most recent log lines. With --since, --until or --service, the command shows the earliest matching log lines instead of the most recent. All times in the system log are in the node's time zone."
  static override examples = [
    '<%= config.bin %> <%= command.id %> pve1 --limit 20',
    '<%= config.bin %> <%= command.id %> pve1 --since "2026-11-21 08:00"',
    '<%= config.bin %> <%= command.id %> pve1 --service pveproxy --since 2026-11-21 --jq ".lines[]"',
  ]
  static override args = nodeArgument
  static override flags = {
    since: nodeTimeFlag('Show log lines from this time on.'),
    until: nodeTimeFlag('Show log lines up to this time.'),
    service: textFlag('Show only the log lines of this system service, e.g. pveproxy.', 'SERVICE'),
    limit: countFlag({default: 500, description: 'Maximum number of log lines to show.', max: 50_000}),
  }

  async run() {
    const {args, flags} = await this.parse(NodeSyslog)
    const {limit, service, since, until} = flags
    const node = this.unwrap(await nodeOf(args, await this.pve()))
    const nodes = await this.use(NodeInfoService)
    const lines = await this.unwrap(
      nodes.syslog(node, {
        limit,
        ...defined({service, since, until}),
      }),
    )
    return this.present({node, lines}, {text: lines.join('\n'), verbatim: true})
  }
}
