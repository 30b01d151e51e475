import {ok, ResultAsync, safeTry, type Result} from 'neverthrow'
import type {Failure} from '../../../../domain/failure.js'
import {shellScript} from '../../../../domain/shell/script.js'
import {trimmedLines} from '../../../../domain/text/lines.js'
import type {Clock} from '../../../../domain/time/clock.js'
import type {Programs} from '../../../core/programs/program.js'
import type {ServiceSettings} from '../../../core/settings/settings.js'
import {startTimeoutOf, type Updater} from '../../../core/settings/update.js'
import {checkRecreatable} from '../compose/drift.js'
import {containersOf, withImages, type ComposeProject} from '../compose/project.js'
import type {ComposeService, Container} from '../compose/types.js'
import {runDocker} from '../containers.js'
import {checkReplaceable, outsideUsers} from '../power/providers.js'
import {hostContainers, reconnectUsers} from '../power/stop-start.js'
import {stoppedServices} from '../power/stopped-by-hand.js'
import type {ImageIds} from './image-store.js'
import {ImageUpdates} from './images.js'
import listOrphans from './list-orphans.sh'
import {settleReplacements} from './replacements.js'
import {isActive, type Stack} from './stack.js'
import {ProjectTags} from './tags/editor.js'

const ORPHANS = shellScript([listOrphans])
/**
 * If container B uses container A's network, recreating A means that B must be recreated too, then any container that
 * uses B's, and so on. This limits the number of rounds.
 */
const MAX_ORPHAN_ROUNDS = 5
/** `compose up` gets at least this long, however short `start_timeout` is, so that it can replace the containers. */
const MIN_UP_MS = 60_000

interface Runner {
  readonly programs: Programs
  /** The time limit of `compose up`, which would wait forever for a job that never ends. */
  readonly limitMs: number
}

/**
 * Returns the updater of a Compose project. `ImageUpdates` has the steps of an update and of a rollback. This file only
 * adds how Compose starts the containers.
 */
export function composeUpdater(
  service: Pick<
    ServiceSettings,
    | 'compose'
    | 'exclude'
    | 'excludedMounts'
    | 'host'
    | 'ignoredContainers'
    | 'name'
    | 'notBackedUp'
    | 'project'
    | 'update'
  >,
  programs: Programs,
  clock: Clock,
): Updater {
  const {compose: path = '', host, project, update} = service
  const location = {path, project, host: update?.host ?? host}
  const tags = new ProjectTags(location, service, programs)
  return new ImageUpdates(service, composeStack(tags, programs, startTimeoutOf(service)), programs, clock)
}

function composeStack(tags: ProjectTags, programs: Programs, startTimeoutMs: number): Stack {
  const loadProject = () => tags.load()

  // Compose stops a container before it starts the new one, so an interruption would leave the application off.
  const runner = {programs: programs.uninterruptible(), limitMs: Math.max(startTimeoutMs, MIN_UP_MS)}
  const finish = (work: (project: ComposeProject) => PromiseLike<Result<void, Failure>>) =>
    loadProject().andThen((project) => new ResultAsync(programs.finish(Promise.resolve(work(project)))))

  return {
    tags,
    pullHint: 'Check the network and docker login. To skip an image, set pull_policy: never for it in the Compose file',

    read: async (change) =>
      safeTry(async function* () {
        const project = yield* loadProject()
        if (change !== undefined) yield* checkRecreatable(project, programs, tags.movedImages)
        return ok(project)
      }),

    containers: async () =>
      safeTry(async function* () {
        return containersOf(yield* loadProject(), programs)
      }),

    checkOutsiders: async (images) => loadProject().andThen((project) => checkNetworkUsers(project, images, programs)),

    start: async ({images, renamed, skipped}) =>
      finish((project) =>
        withImages(project, renamed).asyncAndThen((named) => startProject(named, images, skipped, runner)),
      ),

    startExisting: async (services) =>
      finish((project) => composeUp(project, ['--no-deps', '--no-recreate', '--', ...services], runner)),
  }
}

/** Fails with `conflict` if a container that gets another image provides the network of one outside the project. */
function checkNetworkUsers(project: ComposeProject, images: ImageIds, programs: Programs): ResultAsync<void, Failure> {
  return hostContainers({host: project.host, programs}).andThen((all) => {
    const members = all.filter((container) => container.project === project.name && container.service !== undefined)
    const replaced = members.filter((member) => project.services.some((own) => hasWrongImage(own, [member], images)))
    return checkReplaceable(replaced, members, all)
  })
}

/** Runs `compose up` for all services but the skipped ones, and then recreates the containers that this has orphaned. */
function startProject(
  project: ComposeProject,
  images: ImageIds,
  stopped: readonly string[],
  runner: Runner,
): ResultAsync<void, Failure> {
  const {programs} = runner
  return safeTry(async function* () {
    const services = project.services.filter(({name}) => !stopped.includes(name))
    const halfReplaced = yield* settleReplacements(project, programs)
    const containers = yield* await containersOf(project, programs)
    // `services` has none that the user had stopped, so an earlier attempt of this update has stopped these.
    const interrupted = [...halfReplaced, ...(yield* stoppedServices(containers, project.host, programs))]
    // A failed update can leave a container stopped, or with the wrong image. Include that container even if it belongs
    // to a Compose profile that is not running.
    const affected = services.filter(
      (service) =>
        isActive(service, containers) ||
        hasWrongImage(service, containers, images) ||
        interrupted.includes(service.name),
    )
    // Compose also recreates a container whose settings were edited, which would cut off the users of its network.
    const daemon = {host: project.host, programs}
    const all = yield* hostContainers(daemon)
    const inUse = containers
      .filter((container) => container.status === 'running' && outsideUsers(container, containers, all).length > 0)
      .map(({service}) => service)
    const isLeftAlone = (service: ComposeService): boolean =>
      inUse.includes(service.name) || mustBeLeftAlone(service, containers, images)
    const wanted = affected.filter((service) => halfReplaced.includes(service.name) || !isLeftAlone(service))
    if (wanted.length === 0) return ok()

    // Compose would otherwise start a service that was left out, if another one depends on it.
    const options = stopped.length === 0 && wanted.length === affected.length ? [] : ['--no-deps']
    const startWanted = () => composeUp(project, [...options, '--', ...wanted.map(({name}) => name)], runner)

    let started = await startWanted()
    if (started.isOk()) started = await recreateOutdated(project, wanted, images, runner)

    for (let round = 0; round < MAX_ORPHAN_ROUNDS; round++) {
      const orphans = yield* findOrphans(project, services, programs)
      if (orphans.length === 0) break

      const recreated = await composeUp(project, ['--no-deps', '--force-recreate', ...orphans], runner)
      // The orphans may be the reason why `compose up` has failed, so try again once they are recreated.
      const shouldRetry = started.isErr() && recreated.isOk()
      started = shouldRetry ? await startWanted() : recreated
    }

    // Compose also restarts containers that it does not replace.
    const reconnected = await reconnectUsers((container) => container.project === project.name, daemon)
    return started.andThen(() => reconnected)
  })
}

/**
 * Compose keeps a container if its new image differs only for other architectures. In the containerd store, that image
 * has another ID all the same, and would be offered as an update forever.
 */
function recreateOutdated(
  project: ComposeProject,
  services: readonly ComposeService[],
  images: ImageIds,
  runner: Runner,
): ResultAsync<void, Failure> {
  return safeTry(async function* () {
    const containers = yield* await containersOf(project, runner.programs)
    const outdated = services.filter((service) => hasWrongImage(service, containers, images)).map(({name}) => name)
    if (outdated.length === 0) return ok()

    return composeUp(project, ['--no-deps', '--force-recreate', '--', ...outdated], runner)
  })
}

/**
 * True if a service gets no update, and runs an image that a later build has deleted. Compose would replace its
 * container with that build, and no rollback could undo it. Compose 2 does so even if the build has changed nothing.
 */
function mustBeLeftAlone(
  {image = '', name}: ComposeService,
  containers: readonly Container[],
  images: ImageIds,
): boolean {
  const hasLostImage = ({imageSource, isImageRebuilt, status}: Container): boolean =>
    imageSource === undefined || (isImageRebuilt === true && status === 'running')
  return !images.has(image) && containers.some((container) => container.service === name && hasLostImage(container))
}

/** True if a container of the service does not run the image that `images` has for it. */
function hasWrongImage(
  {image = '', name}: ComposeService,
  containers: readonly Container[],
  images: ImageIds,
): boolean {
  const wantedId = images.get(image)
  if (wantedId === undefined) return false
  return containers.some((container) => container.service === name && container.image !== wantedId)
}

/** Returns the names of the services whose containers share a namespace with a deleted container. */
function findOrphans(
  project: ComposeProject,
  services: readonly ComposeService[],
  programs: Programs,
): ResultAsync<string[], Failure> {
  return new ResultAsync(runDocker(ORPHANS, [project.name], project.host, programs)).map((output) => {
    const orphans = trimmedLines(output)
    return services.map(({name}) => name).filter((name) => orphans.includes(name))
  })
}

async function composeUp(
  {host, isOld, program}: ComposeProject,
  words: readonly string[],
  {limitMs, programs}: Runner,
): Promise<Result<void, Failure>> {
  // `pull_policy: always` in the Compose file would otherwise pull newer images. Compose v1 never pulls here.
  const pullOptions = isOld ? [] : ['--pull', 'missing']
  const args = [...program.args, 'up', '--detach', ...pullOptions, ...words]
  const result = await programs.outsideView().within(limitMs, (limited) => limited.run({...program, args, host}))
  return result.map(() => undefined)
}
