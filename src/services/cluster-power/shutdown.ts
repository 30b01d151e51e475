import {err, ok, ResultAsync, type Result} from 'neverthrow'
import {hasPrivilege} from '../../domain/access/permissions.js'
import {dependsOn, powerStages} from '../../domain/cluster-power/order.js'
import {
  HA_OFF_STATES,
  mergeRecords,
  recentlyAsked,
  type RecordedGuest,
  type ShutdownRecord,
  type ShutdownRecordFile,
} from '../../domain/cluster-power/record.js'
import {compact} from '../../domain/compact.js'
import {fail, type Failure} from '../../domain/failure.js'
import {findGuestsByName, guestLabel, guestOnNode, type GuestOnNode} from '../../domain/guest.js'
import type {ThisMachine} from '../../domain/guest/this-machine.js'
import {homelab, prose, type Prose} from '../../domain/text/advice.js'
import {AccessRepository} from '../../repositories/access/access.js'
import {NodePowerRepository} from '../../repositories/node/nodes.js'
import type {Pve} from '../../repositories/pve.js'
import {makePlan, type Plan, type TaskResult} from '../operation/plan.js'
import {retryIfLost} from '../operation/repeat.js'
import type {WaitOptions} from '../operation/wait-options.js'
import {within} from '../operation/within.js'
import {Service} from '../service.js'
import {HaSuspension, type HaFacts} from './ha.js'
import {GuestStopper} from './stop-guest.js'
import {ANSWER_MS, ShutdownSurvey, type ClusterSurvey} from './survey.js'

interface ShutdownRequest {
  /** Default: the guest's own `down` delay, or a minute. */
  readonly graceSeconds: number | undefined
  /** Names or VMIDs of the guests to leave to their nodes. */
  readonly keep: readonly string[]
  readonly machine: ThisMachine
  /** Identifies this run. */
  readonly run: string
}

/** A guest that runs until its node stops it. */
interface LeftGuest extends GuestOnNode {
  readonly reason: string
}

export interface ShutdownPreview {
  /** How HA is kept from moving guests; absent if it has none. */
  readonly ha?: 'disable' | 'disarm'
  /** In their order. The guests of a stage stop at the same time. */
  readonly stages: readonly {readonly guests: readonly GuestOnNode[]}[]
  readonly left: readonly LeftGuest[]
  /** In the order in which they are asked. */
  readonly nodes: readonly string[]
  /** What is already known to go wrong. */
  readonly problems: readonly Prose[]
}

export interface ClusterShutdown extends TaskResult {
  readonly changed: boolean
  /** In the order in which they have stopped. */
  readonly stopped: readonly GuestOnNode[]
  readonly left: readonly LeftGuest[]
  /** The nodes that were asked to shut down. */
  readonly nodes: readonly string[]
  readonly problems: readonly Prose[]
}

/** A shutdown that has been planned. Applying it adds to `left` and `problems`. */
interface Work {
  readonly request: ShutdownRequest
  readonly survey: ClusterSurvey
  readonly record: ShutdownRecord
  readonly ha: HaFacts
  readonly stages: readonly (readonly RecordedGuest[])[]
  /** The guests that keep running, with the reason. */
  readonly left: Map<RecordedGuest, string>
  readonly problems: Prose[]
}

const DEFAULT_GRACE_SECONDS = 60
const INTERRUPTED: Failure = {
  kind: 'interrupted',
  message: 'interrupted before the nodes were shut down',
  hint: prose`To continue: ${homelab`proxmox cluster shutdown`}. To undo it: ${homelab`proxmox cluster start`}`,
}

/** Shuts down all guests and nodes. The battery may be running out, so a failed step is reported and ends nothing. */
export class ClusterShutdownService extends Service {
  private readonly suspension = this.pve.service(HaSuspension)

  constructor(
    pve: Pve,
    private readonly file: ShutdownRecordFile,
  ) {
    super(pve)
  }

  /** Returns no plan if the nodes have just been shut down. Fails only if the cluster cannot be read. */
  plan(request: ShutdownRequest): ResultAsync<Plan<ShutdownPreview, ClusterShutdown> | undefined, Failure> {
    const record = this.file.read().unwrapOr(undefined)
    const isOff = record?.nodes.every(({node}) => recentlyAsked(record, this.clock.now()).includes(node)) === true
    return this.pve
      .service(ShutdownSurvey)
      .read(request.machine)
      .map((survey) => this.planFor(request, survey))
      .orElse((failed) => (failed.kind === 'unreachable' && isOff ? ok(undefined) : err(failed)))
  }

  private async planFor(
    request: ShutdownRequest,
    survey: ClusterSurvey,
  ): Promise<Plan<ShutdownPreview, ClusterShutdown>> {
    const {nodes, resources, running, status} = survey
    const recordedAtMs = this.pve.serverClock.now()
    const record: ShutdownRecord = {version: 1, run: request.run, recordedAtMs, nodes, guests: running, ha: {}}
    const haRead = await within(this.suspension.read(), ANSWER_MS)
    const ha: HaFacts = haRead.unwrapOr({mode: undefined, members: []})
    const hasHa = ha.members.length > 0
    const unknown = request.keep.filter((name) => findGuestsByName(resources.guests, name).length === 0)
    const problems: Prose[] = [
      ...unknown.map((name) => `--keep: there is no guest "${name}"`),
      ...status.members.filter(({online}) => !online).map(({node}) => `${node} is offline, and cannot be shut down`),
      ...survey.gaps,
      ...(haRead.isErr() ? [`the state of HA is unknown: ${haRead.error.message}`] : []),
    ]

    const left = keptGuests(request, survey)
    const stages = powerStages(running, 'stop')
      .map((stage) => withoutLeft(stage, left))
      .filter((stage) => stage.length > 0)
    const work = {request, survey, record, ha, stages, left, problems}
    return makePlan({
      preview: {
        ...(hasHa && {ha: ha.mode === undefined ? ('disable' as const) : ('disarm' as const)}),
        stages: stages.map((guests) => ({guests: guests.map(guestOnNode)})),
        left: leftGuests(work),
        nodes: nodeStages(work, status.answering).flat(),
        problems: [...problems, ...(await this.missingPrivileges(hasHa))],
      },
      warnings: this.warnings(record),
      apply: (options) => new ResultAsync(this.apply(work, options)),
    })
  }

  /** A dry run is the only rehearsal that a UPS script gets, so it has to reveal a login that is too weak. */
  private async missingPrivileges(hasHa: boolean): Promise<string[]> {
    const held = await within(this.pve.repository(AccessRepository).permissions(), ANSWER_MS)
    const needed = {'VM.Audit': '/vms', 'VM.PowerMgmt': '/vms', 'Sys.PowerMgmt': '/nodes'}
    return Object.entries({...needed, ...(hasHa && {'Sys.Console': '/'})})
      .filter(([privilege, path]) => held.isOk() && !hasPrivilege(held.value, path, privilege))
      .map(([privilege, path]) => `this login lacks ${privilege} on ${path}`)
  }

  private warnings(current: ShutdownRecord): Prose[] {
    const earlier = this.file.read().unwrapOr(undefined)
    const {guests, nodes} = mergeRecords(earlier, current)
    const dropped = earlier?.guests.filter(({vmid}) => !guests.some((guest) => guest.vmid === vmid)) ?? []
    const unwakeable = nodes.filter(({wake}) => wake === undefined).map(({node}) => node)
    const setAddress = homelab`proxmox api put ${`/nodes/${unwakeable[0]}/config`} -d wakeonlan=MAC`
    return compact([
      dropped.length > 0 &&
        `the nodes have rebooted since the last shutdown, so these guests leave its list: ${dropped.map(guestLabel).join(', ')}`,
      unwakeable.length > 0 &&
        prose`no MAC address for Wake-on-LAN is set on ${unwakeable.join(', ')}. To let cluster start power a node on: ${setAddress}`,
    ])
  }

  private async apply(work: Work, options: WaitOptions): Promise<Result<ClusterShutdown, Failure>> {
    const {ha, problems} = work
    this.save(work, (earlier) => mergeRecords(earlier, work.record))

    const isDisarmed = await this.suspendHa(work, options)
    const stopped = await this.stopGuests(work, options)
    if (options.signal?.aborted === true) return err(INTERRUPTED)
    if (isDisarmed) {
      const released = await this.suspension.waitForWatchdogs(options)
      if (released.isErr()) problems.push(`HA may reset a node: ${released.error.message}`)
    } else if (ha.members.length > 0) {
      const off = [...stopped, ...work.survey.resources.guests.filter(({status}) => status === 'stopped')]
      const failures = await this.suspension.disable(ha.members, new Set(off.map(({vmid}) => vmid)), options)
      problems.push(...failures.map(({message}) => `HA may move a guest or reset a node: ${message}`))
    }

    const nodes = await this.askNodes(work, options)
    return nodes.map((asked) => ({
      changed: true,
      stopped,
      left: leftGuests(work),
      nodes: asked,
      problems: [...new Set(problems)],
    }))
  }

  /** Changes the record as it is on disk, because another shutdown may be running. */
  private save({problems, record}: Work, change: (saved: ShutdownRecord) => ShutdownRecord): void {
    const written = this.file.write(change(this.file.read().unwrapOr(undefined) ?? record))
    if (written.isErr()) problems.push(`cluster start will not know what to start: ${written.error.message}`)
  }

  /** Records the settings of HA before they change. Returns true if HA is disarmed. */
  private async suspendHa(work: Work, options: WaitOptions): Promise<boolean> {
    const {members, mode} = work.ha
    if (members.length === 0) return false
    if (mode !== undefined) {
      // If HA is disarmed already, that may be the work of an earlier shutdown.
      this.save(work, (saved) => ({...saved, ha: mode === 'ignore' ? {mode, ...saved.ha} : {...saved.ha, mode}}))
      const disarmed = await this.suspension.disarm(mode, options)
      if (disarmed.isOk() || options.signal?.aborted === true) return disarmed.isOk()

      work.problems.push(`HA is not disarmed: ${disarmed.error.message}`)
    }

    this.save(work, (saved) => {
      const states = {...saved.ha.states}
      for (const {sid, state} of members) states[sid] = HA_OFF_STATES.has(state) ? (states[sid] ?? state) : state
      return {...saved, ha: {...saved.ha, states}}
    })
    return false
  }

  private async stopGuests(work: Work, options: WaitOptions): Promise<GuestOnNode[]> {
    const {left, problems, request, stages, survey} = work
    const stopped: GuestOnNode[] = []
    const stop = async (guest: RecordedGuest): Promise<void> => {
      const listed = survey.resources.guests.find(({vmid}) => vmid === guest.vmid)!
      const graceSeconds = request.graceSeconds ?? guest.startup.downSeconds ?? DEFAULT_GRACE_SECONDS
      const result = await this.pve.service(GuestStopper).stop(listed, graceSeconds, options)
      if (result.isOk()) {
        stopped.push(guestOnNode(guest))
      } else {
        left.set(guest, result.error.message)
        problems.push(`${guestLabel(guest)} is left to its node: ${result.error.message}`)
      }
    }

    for (const stage of stages) {
      if (options.signal?.aborted === true) break

      const guests = withoutLeft(stage, left)
      if (guests.length > 0) options.onStep?.({text: `shut down ${guests.map(guestLabel).join(', ')}`})

      await Promise.all(guests.map(stop))
    }

    return stopped
  }

  private async askNodes(work: Work, options: WaitOptions): Promise<Result<string[], Failure>> {
    // The connection may have moved to another node since the plan was made.
    const {answering} = await within(this.cluster.status(), ANSWER_MS).unwrapOr(work.survey.status)
    if (options.signal?.aborted === true) return err(INTERRUPTED)

    const stages = nodeStages(work, answering)
    const asked = new Set(stages.flat())
    const ask = async (node: string): Promise<void> => {
      const request = retryIfLost(() => this.pve.repository(NodePowerRepository).command(node, 'shutdown'))
      const sent = await within(request, ANSWER_MS)
      // A node may be off before its response arrives.
      if (sent.isOk() || sent.error.kind === 'outcome-unknown') return

      asked.delete(node)
      work.problems.push(`${node} may still be running: ${sent.error.message}`)
    }

    // This process ends with its node, so the record comes first, and a signal must not stop the last requests.
    const endCritical = options.onCritical?.('some nodes have not been asked to shut down')
    const record = () => this.save(work, (saved) => ({...saved, asked: {nodes: [...asked], atMs: this.clock.now()}}))
    record()
    for (const nodes of stages) await Promise.all(nodes.map(ask))

    record()
    endCritical?.()
    return asked.size > 0
      ? ok([...asked])
      : fail('refused', `no node was shut down: ${work.problems.map(String).join('; ')}`)
  }
}

/** The guests that are left to their nodes on purpose, with the reason. */
function keptGuests({keep}: ShutdownRequest, {own, running}: ClusterSurvey): Map<RecordedGuest, string> {
  const kept = new Map<RecordedGuest, string>()
  for (const guest of keep.flatMap((name) => findGuestsByName(running, name))) kept.set(guest, 'named by --keep')

  for (const guest of running.filter(({vmid}) => own.includes(vmid))) kept.set(guest, 'this command runs in it')
  return kept
}

/** Returns the guests of a stage that may stop. A server whose client keeps running is added to `left`. */
function withoutLeft(stage: readonly RecordedGuest[], left: Work['left']): RecordedGuest[] {
  for (const server of stage.filter((guest) => !left.has(guest))) {
    const client = left.keys().find((guest) => dependsOn(guest, server))
    if (client !== undefined) left.set(server, `it serves a disk of ${guestLabel(client)}`)
  }

  return stage.filter((guest) => !left.has(guest))
}

function leftGuests({left}: Work): LeftGuest[] {
  return [...left].map(([guest, reason]) => ({...guestOnNode(guest), reason}))
}

/** Groups the nodes in the order in which they are asked. The later ones carry the requests, or this process. */
function nodeStages({left, request, survey}: Work, answering: string | undefined): string[][] {
  const rank = (node: string): number => {
    const guests = [...left.keys()].filter((guest) => guest.node === node)
    if (node === answering) return 3
    if (node === request.machine.ownName || guests.some(({vmid}) => survey.own.includes(vmid))) return 2
    return guests.length > 0 ? 1 : 0
  }

  const nodes = survey.nodes.map(({node}) => node).toSorted()
  return [0, 1, 2, 3].map((stage) => nodes.filter((node) => rank(node) === stage))
}
