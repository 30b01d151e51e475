import {err, ok, okAsync, ResultAsync, type Result} from 'neverthrow'
import {failure, type Failure} from '../../domain/failure.js'
import {commandTopic, guestLabel, type Guest} from '../../domain/guest.js'
import {guestCommand} from '../../domain/guest/native-command.js'
import type {SnapshotSet} from '../../domain/snapshot/snapshot.js'
import {homelab, prose} from '../../domain/text/advice.js'
import {until} from '../../domain/time/until.js'
import {SnapshotRepository} from '../../repositories/guest/snapshots.js'
import {followingMigration} from '../lookup/follow-guest.js'
import {guestChange, type GuestChange} from '../lookup/guests.js'
import {type Plan, makePlan, type ApplyOptions} from '../operation/plan.js'
import {findLostTask, knownTasks, startTask} from '../operation/repeat.js'
import {pollingOptions, reportAnswer, type WaitOptions} from '../operation/wait-options.js'
import {Service} from '../service.js'
import {TaskService} from '../task/tasks.js'

const POLL_MS = 500

export interface TemplatePreview {
  /** Set if the guest is already a template. */
  readonly status?: 'template'
}

/** Converts guests to templates. */
export class TemplateService extends Service {
  private readonly snapshots = this.pve.repository(SnapshotRepository)
  private readonly tasks = this.pve.service(TaskService)

  /** Plans the conversion, which cannot be undone. The guest must be stopped and have no snapshots. */
  plan(listed: Guest): ResultAsync<Plan<TemplatePreview, GuestChange>, Failure> {
    if (listed.template) {
      return okAsync(
        makePlan<TemplatePreview, GuestChange>({
          preview: {status: 'template'},
          changes: false,
          apply: () => okAsync(guestChange(listed, 'template', false)),
        }),
      )
    }

    const {cluster, guests, snapshots} = this
    return followingMigration(cluster, listed, (guest) =>
      ResultAsync.combine([guests.config(guest), guests.status(guest), snapshots.list(guest)] as const).map((seen) => ({
        guest,
        seen,
      })),
    ).andThen(({guest, seen}): Result<Plan<TemplatePreview, GuestChange>, Failure> => {
      const obstacle = obstacleOf(guest, ...seen)
      if (obstacle !== undefined) return err(obstacle)
      return ok(
        makePlan({
          preview: {},
          destructive: true,
          warnings: machineIdWarnings(guest, seen[0]),
          commands: [{node: guest.node, command: guestCommand(guest.type, 'template', [guest.vmid])}],
          apply: (waitOptions) => new ResultAsync(this.convert(guest, waitOptions)),
        }),
      )
    })
  }

  private async convert(guest: Guest, waitOptions: ApplyOptions): Promise<Result<GuestChange, Failure>> {
    const what = `conversion of ${guestLabel(guest)} to a template`
    const {cluster, guests, tasks} = this
    const {node, type, vmid} = guest
    const task = {node, vmid, type: type === 'qemu' ? 'qmtemplate' : 'vztemplate'}
    const known = await knownTasks(this.pve, task)
    const convert = () => followingMigration(cluster, guest, (located) => guests.convertToTemplate(located))
    const sent = await startTask(this.pve, {...task, known}, convert, waitOptions)
    if (sent.isErr()) return err(sent.error)

    // For a container the server returns no UPID, although a task runs.
    const upid = sent.value ?? (await findLostTask(this.pve, {...task, known}, this.clock.now(), waitOptions.signal))
    if (waitOptions.detach === true) {
      return ok({...guestChange(guest, guest.status, true), ...(upid !== undefined && {upid})})
    }

    if (upid === undefined) {
      return (await this.untilTemplate(guest, what, waitOptions)).map(() => guestChange(guest, 'template', true))
    }

    const ended = await tasks.waitOk(upid, what, waitOptions)
    if (ended.isErr()) return err(ended.error)

    const reached = await this.untilTemplate(guest, what, waitOptions)
    return reached.map(() => ({...guestChange(guest, 'template', true), task: ended.value}))
  }

  private async untilTemplate(guest: Guest, what: string, waitOptions: WaitOptions): Promise<Result<void, Failure>> {
    const {guests, clock: timing} = this
    return until(
      async () => {
        const config = await guests.config(guest)
        reportAnswer(waitOptions, what, config)
        if (config.isErr()) return config.error.kind === 'unreachable' ? undefined : err(config.error)
        return String(config.value['template'] ?? '0') === '1' ? ok(undefined) : undefined
      },
      pollingOptions(waitOptions, timing, POLL_MS, what),
    )
  }
}

/** Proxmox VE resets the machine ID in the clone of a container, but cannot look into a VM. Windows has none. */
function machineIdWarnings(guest: Guest, {ostype}: Readonly<Record<string, unknown>>): string[] {
  if (guest.type !== 'qemu' || String(ostype).startsWith('w')) return []
  return [
    `if ${guestLabel(guest)} has booted, its clones share its machine ID, and can get the same DHCP lease. To reset it, run "cloud-init clean --machine-id" in the VM before its last shutdown, or use "template build --user-data" instead`,
  ]
}

function obstacleOf(
  guest: Guest,
  config: Readonly<Record<string, unknown>>,
  status: string,
  set: SnapshotSet,
): Failure | undefined {
  const label = guestLabel(guest)
  const tool = commandTopic(guest.type)
  const details = {vmid: guest.vmid, node: guest.node}
  const snapshots = set.snapshots.map(({name}) => name)
  if (config['lock'] !== undefined) {
    return failure('locked', `${label} is locked (${String(config['lock'])})`, {
      hint: prose`To see running tasks: ${homelab`proxmox task list`}`,
      details: {...details, reason: 'guest-locked', lock: String(config['lock'])},
    })
  }

  if (status !== 'stopped') {
    return failure('conflict', `${label} is ${status}: only stopped guests can be converted`, {
      hint: prose`Shut it down first: ${homelab`proxmox ${tool} shutdown ${guest.vmid}`}`,
      details: {...details, reason: 'is-running', status},
    })
  }

  if (snapshots.length > 0) {
    return failure('conflict', `${label} has snapshots, which a template cannot have: ${snapshots.join(', ')}`, {
      hint: prose`Delete them first, or convert a full clone instead: ${homelab`proxmox ${tool} clone ${guest.vmid} NAME`}`,
      details: {...details, reason: 'has-snapshots', snapshots},
    })
  }

  return undefined
}
