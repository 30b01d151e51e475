import {err, ok, Result, safeTry, type ResultAsync} from 'neverthrow'
import {compact} from '../../../../domain/compact.js'
import {fail, type Failure} from '../../../../domain/failure.js'
import type {Clock} from '../../../../domain/time/clock.js'
import type {Programs} from '../../../core/programs/program.js'
import type {HealthCheck} from '../../../core/settings/health-check.js'
import {storedName, type ServiceSettings} from '../../../core/settings/settings.js'
import type {TagEditor} from '../../../core/settings/tag-change.js'
import {
  savedFilesText,
  startTimeoutOf,
  type AgedUpdates,
  type AgeRule,
  type Applied,
  type AvailableUpdate,
  type Baseline,
  type DataLoss,
  type ProbeFailure,
  type RollbackEffects,
  type RollbackPoint,
  type SavedFiles,
  type Updater,
} from '../../../core/settings/update.js'
import {waitingImages, type ComposeService, type Container} from '../compose/types.js'
import {familiarName, type OldImage} from '../image-names.js'
import {pruneArchives} from '../layer/archive.js'
import {withUsers} from '../power/providers.js'
import {hostContainers} from '../power/stop-start.js'
import {stoppedServices} from '../power/stopped-by-hand.js'
import {baselineOf, StackHealth, testsApplication} from './health.js'
import {ageImages, describeImage, downgradeReason, type ChangedImage} from './image-age.js'
import {ImageStore, type ImageIds} from './image-store.js'
import {digestImages, isUpdatable, outdatedImages, pinnedImages, pullImages, uncheckedImages} from './pull.js'
import {layerWarnings, lossesOfUpdate, saveReplacedFiles, type DataContext} from './replaced-data.js'
import {RollbackImages, type ServiceImages} from './rollback-images.js'
import type {Stack} from './stack.js'
import {outdatedContainers, switchImages, type ImageChange} from './switch.js'

const IMAGE_ID = /^sha256:\w+$/

/**
 * Updates containers to the newest images in their registries. One instance serves one update run, in these steps:
 *
 * 1. `available` pulls the newest images, and leaves the containers alone.
 * 2. `applyAge` holds back images that are younger than `min_age`, or older than the running ones.
 * 3. `dataLosses` accounts for the data of the containers that would be replaced.
 * 4. `saveFiles` saves their other files, and `createRollbackPoint` tags the current images.
 * 5. `apply` recreates the containers with the new images.
 * 6. `probe` checks that they come up, and stay up.
 * 7. `rollBack` recreates them with the images of step 4, if the update has failed.
 *
 * A resumed run or a manual rollback starts at a later step, with a new instance.
 */
export class ImageUpdates implements Updater {
  readonly #name: string
  readonly #stack: Stack
  readonly #daemon: DataContext
  readonly #clock: Clock
  readonly #waitingRepository: string
  readonly #store: ImageStore
  readonly #rollbackImages: RollbackImages
  readonly #health: StackHealth
  /** The result of `available`, so that `applyAge` and `apply` work on the images that it has reported. */
  #lastCheck: {readonly newest: ImageIds; readonly outdated: readonly ChangedImage[]} | undefined
  /** The services that the user has stopped. They are determined only once, because the update may stop others. */
  #stopped: readonly string[] | undefined
  #registryImages: readonly string[] = []

  constructor(
    service: Pick<ServiceSettings, 'host' | 'ignoredContainers' | 'name' | 'notBackedUp' | 'update'>,
    stack: Stack,
    programs: Programs,
    clock: Clock,
  ) {
    this.#name = service.name
    this.#stack = stack
    this.#daemon = {host: service.update?.host ?? service.host, programs, waived: service.notBackedUp ?? []}
    this.#clock = clock
    this.#waitingRepository = waitingImages(storedName(service))
    this.#store = new ImageStore(this.#daemon.host, programs)
    this.#rollbackImages = new RollbackImages(this.#store, storedName(service))
    this.#health = new StackHealth(stack, clock, {
      daemon: this.#daemon,
      timeoutMs: startTimeoutOf(service),
      ignored: service.ignoredContainers ?? [],
    })
  }

  get tags(): TagEditor | undefined {
    return this.#stack.tags
  }

  get startTimeoutMs(): number {
    return this.#health.timeoutMs
  }

  get replacedCheck(): string | undefined {
    return this.#stopped?.length ? 'compose' : undefined
  }

  get registryImages(): readonly string[] {
    return this.#registryImages
  }

  async available(): Promise<Result<readonly AvailableUpdate[], Failure>> {
    return safeTry(
      async function* (this: ImageUpdates) {
        const {services, stopped} = yield* this.#readServices()
        const containers = yield* await this.#stack.containers()
        const {local, newest} = yield* pullImages(this.#store, services, containers, this.#stack.pullHint)
        const outdated = outdatedImages(services, containers, newest)
        this.#lastCheck = {newest, outdated}
        this.#registryImages = [...newest.keys(), ...digestImages(services, containers)]
        const updates = yield* this.#describe(outdated)
        const unchecked = [...uncheckedImages(services, containers, local), ...stopped.map(uncheckedService)]
        return ok([...updates, ...pinnedImages(newest), ...unchecked])
      }.bind(this),
    )
  }

  async applyAge(found: readonly AvailableUpdate[], rule: AgeRule): Promise<Result<AgedUpdates, Failure>> {
    return safeTry(
      async function* (this: ImageUpdates) {
        const outdated = this.#lastCheck?.outdated ?? []
        const seenIds = rule.sightings.map(({version}) => version).filter((id) => IMAGE_ID.test(id))
        const existing = yield* this.#store.idsOf(seenIds)
        const builds = yield* this.#store.buildsOf([...existing.values(), ...imageIdsOf(outdated)])
        const {sightings, updates} = ageImages(outdated, builds, rule)
        // A pulled image may have to wait for `min_age` before it is installed. Give it its own tag, so that it is not
        // deleted if a newer image is pulled in the meantime.
        const waiting = rule.minAgeMs > 0 ? compact(updates.map(({imageId}) => imageId)) : []
        yield* this.#store.keepOnly(this.#waitingRepository, waiting)
        const unchecked = found.filter(({state}) => state !== undefined)
        return ok({sightings, updates: [...updates, ...unchecked]})
      }.bind(this),
    )
  }

  async dataLosses(updates?: readonly AvailableUpdate[]): Promise<Result<readonly DataLoss[], Failure>> {
    const images = updates && new Map(updates.map(({imageId, name}) => [name, imageId]))
    return this.#readServices().andThen(({services}) => this.#lossesOf(services, images))
  }

  checkRecreatable(): Promise<Result<unknown, Failure>> {
    return this.#stack.read('update')
  }

  builtAt(image: string): Promise<number | undefined> {
    return safeTry(
      async function* (this: ImageUpdates) {
        const {services} = yield* await this.#stack.read()
        const containers = yield* await this.#stack.containers()
        const users = services.filter((service) => service.image === image)
        const builds = yield* this.#store.buildsOf(compact(users.map(({name}) => currentImageOf(name, containers))))
        return ok(builds.values().next().value?.builtAt)
      }.bind(this),
    ).unwrapOr(undefined)
  }

  async saveFiles(updates: readonly AvailableUpdate[]): Promise<Result<SavedFiles | undefined, Failure>> {
    const newer = new Map(
      [...(this.#lastCheck?.newest ?? [])].filter(([image]) => updates.some(({name}) => name === image)),
    )
    return this.#readServices().andThen(({services}) => this.#save({services, newer, older: new Map()}))
  }

  async pruneSavedFiles(): Promise<Result<unknown, Failure>> {
    return pruneArchives(this.#clock.now(), this.#daemon)
  }

  async baseline(): Promise<Result<Baseline, Failure>> {
    return (await this.#stack.containers()).map((containers) => baselineOf(containers))
  }

  async createRollbackPoint(run: string): Promise<Result<RollbackPoint | undefined, Failure>> {
    return safeTry(
      async function* (this: ImageUpdates) {
        const {services, stopped} = yield* this.#readServices('update')
        const containers = yield* await this.#stack.containers()
        if (containers.length === 0) return ok(undefined)

        yield* (await this.#stack.checkOutsiders?.(this.#lastCheck?.newest ?? new Map())) ?? ok()

        // A container whose image is gone cannot be rolled back. That only matters if the update replaces it.
        const replaced = services.filter(
          ({image}) => isUpdatable(image) && this.#lastCheck?.newest.has(image) !== false,
        )
        const updated = containers
          .filter(({service = ''}) => !stopped.includes(service))
          .filter(({imageSource, service = ''}) => imageSource !== undefined || namesOf(replaced).includes(service))
        return this.#rollbackImages.save(run, updated)
      }.bind(this),
    )
  }

  async apply(run: string, again = false, only?: readonly AvailableUpdate[]): Promise<Result<Applied, Failure>> {
    return safeTry(
      async function* (this: ImageUpdates) {
        const {services, stopped} = yield* this.#readServices('update', run)
        const newer = only === undefined ? yield* this.#newestImages(services) : chosenImages(only)
        // A resumed update may have pulled other images than those that were accounted for.
        const [loss] = again ? yield* this.#lossesOf(services, newer) : []
        if (loss !== undefined) return fail('refused', loss.problem, {hint: loss.hint})

        const held = only === undefined ? [] : services.filter(({image = ''}) => !newer.has(image))
        const older = currentImages(held, yield* await this.#stack.containers())
        // The old containers have kept running since the first attempt saved their files.
        const saved = again ? yield* this.#save({services, newer, older}) : undefined
        const warnings = compact([saved && savedFilesText(saved)])
        yield* this.#switch({services, stopped, newer, older, areNewest: only === undefined})
        if (this.#health.isHalfReplaced) return ok({warnings})

        const containers = yield* await this.#stack.containers()
        const previous = yield* this.#rollbackImages.find(run, namesOf(services))
        const updates = yield* this.#describe(replacedImages(services, containers, previous))
        return ok({warnings, updates})
      }.bind(this),
    )
  }

  async probe(baseline?: Baseline): Promise<Result<void, ProbeFailure>> {
    const read = await this.#readServices()
    return read.isErr() ? err(read.error) : this.#health.check(read.value.services, baseline)
  }

  async rollbackEffects({run}: RollbackPoint): Promise<Result<RollbackEffects, Failure>> {
    return safeTry(
      async function* (this: ImageUpdates) {
        const {change} = yield* this.#planRollback(run)
        const outdated = outdatedContainers(yield* await this.#stack.containers(), change)
        const replaced = withUsers(outdated, yield* hostContainers(this.#daemon))
        return ok({planned: await layerWarnings(replaced, this.#daemon), notes: []})
      }.bind(this),
    )
  }

  async rollBack({run}: RollbackPoint): Promise<Result<void, Failure>> {
    return safeTry(
      async function* (this: ImageUpdates) {
        const {change, previous} = yield* this.#planRollback(run)
        const saved = await this.#save(change, true)
        const note = saved.match(
          (files) => files && savedFilesText(files),
          ({message}) => `could not save the files outside the mounts: ${message}`,
        )
        if (note !== undefined) this.#daemon.programs.onWarning?.(`${this.#name}: the rollback ${note}`)

        yield* this.#switch(change)
        return this.#health.isHalfReplaced ? ok() : checkRolledBack(yield* await this.#stack.containers(), previous)
      }.bind(this),
    )
  }

  async lacksHealthCheck(checks: readonly HealthCheck[]): Promise<boolean> {
    return !testsApplication(checks, (await this.#stack.containers()).unwrapOr([]))
  }

  async rollbackPoints(): Promise<Result<readonly RollbackPoint[], Failure>> {
    return this.#rollbackImages.list()
  }

  async deleteRollbackPoint({run}: RollbackPoint): Promise<Result<void, Failure>> {
    const containers = await hostContainers(this.#daemon)
    const definition = await this.#stack.read()
    const names = Result.combine([containers, definition]).map(([all, {services}]) =>
      compact([...all.map(({imageName}) => imageName), ...services.map(({image}) => image)]).map(familiarName),
    )
    return this.#rollbackImages.delete(run, (name) => names.isErr() || names.value.includes(name))
  }

  /**
   * Returns the services that take part in updates, and the names of those that the user has stopped.
   * @param change see `Stack.read`
   * @param run the update that is being continued or rolled back
   */
  #readServices(
    change?: 'rollback' | 'update',
    run?: string,
  ): ResultAsync<{services: readonly ComposeService[]; stopped: readonly string[]}, Failure> {
    return safeTry(
      async function* (this: ImageUpdates) {
        const {services} = yield* await this.#stack.read(change)
        const stopped = this.#stopped ?? (yield* this.#findStopped(run))
        this.#stopped = stopped
        return ok({services: services.filter(({name}) => !stopped.includes(name)), stopped})
      }.bind(this),
    )
  }

  #findStopped(run: string | undefined): ResultAsync<readonly string[], Failure> {
    return safeTry(
      async function* (this: ImageUpdates) {
        const containers = yield* await this.#stack.containers()
        const found = yield* stoppedServices(containers, this.#daemon.host, this.#daemon.programs)
        // A service with an image for rollback was part of the update. The update itself may have stopped it.
        const updated = run === undefined ? new Map() : yield* this.#rollbackImages.find(run, found)
        const stopped = found.filter((name) => !updated.has(name))
        // If everything is stopped, the project is down, and the health check must say so.
        return ok(containers.every(({service = ''}) => stopped.includes(service)) ? [] : stopped)
      }.bind(this),
    )
  }

  /**
   * Returns the images that `available` has pulled. A resumed run has skipped that step, and pulls them now. It fails
   * with `refused` if one of those is a downgrade.
   */
  #newestImages(services: readonly ComposeService[]): ResultAsync<ImageIds, Failure> {
    return safeTry(
      async function* (this: ImageUpdates) {
        if (this.#lastCheck !== undefined) return ok(this.#lastCheck.newest)

        const containers = yield* await this.#stack.containers()
        const {newest} = yield* pullImages(this.#store, services, containers, this.#stack.pullHint)
        const outdated = outdatedImages(services, containers, newest)
        const builds = yield* this.#store.buildsOf(imageIdsOf(outdated))
        for (const image of outdated) {
          const reason = downgradeReason(image, builds)
          if (reason !== undefined) return fail('refused', `${image.name} is a downgrade: ${reason}`)
        }

        return ok(newest)
      }.bind(this),
    )
  }

  /** @param images the new image of each name, if it is known. Default: any image that can be pulled may change. */
  #lossesOf(
    services: readonly ComposeService[],
    images: ReadonlyMap<string, string | undefined> | undefined,
  ): ResultAsync<DataLoss[], Failure> {
    return safeTry(
      async function* (this: ImageUpdates) {
        const containers = yield* await this.#stack.containers()
        const losses: DataLoss[] = []
        for (const service of services) {
          const {image, name} = service
          if (!isUpdatable(image) || images?.has(image) === false) continue

          const imageId = images?.get(image)
          const replaced = containers.filter((container) => container.service === name && container.image !== imageId)
          if (replaced.length > 0) losses.push(...(yield* lossesOfUpdate(service, replaced, imageId, this.#daemon)))
        }

        return ok(losses)
      }.bind(this),
    )
  }

  #planRollback(run: string): ResultAsync<{change: ImageChange; previous: ServiceImages}, Failure> {
    return safeTry(
      async function* (this: ImageUpdates) {
        const {services, stopped} = yield* this.#readServices('rollback', run)
        const previous = yield* this.#rollbackImages.find(run, namesOf(services))
        if (previous.size === 0) {
          return fail('not-found', `the Docker images that were in use before update run ${run} no longer exist`)
        }

        const older = new Map<string, OldImage>()
        for (const {image: name, name: service} of services) {
          const id = previous.get(service)
          if (name === undefined || id === undefined) continue

          older.set(service, {id, name, oldName: yield* this.#rollbackImages.oldName(run, service, {id, name})})
        }

        return ok({change: {services, stopped, newer: new Map(), older, areNewest: false}, previous})
      }.bind(this),
    )
  }

  #save(
    change: Pick<ImageChange, 'newer' | 'older' | 'services'>,
    isRollback = false,
  ): ResultAsync<SavedFiles | undefined, Failure> {
    return safeTry(
      async function* (this: ImageUpdates) {
        const members = (yield* await this.#stack.containers()).filter(({service = ''}) =>
          namesOf(change.services).includes(service),
        )
        const outdated = outdatedContainers(members, change)
        return saveReplacedFiles(
          {service: this.#name, members, outdated, isRollback, now: this.#clock.now()},
          this.#daemon,
        )
      }.bind(this),
    )
  }

  #switch(change: ImageChange): ResultAsync<void, Failure> {
    return switchImages(change, {...this.#daemon, stack: this.#stack, health: this.#health, clock: this.#clock})
  }

  #describe(changed: readonly ChangedImage[]): ResultAsync<AvailableUpdate[], Failure> {
    return this.#store
      .buildsOf(imageIdsOf(changed))
      .map((builds) => changed.map((image) => describeImage(image, builds)))
  }
}

function namesOf(services: readonly ComposeService[]): string[] {
  return services.map(({name}) => name)
}

function imageIdsOf(changed: readonly ChangedImage[]): string[] {
  return changed.flatMap(({newest, old}) => [newest, old])
}

function currentImageOf(name: string, containers: readonly Container[]): string | undefined {
  return containers.find(({imageSource, service}) => service === name && imageSource !== undefined)?.image
}

function uncheckedService(name: string): AvailableUpdate {
  return {name, state: 'not checked', reason: 'its container is stopped'}
}

function chosenImages(chosen: readonly AvailableUpdate[]): ImageIds {
  return new Map(compact(chosen.map(({imageId, name}) => imageId !== undefined && ([name, imageId] as const))))
}

/** Returns the images that services run now, by service. A pull may have moved their names to others. */
function currentImages(services: readonly ComposeService[], containers: readonly Container[]): Map<string, OldImage> {
  const images = new Map<string, OldImage>()
  for (const {image, name} of services) {
    const container = containers.find(({imageSource, service}) => service === name && imageSource !== undefined)
    if (isUpdatable(image) && container) {
      images.set(name, {id: container.image, name: image, oldName: container.imageName})
    }
  }

  return images
}

/** Lists the images that an update has replaced, once per image name. */
function replacedImages(
  services: readonly ComposeService[],
  containers: readonly Container[],
  previous: ServiceImages,
): ChangedImage[] {
  const replaced = new Map<string, ChangedImage>()
  for (const {image, name} of services) {
    const old = previous.get(name)
    const newest = currentImageOf(name, containers)
    if (image === undefined || old === undefined || newest === undefined) continue
    if (old !== newest) replaced.set(image, {name: image, newest, old})
  }

  return [...replaced.values()]
}

/** Fails with `task-failed` if a container that was rolled back runs none of the previous images. */
function checkRolledBack(containers: readonly Container[], previous: ServiceImages): Result<void, Failure> {
  const previousIds = new Set(previous.values())
  // A build since the update may have changed or deleted the image ID of a container that the update never touched.
  const comparable = containers.filter(({imageSource, isImageRebuilt}) => imageSource !== undefined && !isImageRebuilt)
  const wrong = comparable.find(({image, service = ''}) => previous.has(service) && !previousIds.has(image))
  if (wrong === undefined) return ok()
  return fail('task-failed', `${wrong.service} is not running its previous image after the rollback`, {
    hint: 'Check whether its image was rebuilt',
  })
}
