import {Flags} from '@oclif/core'
import {BaseCommand} from '../../../cli/base-command.js'
import {runChange} from '../../../cli/change.js'
import {recordFileOf} from '../../../cli/cluster-power/record-file.js'
import {stageLines} from '../../../cli/cluster-power/stage-lines.js'
import {confirmFlags, dryRunFlag, durationFlag, waitFlags} from '../../../cli/flags.js'
import {thisMachine} from '../../../cli/process/this-machine.js'
import {EXIT_CODES} from '../../../domain/failure.js'
import {guestLabel} from '../../../domain/guest.js'
import {homelab, joinProse, prose, type Prose} from '../../../domain/text/advice.js'
import {formatDuration} from '../../../domain/time/duration.js'
import {
  ClusterShutdownService,
  type ClusterShutdown,
  type ShutdownPreview,
} from '../../../services/cluster-power/shutdown.js'

const HA_TEXTS = {disarm: 'HA will be disarmed', disable: 'HA guests will be stopped through HA, and disabled'}

export default class ClusterShutdownCommand extends BaseCommand {
  static override summary = 'Shut down all guests and nodes, e.g. in a power cut.'
  static override description = [
    'Running backups are stopped first. Guests stop in the reverse of their startup order, across all nodes. Guests of equal order stop in parallel, and those that serve a storage stop last. The command then asks all nodes to shut down. It waits only for guests that are left running and need a server on another node. HA stays off until `homelab proxmox cluster start`, which also starts the guests that ran.',
    'The guest that this command runs in is left to its node. So is a locked guest, which its node kills. After a failure, a lock or an offline node, the command continues, and exits with code 9. With --dry-run, that code means that it foresees such a problem.',
  ].join('\n\n')
  static override examples = [
    '<%= config.bin %> <%= command.id %> --dry-run',
    '<%= config.bin %> <%= command.id %> --yes --keep router',
  ]
  static override flags = {
    grace: durationFlag({
      description:
        "Time for each guest to shut down before it is powered off. Overrides the guest's own setting. Default: the guest's configured shutdown timeout, or 60s.",
    }),
    keep: Flags.string({
      description:
        'Stop all guests except this one, e.g. a router, which runs until its node shuts down. Can be repeated.',
      helpValue: 'GUEST',
      multiple: true,
      multipleNonGreedy: true,
      delimiter: ',',
    }),
    'poll-interval': waitFlags['poll-interval'],
    ...dryRunFlag,
    ...confirmFlags,
  }

  /** `cluster start` reverts the changes to HA, and recording them would cost battery time. */
  protected override readonly isRecorded = false
  protected override readonly logsSteps = true

  async run() {
    const {flags} = await this.parse(ClusterShutdownCommand)
    const file = await recordFileOf(this)
    const plan = await this.unwrap(
      new ClusterShutdownService(await this.pve(), file).plan({
        graceSeconds: flags.grace === undefined ? undefined : Math.ceil(flags.grace / 1000),
        keep: flags.keep ?? [],
        machine: thisMachine(),
        run: this.environment.unique(),
      }),
    )
    if (plan === undefined) return this.present({changed: false}, {text: 'the nodes have just been shut down'})
    if (flags['dry-run'] && plan.preview.problems.length > 0) this.endWith(EXIT_CODES.partial)

    return runChange(this, plan, flags, {
      planned: planText,
      done: doneText,
      problems: ({problems}) => problems,
      progress: 'shut down the cluster',
      question: 'Shut down all guests and nodes?',
    })
  }
}

function planText(preview: ShutdownPreview): Prose {
  const {backups, ceph, ha, left, longestSeconds, nodes, problems, stages, waitsFor} = preview
  return joinProse(
    [
      ha && HA_TEXTS[ha],
      ...backups.map(({node}) => `A backup on ${node} will be stopped`),
      ...stageLines('Guests to shut down, in this order:', stages),
      ...left.map((guest) => `${guestLabel(guest)} will be left to ${guest.node}: ${guest.reason}`),
      `Nodes to shut down: ${nodes.join(', ')}`,
      waitsFor.length > 0 && `Nodes with a storage server wait for its clients on ${waitsFor.join(', ')}`,
      `Longest time, if every step reaches its limit: ${formatDuration(longestSeconds)}`,
      ceph && prose`This command does not prepare Ceph. ${ceph}`,
      ...problems.map((problem) => prose`Problem: ${problem}`),
    ],
    '\n',
  )
}

function doneText({left, nodes, stopped}: ClusterShutdown): Prose {
  return joinProse(
    [
      ...stopped.map((guest) => `${guestLabel(guest)} shut down`),
      ...left.map((guest) => `${guestLabel(guest)} left to ${guest.node}: ${guest.reason}`),
      `asked to shut down: ${nodes.join(', ')}`,
      prose`To bring everything back: ${homelab`proxmox cluster start`}`,
    ],
    '\n',
  )
}
