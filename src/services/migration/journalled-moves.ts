import {err, ok, type Result} from 'neverthrow'
import type {ClusterResources} from '../../domain/cluster/resources.js'
import {fail, failureExitCode, failure, type Failure} from '../../domain/failure.js'
import {guestLabel, type Guest, type GuestRef} from '../../domain/guest.js'
import {memoryObstacle} from '../../domain/migration/check.js'
import {withState, type DrainStepState} from '../../domain/migration/journal.js'
import type {MoveMode} from '../../domain/migration/plan.js'
import {takesMemory} from '../../domain/placement/facts.js'
import type {PlacementPolicy} from '../../domain/placement/reach.js'
import type {Pve} from '../../repositories/pve.js'
import {PowerService} from '../guest/power.js'
import {checkCanRestart} from '../guest/quorum.js'
import {checkDeadline, type WaitOptions} from '../operation/wait-options.js'
import {Service} from '../service.js'
import type {JournalKeeper} from './journal.js'
import {MigrateService} from './migrate.js'
import {DrainWatch} from './watch.js'

/** A move that is recorded before it starts. */
export interface JournalledMove extends GuestRef {
  readonly from: string
  readonly to: string
  readonly manner: MoveMode
  readonly memoryBytes: number
  readonly copies: boolean
  /** True if an earlier run may have started the move, so that the guest's current node can be the result of that. */
  readonly begun: boolean
  /** The step's state in the journal during the move. `undone` is its state after a failure that changed nothing. */
  readonly before: DrainStepState
  readonly undone: DrainStepState
}

/** Settings that all moves of a run have in common. */
interface MoveSettings {
  readonly keeper: JournalKeeper
  readonly waitOptions: WaitOptions
  readonly policy: PlacementPolicy
}

/** Moves, starts and shuts down guests. Each step is recorded in the journal first, and all preconditions are checked again. */
export class JournalledMoves extends Service {
  /** Guests that are being moved, by VMID. */
  private readonly coming = new Map<number, Pick<JournalledMove, 'memoryBytes' | 'to'>>()

  private readonly mover = this.pve.service(MigrateService)
  private readonly powers = this.pve.service(PowerService)
  private readonly watch = this.pve.service(DrainWatch)

  constructor(
    pve: Pve,
    private readonly settings: MoveSettings,
  ) {
    super(pve)
  }

  /**
   * Moves a guest.
   * @returns its current node; undefined if it was deleted
   */
  async move(request: JournalledMove): Promise<Result<string | undefined, Failure>> {
    const now = await this.find(request.vmid)
    if (now.isErr()) return err(now.error)

    const guest = now.value.guests.find(({type, vmid}) => vmid === request.vmid && type === request.type)
    if (guest === undefined) return ok(undefined)
    if (guest.node !== request.from) {
      if (request.begun || guest.node === request.to) return this.arrived(guest, request)
      return err(movedByOthers(guest, request))
    }

    const lack = memoryObstacle(
      now.value,
      request.to,
      request.memoryBytes,
      this.comingTo(request.to, now.value),
      this.settings.policy,
    )
    if (lack !== undefined) {
      return fail('no-capacity', `cannot move ${guestLabel(guest)} to ${request.to}: ${lack}`, {
        details: {vmid: guest.vmid, node: guest.node, target: request.to},
      })
    }

    this.coming.set(request.vmid, request)
    const done = await this.send(guest, request)
    this.coming.delete(request.vmid)
    return done
  }

  /**
   * Memory of guests that are being moved to a node and not listed there yet, in bytes. A guest is listed on its new node some
   * seconds before its move ends.
   */
  private comingTo(node: string, {guests}: Pick<ClusterResources, 'guests'>): number {
    const listedVmids = new Set(
      guests.filter((guest) => guest.node === node && takesMemory(guest)).map(({vmid}) => vmid),
    )
    return [...this.coming].reduce(
      (sum, [vmid, {memoryBytes, to}]) => sum + (to === node && !listedVmids.has(vmid) ? memoryBytes : 0),
      0,
    )
  }

  /** Shuts a guest down, or starts it when it returns. */
  async power(
    verb: 'shutdown' | 'start',
    who: Pick<Guest, 'name' | 'type' | 'vmid'>,
    node: string,
    before: DrainStepState,
  ): Promise<Result<void, Failure>> {
    const now = await this.find(who.vmid)
    if (now.isErr()) return err(now.error)

    const guest = now.value.guests.find(({type, vmid}) => vmid === who.vmid && type === who.type)
    if (guest === undefined) return ok(undefined)
    if (guest.node !== node) return err(movedByOthers(guest, {from: node}))

    const restartable = verb === 'shutdown' ? await checkCanRestart(this.pve, guest) : ok()
    if (restartable.isErr()) return restartable

    const noted = this.settings.keeper.change((journal) => withState(journal, who.vmid, before))
    if (noted.isErr()) return noted

    const done = await this.powers.power(verb, guest, {}, this.settings.waitOptions)
    if (done.isOk()) return ok(undefined)
    return err((await this.watch.classifyFailure(done.error, guest, verb === 'shutdown')).failure)
  }

  private async find(vmid: number) {
    const waitFailure = checkDeadline(this.settings.waitOptions, this.clock, 'the preceding guests')
    if (waitFailure !== undefined) return err(waitFailure)

    const quorum = await this.watch.quorum()
    return quorum.isErr() ? err(quorum.error) : this.watch.settled(new Set([vmid]), this.settings.waitOptions)
  }

  private async send(guest: Guest, request: JournalledMove): Promise<Result<string | undefined, Failure>> {
    const noted = this.settings.keeper.change((journal) => withState(journal, request.vmid, request.before))
    if (noted.isErr()) return err(noted.error)

    const moved = await this.mover.move(
      guest,
      // The plan has already checked the free space.
      {
        target: request.to,
        restart: true,
        localDisks: request.copies,
        overcommit: true,
        deletesSeries: this.settings.policy.deletesSeries === true,
      },
      this.settings.waitOptions,
    )
    if (moved.isOk()) return this.arrived(guest, request, moved.value.node)

    const {failure: judged, node} = await this.watch.classifyFailure(moved.error, guest, guest.status === 'running')
    // If the guest is known to be unchanged, there is nothing to undo later.
    const asBefore = failureExitCode(judged) === EXIT_REFUSED && judged.kind !== 'no-quorum' && node === request.from
    if ((asBefore || wasForbidden(judged)) && !request.begun) {
      const undone = this.settings.keeper.change((journal) => withState(journal, request.vmid, request.undone))
      if (undone.isErr()) return err(undone.error)
    }

    return err(judged)
  }

  /** Starts a container whose move was interrupted between its shutdown and its start. */
  private async arrived(
    guest: Guest,
    {begun, manner: mode}: JournalledMove,
    node = guest.node,
  ): Promise<Result<string, Failure>> {
    if (!begun || mode !== 'restart') return ok(node)

    const started = await this.powers.power('start', {...guest, node}, {}, this.settings.waitOptions)
    if (started.isOk()) return ok(node)
    return err((await this.watch.classifyFailure(started.error, guest, false)).failure)
  }
}

const EXIT_REFUSED = failureExitCode(failure('refused', ''))

/** True if the login was not allowed to send the request. With a UPID, a task may have changed something. */
function wasForbidden({kind, upid}: Failure): boolean {
  return (kind === 'permission' || kind === 'authentication') && upid === undefined
}

function movedByOthers(guest: Guest, {from, to}: {readonly from: string; readonly to?: string}): Failure {
  const planned = to === undefined ? '' : ` (planned: ${to})`
  return failure('refused', `${guestLabel(guest)} was moved from ${from} to ${guest.node} by another user${planned}`, {
    details: {reason: 'moved-by-others', vmid: guest.vmid, node: guest.node, from},
  })
}
