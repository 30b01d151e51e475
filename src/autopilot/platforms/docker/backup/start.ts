import {err, ok, okAsync, ResultAsync, safeTry} from 'neverthrow'
import {compact} from '../../../../domain/compact.js'
import {fail, type Failure} from '../../../../domain/failure.js'
import {homelab, prose, type Prose} from '../../../../domain/text/advice.js'
import {systemClock} from '../../../../domain/time/clock.js'
import {runOnHost} from '../../../core/programs/sudo.js'
import type {ServiceSettings} from '../../../core/settings/settings.js'
import {startTimeoutOf} from '../../../core/settings/update.js'
import {awaitHealth, type Reading} from '../../../monitoring/await-health.js'
import {readProject} from '../application.js'
import {checkRecreatable} from '../compose/drift.js'
import {withImages, type ComposeProject} from '../compose/project.js'
import {servicesToStart} from '../compose/selection.js'
import {isRunning, type ComposeService, type Container} from '../compose/types.js'
import {LABEL} from '../containers.js'
import {isIgnored} from '../ignored.js'
import {startContainers} from '../power/stop-start.js'
import {resumeRestarts} from '../restart-policy.js'
import {StartupJudge} from '../startup.js'
import {membersOf, outdatedContainers, type Recreate} from './create.js'
import type {Docker} from './definitions.js'
import type {Downtime} from './downtime.js'
import {findImage} from './images.js'
import {recordedInvocation, type ApplicationRecord, type RecordedContainer} from './record.js'

const POLL_MS = 500
/** The number of consecutive polls that must find the containers working, because some crash soon after they start. */
const STEADY_POLLS = 4

/** Recreates the containers that a replaced one has cut off from its network, and returns warnings. */
export type Reconnect = () => Promise<Prose[]>

/** A Docker application whose files have been restored, and whose containers still need to be started. */
interface RestoredApplication {
  /** True if the restore has skipped some of its data. */
  readonly lacksData: boolean
  readonly service: ServiceSettings
  readonly record: ApplicationRecord
  /**
   * True if the container settings in `record` come from the backup. If the backup could not record them,
   * they are read from the host just before the restore.
   */
  readonly isRecorded: boolean
  /** Maps each image ID in the backup to the ID on this host. Images that must be rebuilt are not included. */
  readonly images: ReadonlyMap<string, string>
  /** Maps image IDs in the backup to the IDs of the images that this restore has rebuilt so far. */
  readonly built: Map<string, string>
  /** Absent if the existing containers are kept, with their images. */
  readonly recreate: Recreate | undefined
  readonly reconnect: Reconnect | undefined
  readonly downtime: Downtime
  /** True to create the containers without starting them. */
  readonly staysStopped: boolean
}

/**
 * Creates and starts the containers of a restored application, waits until they work, and returns warnings. Fails with
 * `task-failed` if a container does not start or stay healthy. Also returns the failures of `Programs.run`.
 */
export function startApplication(restoring: RestoredApplication, daemon: Docker): ResultAsync<Prose[], Failure> {
  const {downtime, isRecorded, record, recreate, service, staysStopped} = restoring
  const containers = isRecorded && recreate ? record.containers : []
  return safeTry(async function* () {
    const warnings: Prose[] = []
    const project = yield* restoredProject(restoring, daemon).orElse((failed) => {
      if (recreate && containers.length === 0) return err(failed)

      warnings.push(`the containers were started without Compose, and in no particular order: ${failed.message}`)
      return ok(undefined)
    })
    const images = new Map(restoring.images)
    for (const container of containers) {
      if (images.has(container.image.id)) continue

      images.set(container.image.id, yield* rebuildImage(container, restoring, daemon))
      warnings.push(`the image ${container.image.name} was rebuilt, and may differ from the backed-up version`)
    }

    if (recreate && containers.length > 0) warnings.push(...(yield* recreate(record, images, daemon)))
    if (recreate && containers.length === 0) {
      warnings.push('the backup records no image versions, so the images named in the Compose file were used')
    }

    const users = yield* downtime.stoppedUsers()
    const labeled = project === undefined ? record : {...record, compose: {...record.compose!, name: project.name}}
    const started = await startMembers(project, {...restoring, record: labeled}, daemon)
    if (!staysStopped) {
      // Other applications must come back even if this one does not.
      warnings.push(...((await restoring.reconnect?.()) ?? []))
      const resumed = await downtime.end(users)
      if (resumed.isErr()) {
        warnings.push(`cannot start a container that uses the network of ${service.name}: ${resumed.error.message}`)
      }
    }

    // Tell the user that the data was restored but the service did not start. Compose's error alone can mislead,
    // because it may not name the container that crashed.
    const watched = yield* started.mapErr((failed) => ({...failed, message: notWorking(restoring, failed.message)}))
    if (downtime.left.length > 0) {
      warnings.push(prose`${leftText(downtime)}. To start everything: ${homelab`autopilot start ${service.name}`}`)
    }

    if (staysStopped) return ok(warnings)

    const present = yield* membersOf(labeled, daemon)
    const ids = watched.map(({id}) => id)
    const awaited = watched
      .filter((container) => !isIgnored(container, service.ignoredContainers ?? []))
      .map(({id}) => id)
    const isAllIgnored = awaited.length === 0 && watched.length > 0
    if (!isAllIgnored) {
      yield* waitUntilHealthy({...restoring, record: labeled}, awaited, project?.services ?? [], daemon)
    }

    for (const {image, name} of containers) {
      if (present.some((container) => container.name === name && container.image !== images.get(image.id))) {
        warnings.push(
          `${name} does not run the backed-up version of ${image.name}, because Compose recreated the container`,
        )
      }
    }

    const added = present.filter(
      (container) => !ids.includes(container.id) && !record.containers.some(({name}) => name === container.name),
    )
    for (const {name} of added.filter(
      (container) => !isRunning(container) && container.labels[`${LABEL}.oneoff`] !== 'True',
    )) {
      warnings.push(`the container ${name} is not in the backup, and stays stopped`)
    }

    return ok(warnings)
  })
}

/** Returns the members that `startApplication` may replace. Fails like `outdatedContainers`. */
export function replacedContainers(
  members: readonly Container[],
  restoring: RestoredApplication,
  daemon: Docker,
): ResultAsync<readonly Container[], Failure> {
  const {images, isRecorded, record, recreate} = restoring
  if (recreate === undefined) return okAsync([])
  if (!isRecorded || record.containers.length === 0 || hasInlineFiles(record)) return okAsync(members)
  return outdatedContainers(members, record, images, daemon)
}

/** Starts the containers of the application itself, and returns those that must work afterwards. */
function startMembers(
  project: ComposeProject | undefined,
  restoring: RestoredApplication,
  daemon: Docker,
): ResultAsync<Container[], Failure> {
  const {downtime, record, service, staysStopped} = restoring
  return safeTry(async function* () {
    const left = compact(downtime.left.map((container) => container.service))
    const startsAll = !staysStopped && downtime.left.length === 0
    if (project !== undefined) yield* composeUp(project, startsAll ? '--detach' : '--no-start', restoring, daemon)
    if (downtime.left.length > 0) yield* downtime.keepStopped()
    if (staysStopped) return ok([])

    const chosen = project === undefined || startsAll ? undefined : servicesToStart(project, left)
    if (project !== undefined && chosen !== undefined) {
      yield* compose(project, ['up', '--detach', ...pullOptions(project), '--no-recreate', ...chosen], daemon)
    }

    yield* resumeRestarts(service, daemon.programs)

    // Start the containers that were running at backup time but that `compose up` does not cover. If a non-Compose
    // service had none running, start them all: a pre-backup hook had probably stopped them.
    const wasStopped = project === undefined && !record.containers.some((container) => container.isRunning)
    const expected = record.containers.filter((container) => container.isRunning || wasStopped)
    const present = (yield* membersOf(record, daemon)).filter((container) => !downtime.isLeft(container))
    const isComposed = (name: string | undefined): boolean =>
      project?.services.some((candidate) => candidate.name === name && !candidate.isOptional) === true
    const direct = present.filter(
      (container) => !isComposed(container.service) && expected.some(({name}) => name === container.name),
    )
    yield* startContainers(direct, daemon)
    return ok(present.filter((container) => direct.includes(container) || isComposed(container.service)))
  })
}

function restoredProject(
  {isRecorded, record, service}: RestoredApplication,
  {host, programs}: Docker,
): ResultAsync<ComposeProject | undefined, Failure> {
  return safeTry(async function* () {
    if (service.compose === undefined) return ok(undefined)

    const invocation = isRecorded ? recordedInvocation(record) : undefined
    const location = {path: service.compose, project: service.project, host, invocation}
    return ok(yield* readProject(location, programs, record.containers))
  })
}

function compose(
  {host, program}: ComposeProject,
  args: readonly string[],
  {programs}: Docker,
): ResultAsync<unknown, Failure> {
  return new ResultAsync(programs.outsideView().run({...program, args: [...program.args, ...args], host}))
}

/** Overrides `pull_policy: always`, which would replace the restored images with newer ones. Compose v1 has none. */
function pullOptions({isOld}: ComposeProject): string[] {
  return isOld ? [] : ['--pull', 'missing']
}

/**
 * True if the Compose file has inline configs or secrets. Compose must then recreate the restored containers, because
 * some versions copy those files only into containers that Compose itself creates.
 */
function hasInlineFiles({services}: ApplicationRecord): boolean {
  return services?.some(({files}) => files.length > 0) === true
}

/** Runs `docker compose up` on the restored containers, which follows their dependency order. */
function composeUp(
  project: ComposeProject,
  mode: '--detach' | '--no-start',
  {isRecorded, record, recreate}: RestoredApplication,
  daemon: Docker,
): ResultAsync<unknown, Failure> {
  const hasContainers = isRecorded && record.containers.length > 0
  const upWith = (started: ComposeProject, ...options: readonly string[]) =>
    compose(started, ['up', mode, ...pullOptions(project), ...options], daemon)
  const up = (...options: readonly string[]) => upWith(project, ...options)
  if (recreate === undefined) return up('--no-recreate')
  if (!hasContainers) return up()
  if (!hasInlineFiles(record)) return up('--no-recreate')

  const hint = prose`Run ${runOnHost(daemon.host)`docker compose up -d --force-recreate`} with the variables that the project was started with.`
  return checkRecreatable(project, daemon.programs)
    .mapErr((failed) => (failed.kind === 'conflict' ? {...failed, hint} : failed))
    .andThen(() => membersOf(record, daemon))
    .andThen((members) => {
      // The names in the Compose file may point at newer images than the restored ones.
      const restored = project.services.map(({image, name}) => {
        const imageName = members.find(({service}) => service === name)?.imageName
        return image !== undefined && imageName !== undefined && imageName !== image && ([name, imageName] as const)
      })
      return withImages(project, new Map(compact(restored))).asyncAndThen((named) => upWith(named, '--force-recreate'))
    })
}

/**
 * Builds the image of a container from the restored files, unless that has been done, and returns its ID. Fails with
 * `task-failed` if Compose cannot build it.
 */
export function rebuildImage(
  {image, service}: RecordedContainer,
  restoring: RestoredApplication,
  daemon: Docker,
): ResultAsync<string, Failure> {
  return safeTry(async function* () {
    const built = restoring.built.get(image.id)
    if (built !== undefined) return ok(built)

    const project = yield* restoredProject(restoring, daemon)
    if (project !== undefined && service !== undefined) {
      yield* compose(project, ['build', service], daemon)
      // The default name of a built image is `project_service` in Compose v1, and `project-service` in v2.
      const defaults = [`${project.name}_${service}`, `${project.name}-${service}`]
      const name = defaults.includes(image.name) ? defaults[project.isOld ? 0 : 1]! : image.name
      const id = yield* findImage([name, image.name], daemon.host, daemon.programs)
      if (id !== undefined) {
        restoring.built.set(image.id, id)
        return ok(id)
      }
    }

    return fail('task-failed', `cannot build the image ${image.name} with Compose`, {
      hint: 'Check that Compose can read the restored project, then run the same command again',
    })
  })
}

/**
 * Waits until the restored containers are healthy. Fails with `task-failed`, and not with `check-failed`, which would
 * mark the backup as damaged.
 */
function waitUntilHealthy(
  restoring: RestoredApplication,
  ids: readonly string[],
  services: readonly ComposeService[],
  daemon: Docker,
): ResultAsync<void, Failure> {
  const {record, service} = restoring
  const timeoutMs = startTimeoutOf(service)
  const startup = new StartupJudge(systemClock)
  let unreadable: Failure | undefined
  const read = async (): Promise<Reading> => {
    const members = await membersOf(record, daemon)
    if (members.isErr()) {
      unreadable = members.error
      return {problem: unreadable.message, isFinal: true}
    }

    // Judge each container as a service of its own, so that each problem names its container.
    const containers = members.value.filter(({id}) => ids.includes(id))
    const expected = containers.map(({name, service: key}) => {
      const isJob = services.find((candidate) => candidate.name === key)?.isJob ?? false
      return {name, isJob, isOptional: false}
    })
    const {graceMs, isFinal, problem} = startup.judge(
      expected,
      containers.map((container) => ({...container, service: container.name})),
    )
    return {problem, isFinal, timeoutMs: Math.max(timeoutMs, graceMs)}
  }

  return safeTry(async function* () {
    const problem = await awaitHealth(read, {clock: systemClock, pauseMs: POLL_MS, successes: STEADY_POLLS, timeoutMs})
    if (unreadable !== undefined) yield* err(unreadable)
    if (problem === undefined) return ok()

    return fail('task-failed', notWorking(restoring, problem), {
      hint: prose`To see why: ${runOnHost(daemon.host)`docker logs CONTAINER`}. To restore an earlier backup, use --before`,
    })
  })
}

function notWorking({downtime, lacksData, service}: RestoredApplication, problem: string): string {
  const cause = downtime.left.length === 0 ? '' : `. Also, ${leftText(downtime)}`
  return `the ${lacksData ? 'other data' : 'data'} of ${service.name} is restored, but the service does not start: ${problem}${cause}`
}

function leftText({left}: Downtime): string {
  const names = left.map(({name}) => name).sort()
  return `${names.join(', ')} ${names.length === 1 ? 'was' : 'were'} stopped before the restore, and not started`
}
