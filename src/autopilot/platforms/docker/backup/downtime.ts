import {err, ok, safeTry, type ResultAsync} from 'neverthrow'
import type {Failure} from '../../../../domain/failure.js'
import {ignoreFailure} from '../../../../domain/minor-failure.js'
import type {PathSelection} from '../../../core/drivers/path-selection.js'
import type {LeftStopped} from '../../../core/drivers/restorer.js'
import {isAwaitedJob} from '../compose/dependencies.js'
import type {ComposeLocation, Container} from '../compose/types.js'
import {StopMemory} from '../power/stop-memory.js'
import {
  finishStop,
  hostContainers,
  resumeUsers,
  startContainers,
  stopContainers,
  stopObstacle,
} from '../power/stop-start.js'
import {markStoppedByHand} from '../power/stopped-by-hand.js'
import {isMember} from './create.js'
import type {Docker} from './definitions.js'
import type {ApplicationRecord} from './record.js'

/** The stop of an application for a restore, and what must run again afterwards. */
export class Downtime {
  /** The containers that ran before `stop`, also if stopping them has failed halfway. */
  private readonly stopped: Container[] = []

  private constructor(
    private readonly record: ApplicationRecord,
    private readonly daemon: Docker,
    private readonly memory: StopMemory,
    /** The members that their owner had stopped, and that stay stopped. */
    readonly left: readonly Container[],
    readonly leftStopped: LeftStopped | undefined,
  ) {}

  /** Changes nothing. Fails with a `stopObstacle`, or like `Programs.run`. */
  static plan(
    {location, members, record}: {location: ComposeLocation; members: readonly Container[]; record: ApplicationRecord},
    selection: PathSelection | undefined,
    daemon: Docker,
  ): ResultAsync<Downtime, Failure> {
    return safeTry(async function* () {
      const obstacle = stopObstacle(members, yield* hostContainers(daemon), daemon)
      if (obstacle !== undefined) return err(obstacle)

      const memory = new StopMemory(location, daemon, true)
      const left = selection?.staysStopped === undefined ? yield* memory.stoppedByOwner(members) : []
      const labelSets = members.map(({labels}) => labels)
      const isDone = ({isFinishedJob, service = '', status}: Container): boolean =>
        isFinishedJob === true || (status === 'exited' && isAwaitedJob(service, labelSets))
      const extent = members.every((member) => left.includes(member) || isDone(member)) ? 'all' : 'some'
      return ok(new Downtime(record, daemon, memory, left, left.length === 0 ? undefined : extent))
    })
  }

  /** True for a container that stays stopped, or has replaced one. */
  isLeft({name, service}: Container): boolean {
    return this.left.some((other) => other.name === name || (service !== undefined && other.service === service))
  }

  /** Fails like `stopContainers`. */
  stop(): ResultAsync<void, Failure> {
    return stopContainers(
      (container) => isMember(this.record, container),
      this.daemon,
      (running) => {
        this.stopped.push(...running)
        this.memory.add(running)
      },
    )
  }

  /** Returns the containers to their state before `stop`, even after an interruption. Fails like `Programs.run`. */
  resume(): ResultAsync<void, Failure> {
    const {memory, stopped} = this
    const daemon = {...this.daemon, programs: this.daemon.programs.uninterruptible()}
    return safeTry(async function* () {
      ignoreFailure(await finishStop(stopped, daemon), 'the start reports what matters')
      yield* startContainers(stopped, daemon)
      memory.clear()
      return ok()
    })
  }

  /** Makes sure that the replacements of the containers in `left` are stopped too. Fails like `stopContainers`. */
  keepStopped(): ResultAsync<void, Failure> {
    const {daemon, record} = this
    const isLeft = (container: Container): boolean => isMember(record, container) && this.isLeft(container)
    // Unraid starts the containers that it creates.
    return stopContainers(isLeft, daemon)
      .andThen(() => hostContainers(daemon))
      .map((all) => markStoppedByHand(all.filter(isLeft), all, daemon))
  }

  /** Returns the containers of other applications that this restore has stopped, or an interrupted one. */
  stoppedUsers(): ResultAsync<Container[], Failure> {
    return hostContainers(this.daemon).map((all) => {
      const earlier = this.memory.among(all).filter(({id}) => !this.stopped.some((other) => other.id === id))
      return [...this.stopped, ...earlier].filter((container) => !isMember(this.record, container))
    })
  }

  /** Starts the `stoppedUsers`, once the application runs again. Fails like `Programs.run`. */
  end(users: readonly Container[]): ResultAsync<void, Failure> {
    return resumeUsers(users, this.daemon).map(() => this.memory.clear())
  }
}
