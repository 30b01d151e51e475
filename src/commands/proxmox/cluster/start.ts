import {BaseCommand} from '../../../cli/base-command.js'
import {runChange} from '../../../cli/change.js'
import {recordFileOf} from '../../../cli/cluster-power/record-file.js'
import {sendWake} from '../../../cli/cluster-power/send-wake.js'
import {stageLines} from '../../../cli/cluster-power/stage-lines.js'
import {dryRunFlag, durationFlag, waitFlags} from '../../../cli/flags.js'
import {EXIT_CODES} from '../../../domain/failure.js'
import {guestLabel} from '../../../domain/guest.js'
import {homelab, joinProse, prose, type Prose} from '../../../domain/text/advice.js'
import {ClusterStartService, type ClusterStart, type StartPreview} from '../../../services/cluster-power/start.js'

const TIMEOUT_MS = 10 * 60_000
const NOTHING = 'nothing to start: this user has no unfinished cluster shutdown on this machine'

export default class ClusterStartCommand extends BaseCommand {
  static override summary = 'Wake the nodes, and start the guests that ran before a cluster shutdown.'
  static override description = [
    'The command wakes the nodes that have a MAC address for Wake-on-LAN, and waits for quorum and for the nodes that were up. It starts the guests in their startup order, each once its storages are available. Guests that serve a storage start first. It then puts HA back as it was.',
    'Run it on the same machine and as the same user as `homelab proxmox cluster shutdown`. If something does not come back, the command continues, and exits with code 9. Run it again to start the remaining guests. Elsewhere, it only wakes the nodes, and exits with code 9 if HA is off.',
  ].join('\n\n')
  static override examples = ['<%= config.bin %> <%= command.id %>', '<%= config.bin %> <%= command.id %> --timeout 3m']
  static override flags = {
    timeout: durationFlag({
      description:
        'Maximum time to wait for the nodes, and for each storage. The command then continues without them, but exits with code 124 if there is no quorum. Default: 10m.',
      env: 'HOMELAB_TIMEOUT',
      helpGroup: 'Waiting',
    }),
    'poll-interval': waitFlags['poll-interval'],
    ...dryRunFlag,
  }

  /** Undoing the changes to HA would turn it off again. */
  protected override readonly isRecorded = false

  protected override readonly logsSteps = true

  async run() {
    const {flags} = await this.parse(ClusterStartCommand)
    const file = await recordFileOf(this)
    const service = new ClusterStartService(await this.pve(), {file, sendWake, timeoutMs: flags.timeout ?? TIMEOUT_MS})
    const plan = await this.unwrap(service.plan())
    if (flags['dry-run'] && plan.preview.problems.length > 0) this.endWith(EXIT_CODES.partial)

    return runChange(this, plan, flags, {
      planned: planText,
      done: doneText,
      problems: ({problems}) => problems,
      progress: 'start the cluster',
    })
  }
}

function planText({changed, nodes, problems, restoresHa, stages}: StartPreview): Prose {
  if (!changed && problems.length === 0) return NOTHING
  return joinProse(
    [
      nodes.length > 0 && `Nodes to wake: ${nodes.join(', ')}`,
      ...stageLines('Guests to start unless they run, in this order:', stages),
      restoresHa && 'HA will be put back as it was',
      ...problems.map((problem) => prose`Problem: ${problem}`),
    ],
    '\n',
  )
}

function doneText({changed, notStarted, problems, restoredHa, running, started, woken}: ClusterStart): Prose {
  if (!changed && running.length + problems.length === 0) return NOTHING
  return joinProse(
    [
      woken.length > 0 && `sent Wake-on-LAN to ${woken.join(', ')}`,
      running.length > 0 && `already running: ${running.map(guestLabel).join(', ')}`,
      ...started.map((guest) => `${guestLabel(guest)} started`),
      restoredHa && 'HA is back as it was',
      notStarted.length > 0 &&
        prose`not started: ${notStarted.map(guestLabel).join(', ')}\nTo try again: ${homelab`proxmox cluster start`}`,
    ],
    '\n',
  )
}
