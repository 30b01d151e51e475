import {ok, safeTry, type ResultAsync} from 'neverthrow'
import type {Failure} from '../../../../domain/failure.js'
import {timeOfRun} from '../../../core/settings/run.js'
import type {RollbackPoint} from '../../../core/settings/update.js'
import {keptImageMark, keptImages, type Container} from '../compose/types.js'
import type {ImageStore} from './image-store.js'

/** Image IDs by Compose service. */
export type ServiceImages = ReadonlyMap<string, string>

/**
 * The images that containers ran before an update. Each is tagged `homelab-kept/OWNER/SERVICE:RUN`, so a rollback needs
 * nothing but the Docker host. All methods fail like `Programs.run`.
 */
export class RollbackImages {
  constructor(
    private readonly store: ImageStore,
    /** The stored name of the autopilot service that the containers belong to. */
    private readonly owner: string,
  ) {}

  /** Saves the current image of each container. */
  save(run: string, containers: readonly Container[]): ResultAsync<RollbackPoint, Failure> {
    const tags = new Map(containers.map(({image, service = ''}) => [this.imageName(service, run), image]))
    // An interrupted attempt of this run may have saved images already. Keep those, because they predate the update.
    return this.store
      .idsOf([...tags.keys()])
      .map((saved) => new Map([...tags].filter(([name]) => !saved.has(name))))
      .andThen((missing) => this.store.tag(missing))
      .map(() => this.rollbackPoint(run))
  }

  /** Returns the images that a run has saved. Services without a saved image are left out. */
  find(run: string, services: readonly string[]): ResultAsync<ServiceImages, Failure> {
    return this.store.idsOf(services.map((service) => this.imageName(service, run))).map((ids) => {
      const saved = new Map<string, string>()
      for (const service of services) {
        const id = ids.get(this.imageName(service, run))
        if (id !== undefined) saved.set(service, id)
      }

      return saved
    })
  }

  /** Lists the rollback points, newest first. */
  list(): ResultAsync<RollbackPoint[], Failure> {
    return this.store.namesMatching(this.pattern('*')).map((names) => {
      const runs = new Set(names.map((name) => name.slice(name.lastIndexOf(':') + 1)))
      return [...runs].map((run) => this.rollbackPoint(run)).sort((a, b) => b.time - a.time)
    })
  }

  /** Removes the tags of a run, and deletes the images that nothing else uses. */
  delete(run: string): ResultAsync<void, Failure> {
    const {store} = this
    const pattern = this.pattern(run)
    return safeTry(async function* () {
      const names = yield* store.namesMatching(pattern)
      const ids = yield* store.idsOf(names)
      yield* store.untag(names)
      yield* store.deleteUnused([...ids.values()])
      return ok()
    })
  }

  private imageName(service: string, run: string): string {
    return keptImageMark(this.owner, service, run)
  }

  private pattern(run: string): string {
    return `${keptImages(this.owner)}/*:${run}`
  }

  private rollbackPoint(run: string): RollbackPoint {
    return {id: this.pattern(run), run, time: timeOfRun(run)}
  }
}
