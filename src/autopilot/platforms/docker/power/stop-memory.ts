import type {ResultAsync} from 'neverthrow'
import type {Failure} from '../../../../domain/failure.js'
import type {Docker} from '../backup/definitions.js'
import {loadProjectMemory, saveProjectMemory} from '../compose/memory.js'
import type {ComposeLocation, Container} from '../compose/types.js'
import {withUsers} from './providers.js'
import {stoppedByHand} from './stopped-by-hand.js'

/**
 * Remembers which containers the autopilot has stopped for a service. Docker cannot tell those from the ones that their
 * owner has stopped, and another process may have to start them.
 */
export class StopMemory {
  /** @param isTemporary true for a restore, to which a stop by `autopilot stop` is one by the owner */
  constructor(
    private readonly location: ComposeLocation,
    private readonly daemon: Docker,
    private readonly isTemporary: boolean,
  ) {}

  add(running: readonly Container[]): void {
    const {stopped = [], stoppedStarts = []} = this.load()
    const memory = {
      stopped: [...new Set([...stopped, ...running.map(({name}) => name)])],
      stoppedStarts: [...new Set([...stoppedStarts, ...running.map(({startedAt}) => startedAt)])],
      isStopTemporary: this.isTemporary,
    }
    saveProjectMemory(this.location, memory, this.daemon.programs)
  }

  clear(): void {
    if (this.load().stopped === undefined) return

    saveProjectMemory(this.location, {stopped: [], stoppedStarts: []}, this.daemon.programs)
  }

  /** Returns the containers that the autopilot has stopped, and that have not been started since. */
  among(containers: readonly Container[]): Container[] {
    const {stopped = [], stoppedStarts = []} = this.load()
    return containers.filter(
      ({name, startedAt, status}) =>
        stopped.includes(name) && (status === 'created' || stoppedStarts.includes(startedAt)),
    )
  }

  /**
   * Returns the members that their owner has stopped, and those that cannot run without them. Fails like
   * `Programs.run`.
   */
  stoppedByOwner(members: readonly Container[]): ResultAsync<Container[], Failure> {
    const ours = this.among(members)
    const others = members.filter((container) => !ours.includes(container))
    return stoppedByHand(others, this.daemon).map((stopped) => withUsers(stopped, members))
  }

  private load(): ReturnType<typeof loadProjectMemory> {
    const memory = loadProjectMemory(this.location, this.daemon.programs)
    return this.isTemporary && memory.isStopTemporary !== true ? {} : memory
  }
}
