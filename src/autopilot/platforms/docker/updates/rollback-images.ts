import {createHash} from 'node:crypto'
import {ok, safeTry, type ResultAsync} from 'neverthrow'
import type {Failure} from '../../../../domain/failure.js'
import {timeOfRun} from '../../../core/settings/run.js'
import type {RollbackPoint} from '../../../core/settings/update.js'
import {keptImageMark, keptImages, type Container} from '../compose/types.js'
import {familiarName, isKeptName} from '../image-names.js'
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

  /** Saves the current image of each container, and the name under which it runs. */
  save(run: string, containers: readonly Container[]): ResultAsync<RollbackPoint, Failure> {
    const markOf = ({service = ''}: Container): string => this.imageName(service, run)
    const tagsOf = (container: Container): [string, string][] => [
      [this.nameMark(container.service ?? '', container.imageName, run), container.image],
      [markOf(container), container.image],
    ]
    // An interrupted attempt of this run may have saved images already. Keep those, because they predate the update.
    return this.store
      .idsOf(containers.map((container) => markOf(container)))
      .map((saved) => containers.filter((container) => !saved.has(markOf(container))))
      .andThen((missing) => this.store.tag(new Map(missing.flatMap((container) => tagsOf(container)))))
      .map(() => this.rollbackPoint(run))
  }

  /**
   * Returns the name under which a service ran its saved image, if that is `name` or one that still points at the image.
   * @param name the name in the service's definition
   */
  oldName(
    run: string,
    service: string,
    {id, name}: {readonly id: string; readonly name: string},
  ): ResultAsync<string | undefined, Failure> {
    return this.store
      .tagsOf(id)
      .map((tags) => [name, ...tags].find((candidate) => tags.includes(this.nameMark(service, candidate, run))))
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

  /**
   * Removes the tags of a run, and deletes the images that nothing else uses.
   * @param isNeeded tells whether a container or a definition has the kept name of an image
   */
  delete(run: string, isNeeded: (keptName: string) => boolean): ResultAsync<void, Failure> {
    const {store} = this
    const pattern = this.pattern(run)
    return safeTry(async function* () {
      const names = yield* store.namesMatching(pattern)
      const ids = new Set((yield* store.idsOf(names)).values())
      for (const id of ids) names.push(...(yield* store.tagsOf(id)).filter((tag) => isKeptName(tag) && !isNeeded(tag)))

      yield* store.untag(names)
      yield* store.deleteUnused([...ids])
      return ok()
    })
  }

  /** A tag cannot contain another image name, so this one has its hash. */
  private nameMark(service: string, name: string, run: string): string {
    const hash = createHash('sha256')
      .update(`${service} ${familiarName(name)}`)
      .digest('hex')
    return this.imageName(`name--${hash.slice(0, 16)}`, run)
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
