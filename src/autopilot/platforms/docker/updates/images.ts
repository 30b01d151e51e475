import {err, ok, safeTry, type Result, type ResultAsync} from 'neverthrow'
import * as z from 'zod/mini'
import {
  containerProblems,
  keptImageMark,
  keptImages,
  newImageMark,
  waitingImages,
  type ComposeService,
  type Container,
} from '../compose/types.js'
import {timeOfRun} from '../../../core/settings/run.js'
import {storedName, type ServiceSettings} from '../../../core/settings/settings.js'
import type {
  AgedUpdates,
  AgeRule,
  Applied,
  AvailableUpdate,
  Updater,
  RollbackPoint,
} from '../../../core/settings/update.js'
import {fail, type Failure} from '../../../../domain/failure.js'
import {trimmedLines} from '../../../../domain/text/lines.js'
import type {Clock} from '../../../../domain/time/clock.js'
import {parseDockerJson, runDocker} from '../containers.js'
import {stoppedServices} from '../one-shot.js'
import type {Programs} from '../../../core/programs/program.js'
import {ageImages, describeImage, type ChangedImage} from './image-age.js'

/**
 * Maximum time to wait for containers to start. Docker itself ends the `starting` state after the time set in the
 * image's health check.
 */
const START_MS = 900_000
const POLL_MS = 1000

/** Shell script that prints the ID of each Docker image, or an empty line if the image does not exist. */
const IDS = `for image; do docker image inspect --format '{{.Id}}' "$image" 2>/dev/null || echo; done`
/**
 * Shell script that pulls Docker images, given as pairs of name and platform. A failed pull ends the script, unless the
 * image came from `docker build` or `docker load`. Such an image might be in no registry, so the script prints its name
 * and continues.
 */
const PULL = `while [ $# -gt 0 ]; do
  if ! docker pull --quiet --platform "$2" "$1" >/dev/null; then
    [ "$(docker image inspect --format '{{len .RepoDigests}}' "$1" 2>/dev/null)" = 0 ] || { echo "cannot pull $1" >&2; exit 1; }
    echo "$1"
  fi
  shift 2
done`
const TAG = 'while [ $# -gt 0 ]; do docker tag "$1" "$2" || exit; shift 2; done'
/** Shell script that deletes the given Docker images if they have no tag and no container uses them. */
const DISCARD = `for id; do
if [ "$(docker image inspect --format '{{len .RepoTags}}' "$id" 2>/dev/null)" = 0 ]
then docker image rm "$id" >/dev/null 2>&1 || true; fi; done`
/**
 * Shell script that keeps only the given Docker images under the image name $1. It tags each as `$1:ID`, and runs
 * `docker image rm` on all other tags of that name.
 */
const KEEP_ONLY = `repository=$1; shift
for id; do docker tag "$id" "$repository:\${id#sha256:}" || exit; done
for tag in $(docker image ls --format '{{.Tag}}' "$repository"); do
  case " $* " in
    *" sha256:$tag "*) ;;
    *) docker image rm "$repository:$tag" >/dev/null 2>&1 || true ;;
  esac
done`

const VERSION_LABEL = 'org.opencontainers.image.version'
const imagesSchema = z.array(
  z.object({Id: z.string(), Config: z.nullish(z.object({Labels: z.nullish(z.record(z.string(), z.string()))}))}),
)

export interface StackDefinition {
  readonly services: readonly ComposeService[]
}

/**
 * A group of Docker containers that are updated together, with the operations of the tool that creates them, such as
 * Compose.
 */
export interface Stack {
  /** The hint to show if an image cannot be pulled. */
  readonly pullHint: string
  /**
   * Returns the definitions of the containers that are updated together. If `change` is given, also checks that
   * recreating them loses no data, and fails with `conflict` otherwise.
   */
  read(change?: 'rollback' | 'update'): Promise<Result<StackDefinition, Failure>>
  /** Returns the existing containers, each with the name of its service. */
  containers(): Promise<Result<readonly Container[], Failure>>
  /**
   * Recreates the containers whose image has changed, and starts all containers except those of `stopped`.
   * @param images the image ID to run for each image name. The caller has already tagged these images.
   * @param areNewest true if these are the newest images, so that pulling again is harmless
   * @param stopped the services that must be neither recreated nor started
   */
  start(
    images: ReadonlyMap<string, string>,
    areNewest: boolean,
    stopped: readonly string[],
  ): Promise<Result<void, Failure>>
}

/** Updates containers to the newest images in their registries, and keeps the previous images for a rollback. */
export class ImageUpdates implements Updater {
  readonly #host
  #pulled: ReadonlyMap<string, string> | undefined
  /** The names of locally built or loaded Docker images, which cannot be pulled from a registry. */
  #local: readonly string[] = []
  #changed: readonly ChangedImage[] = []
  /** The start time of each container at the previous health check, used to detect restarts. */
  #starts: string | undefined
  /**
   * The Compose services that were running before the update. If one of them exits after the update, that counts as a
   * failure, even with exit code 0.
   */
  #servers: readonly (string | undefined)[] = []
  /** The Compose services that the user has stopped. They keep their images, and stay stopped. */
  #stopped: readonly string[] | undefined

  constructor(
    private readonly service: Pick<ServiceSettings, 'host' | 'name' | 'update'>,
    private readonly stack: Stack,
    private readonly programs: Programs,
    private readonly clock: Clock,
  ) {
    this.#host = service.update?.host ?? service.host
  }

  get replacedCheck(): string | undefined {
    return this.#stopped?.length ? 'compose' : undefined
  }

  async available(): Promise<Result<readonly AvailableUpdate[], Failure>> {
    const project = await this.#read()
    if (project.isErr()) return err(project.error)
    const containers = await this.stack.containers()
    if (containers.isErr()) return err(containers.error)
    const pulled = await this.#pull(project.value, containers.value)
    if (pulled.isErr()) return err(pulled.error)
    this.#changed = [...pulled.value].flatMap(([name, newest]) => {
      const users = project.value.services.filter(({image}) => image === name).map((service) => service.name)
      const old = containers.value.find(({image, service = ''}) => users.includes(service) && image !== newest)
      return old === undefined ? [] : [{name, newest, old: old.image}]
    })
    const described = await this.#described(this.#changed)
    const stopped = (this.#stopped ?? []).map((name): AvailableUpdate => ({
      name,
      state: 'not checked',
      reason: 'its container is stopped',
    }))
    return described.map((updates) => [
      ...updates,
      ...uncheckedImages(project.value, containers.value, this.#local),
      ...stopped,
    ])
  }

  async applyAge(found: readonly AvailableUpdate[], rule: AgeRule): Promise<Result<AgedUpdates, Failure>> {
    const existing = await this.#ids(rule.sightings.map(({version}) => version).filter((id) => /^sha256:\w+$/.test(id)))
    if (existing.isErr()) return err(existing.error)
    const current = this.#changed.flatMap(({newest, old}) => [newest, old])
    const versions = await this.#versions([...existing.value.values(), ...current])
    if (versions.isErr()) return err(versions.error)
    const {sightings, updates} = ageImages(this.#changed, versions.value, rule)
    // A pulled image may have to wait for `min_age` before it is installed. Give it its own tag, so that it is not
    // deleted if a newer image is pulled in the meantime.
    const waiting = rule.minAgeMs > 0 ? updates.flatMap(({imageId}) => imageId ?? []) : []
    const kept = await this.#script(KEEP_ONLY, [waitingImages(storedName(this.service)), ...waiting])
    return kept.map(() => ({sightings, updates: [...updates, ...found.filter(({state}) => state !== undefined)]}))
  }

  async createRollbackPoint(run: string): Promise<Result<RollbackPoint | undefined, Failure>> {
    const project = await this.#read('update')
    if (project.isErr()) return err(project.error)
    const containers = await this.stack.containers()
    if (containers.isErr()) return err(containers.error)
    if (containers.value.length === 0) return ok(undefined)
    this.#servers = containers.value.filter(({status}) => status === 'running').map(({service}) => service)
    const updated = containers.value.filter(({service = ''}) => !this.#stopped?.includes(service))
    const marks = new Map(updated.map(({image, service = ''}) => [this.#mark(service, run), image]))
    const known = await this.#ids([...marks.keys()])
    if (known.isErr()) return err(known.error)
    // If an interrupted attempt of this update already tagged images for rollback, keep those tags. They point to the
    // true pre-update images.
    const missing = [...marks].filter(([mark]) => !known.value.has(mark))
    return (await this.#tag(missing.map(([mark, image]) => [image, mark]))).map(() => this.#rollbackPoint(run))
  }

  async apply(run: string, _again = false, only?: readonly AvailableUpdate[]): Promise<Result<Applied, Failure>> {
    const project = await this.#read('update', run)
    if (project.isErr()) return err(project.error)
    const pulled = await this.#imagesToStart(project.value, only)
    if (pulled.isErr()) return err(pulled.error)
    const started = await this.#start(pulled.value, only === undefined)
    const updates = started.isErr() ? err(started.error) : await this.#changes(project.value, run)
    return updates.map((changed) => ({warnings: [], updates: changed}))
  }

  /**
   * How long to retry a failing container health check. This can be short, because the check itself waits for
   * containers that are still starting.
   */
  readonly probeTimeoutMs = 30_000

  async probe(): Promise<Result<void, Failure>> {
    const project = await this.#read()
    if (project.isErr()) return err(project.error)
    const deadline = this.clock.now() + START_MS
    for (;;) {
      const containers = await this.stack.containers()
      if (containers.isErr()) return err(containers.error)
      const checked = containers.value.map((container) =>
        this.#servers.includes(container.service) ? {...container, isFinishedJob: false} : container,
      )
      const problems = containerProblems(project.value.services, checked)
      if (problems.length === 0 || problems.some(({state}) => state !== 'starting') || this.clock.now() > deadline) {
        const before = this.#starts
        this.#starts = containers.value.map(({startedAt}) => startedAt).join(' ')
        // A container in a crash loop can look healthy at every check, so compare its start times to detect restarts.
        const isStable = before === undefined || before === this.#starts
        const texts =
          problems.length === 0 && !isStable
            ? ['containers were restarted between health checks']
            : problems.map(({text}) => text)
        return texts.length === 0 ? ok(undefined) : fail('check-failed', texts.join(', '))
      }

      await this.clock.sleep(POLL_MS)
    }
  }

  async rollBack({run}: RollbackPoint): Promise<Result<void, Failure>> {
    const project = await this.#read('rollback', run)
    if (project.isErr()) return err(project.error)
    const {services} = project.value
    const kept = await this.#ids(services.map(({name}) => this.#mark(name, run)))
    if (kept.isErr()) return err(kept.error)
    if (kept.value.size === 0)
      return fail('not-found', `the Docker images that were in use before update run ${run} no longer exist`)
    const images = services.flatMap(({image, name}): [string, string][] => {
      const id = kept.value.get(this.#mark(name, run))
      return image === undefined || id === undefined ? [] : [[image, id]]
    })
    const started = await this.#start(new Map(images), false)
    if (started.isErr()) return err(started.error)
    const containers = await this.stack.containers()
    if (containers.isErr()) return err(containers.error)
    const ids = new Set(kept.value.values())
    const other = containers.value.find(
      ({image, service = ''}) => kept.value.has(this.#mark(service, run)) && !ids.has(image),
    )
    return other === undefined
      ? ok(undefined)
      : fail('task-failed', `${other.service} is not running its previous image after the rollback`, {
          hint: 'Check whether the Compose file pins an image by its digest, which prevents a rollback',
        })
  }

  async rollbackPoints(): Promise<Result<readonly RollbackPoint[], Failure>> {
    return (await this.#marks('*')).map((marks) =>
      [...new Set(marks.map((mark) => mark.slice(mark.lastIndexOf(':') + 1)))]
        .map((run) => this.#rollbackPoint(run))
        .sort((a, b) => b.time - a.time),
    )
  }

  async deleteRollbackPoint({run}: RollbackPoint): Promise<Result<void, Failure>> {
    const marks = await this.#marks(run)
    if (marks.isErr()) return err(marks.error)
    if (marks.value.length === 0) return ok(undefined)
    const ids = await this.#ids(marks.value)
    if (ids.isErr()) return err(ids.error)
    const removed = await this.#docker(['image', 'rm', ...marks.value])
    return removed.isErr() ? err(removed.error) : this.#discard([...ids.value.values()])
  }

  /**
   * Returns the definitions of the services that take part in updates: all but those that the user has stopped.
   * @param run the update that is being continued or rolled back
   */
  async #read(change?: 'rollback' | 'update', run?: string): Promise<Result<StackDefinition, Failure>> {
    const project = await this.stack.read(change)
    if (project.isErr()) return err(project.error)
    const stopped = this.#stopped === undefined ? await this.#findStopped(run) : ok(this.#stopped)
    return stopped.map((names) => {
      this.#stopped = names
      return {services: project.value.services.filter(({name}) => !names.includes(name))}
    })
  }

  #findStopped(run: string | undefined): ResultAsync<readonly string[], Failure> {
    return safeTry(
      async function* (this: ImageUpdates) {
        const containers = yield* await this.stack.containers()
        const found = yield* stoppedServices(containers, this.#host, this.programs)
        // A service with an image for rollback was part of the update. The update itself may have stopped it.
        const kept = yield* await this.#ids(run === undefined ? [] : found.map((name) => this.#mark(name, run)))
        const stopped = found.filter((name) => run === undefined || !kept.has(this.#mark(name, run)))
        // If everything is stopped, the project is down, and the health check must say so.
        return ok(containers.every(({service = ''}) => stopped.includes(service)) ? [] : stopped)
      }.bind(this),
    )
  }

  /**
   * Maps each Docker image name to the image ID that its containers should run after an update.
   * @param only the updates to apply; all other containers keep their current image. If undefined, all containers get
   * the newest image.
   */
  async #imagesToStart(
    project: StackDefinition,
    only: readonly AvailableUpdate[] | undefined,
  ): Promise<Result<ReadonlyMap<string, string>, Failure>> {
    if (only === undefined && this.#pulled !== undefined) return ok(this.#pulled)
    const containers = await this.stack.containers()
    if (containers.isErr()) return err(containers.error)
    if (only === undefined) return this.#pull(project, containers.value)
    const images = new Map<string, string>()
    for (const {image, name} of project.services) {
      const running = containers.value.find(({service}) => service === name)?.image
      const id = only.find((update) => update.name === image)?.imageId ?? running
      if (image?.includes('@') === false && id !== undefined) images.set(image, id)
    }

    return ok(images)
  }

  /**
   * Pulls Docker images to check for updates, and returns the newest ID for each name. Afterwards, each tag is reset to
   * its old image, so that a manual restart does not install the update.
   */
  async #pull(
    {services}: StackDefinition,
    containers: readonly Container[],
  ): Promise<Result<ReadonlyMap<string, string>, Failure>> {
    const pullable = services.filter(
      (service) => service.image?.includes('@') === false && isActive(service, containers),
    )
    const platforms = new Map(pullable.map(({image = '', platform = ''}) => [image, platform]))
    const names = [...platforms.keys()]
    if (names.length === 0) return ok(new Map())
    const marks = names.map((name) => newImageMark(name))
    const before = await this.#ids([...names, ...marks])
    if (before.isErr()) return err(before.error)
    const pulled = await this.#script(PULL, [...platforms].flat())
    this.#local = trimmedLines(pulled.unwrapOr(''))
    const after = await this.#ids(names.filter((name) => !this.#local.includes(name)))
    if (after.isErr()) return err(after.error)
    const moved = names.flatMap((name): [string, string][] => {
      const old = before.value.get(name)
      return old === undefined || old === after.value.get(name) ? [] : [[old, name]]
    })
    const marked = [...after.value].map(([name, id]): [string, string] => [id, newImageMark(name)])
    const tagged = await this.#tag([...marked, ...moved])
    if (pulled.isErr()) return err({hint: this.stack.pullHint, ...pulled.error})
    if (tagged.isErr()) return err(tagged.error)
    this.#pulled = after.value
    return (await this.#discard(marks.flatMap((mark) => before.value.get(mark) ?? []))).map(() => after.value)
  }

  /** Returns the Docker images that this update has changed, by comparing them with the images saved for rollback. */
  async #changes(project: StackDefinition, run: string): Promise<Result<readonly AvailableUpdate[], Failure>> {
    const containers = await this.stack.containers()
    if (containers.isErr()) return err(containers.error)
    const kept = await this.#ids(project.services.map(({name}) => this.#mark(name, run)))
    if (kept.isErr()) return err(kept.error)
    const changed = new Map<string, ChangedImage>()
    for (const {image: name, name: service} of project.services) {
      const old = kept.value.get(this.#mark(service, run))
      const newest = containers.value.find((container) => container.service === service)?.image
      if (name !== undefined && old !== undefined && newest !== undefined && old !== newest)
        changed.set(name, {name, newest, old})
    }

    return this.#described([...changed.values()])
  }

  /**
   * Describes each changed Docker image as an update. The version comes from the image's version label, or from its ID
   * if it has no such label.
   */
  async #described(changed: readonly ChangedImage[]): Promise<Result<readonly AvailableUpdate[], Failure>> {
    const versions = await this.#versions(changed.flatMap(({newest, old}) => [newest, old]))
    return versions.map((known) => changed.map((image) => describeImage(image, known)))
  }

  /** Points each Docker tag at the given image ID, and starts the containers. */
  async #start(images: ReadonlyMap<string, string>, areNewest: boolean): Promise<Result<void, Failure>> {
    const tagged = await this.#tag([...images].map(([name, id]) => [id, name]))
    if (tagged.isErr()) return err(tagged.error)
    this.#starts = undefined
    return this.stack.start(images, areNewest, this.#stopped ?? [])
  }

  async #versions(ids: readonly string[]): Promise<Result<ReadonlyMap<string, string | undefined>, Failure>> {
    if (ids.length === 0) return ok(new Map())
    const printed = await this.#docker(['image', 'inspect', ...new Set(ids)])
    return printed
      .andThen((text) => parseDockerJson(text, imagesSchema))
      .map((images) => new Map(images.map(({Config, Id}) => [Id, Config?.Labels?.[VERSION_LABEL]])))
  }

  /** Returns the ID of each given Docker image that exists on the host. */
  async #ids(images: readonly string[]): Promise<Result<ReadonlyMap<string, string>, Failure>> {
    return (await this.#script(IDS, images)).map((text) => {
      const lines = text.split('\n')
      return new Map(images.flatMap((image, index) => (lines[index] ? [[image, lines[index]] as const] : [])))
    })
  }

  async #tag(pairs: readonly (readonly [id: string, name: string])[]): Promise<Result<void, Failure>> {
    return (await this.#script(TAG, pairs.flat())).map(() => undefined)
  }

  async #discard(ids: readonly string[]): Promise<Result<void, Failure>> {
    return (await this.#script(DISCARD, ids)).map(() => undefined)
  }

  async #marks(run: string): Promise<Result<readonly string[], Failure>> {
    const reference = `reference=${keptImages(storedName(this.service))}/*:${run}`
    const format = '{{.Repository}}:{{.Tag}}'
    return (await this.#docker(['image', 'ls', '--filter', reference, '--format', format])).map(trimmedLines)
  }

  #mark(container: string, run: string): string {
    return keptImageMark(storedName(this.service), container, run)
  }

  #rollbackPoint(run: string): RollbackPoint {
    return {id: `${keptImages(storedName(this.service))}/*:${run}`, run, time: timeOfRun(run)}
  }

  async #docker(args: readonly string[]): Promise<Result<string, Failure>> {
    return this.programs.run({command: 'docker', args, host: this.#host})
  }

  async #script(script: string, words: readonly string[]): Promise<Result<string, Failure>> {
    return words.length === 0 ? ok('') : runDocker(script, words, this.#host, this.programs)
  }
}

/**
 * True if an update should include this Compose service. A service in a Compose profile is included only if it is
 * running, because `docker compose up` would otherwise start it.
 */
export function isActive({isOptional, name}: ComposeService, containers: readonly Container[]): boolean {
  return !isOptional || containers.some(({service, status}) => service === name && status === 'running')
}

/** Lists the Docker images that were not checked for updates, so that they are not mistaken for up-to-date images. */
function uncheckedImages(
  {services}: StackDefinition,
  containers: readonly Container[],
  local: readonly string[],
): AvailableUpdate[] {
  return services.flatMap((service): AvailableUpdate[] => {
    const {image, name} = service
    const unchecked = (reason: string): AvailableUpdate[] => [{name: image ?? name, state: 'not checked', reason}]
    if (image === undefined) return unchecked('the image is built locally, or its pull_policy prevents pulling')
    if (local.includes(image)) return unchecked('the image did not come from a registry and cannot be pulled')
    if (image.includes('@')) return unchecked('the image is pinned by digest')
    return isActive(service, containers) ? [] : unchecked(`the Compose profile of ${name} is not active`)
  })
}
