import {err, ok, safeTry, type ResultAsync} from 'neverthrow'
import {compact} from '../../../../domain/compact.js'
import type {Failure} from '../../../../domain/failure.js'
import {awakeTime, type Clock} from '../../../../domain/time/clock.js'
import type {ComposeService, Container} from '../compose/types.js'
import {namesOnHost, type OldImage} from '../image-names.js'
import {readLayer} from '../layer/data.js'
import {withUsers} from '../power/providers.js'
import {stoppedServices} from '../power/stopped-by-hand.js'
import type {StackHealth} from './health.js'
import {ImageStore, type ImageIds} from './image-store.js'
import type {DataContext} from './replaced-data.js'
import type {Stack, StartOrder} from './stack.js'

/** The images that the services of a stack are to run. */
export interface ImageChange {
  /** The services that take part. */
  readonly services: readonly ComposeService[]
  /** The services that the user has stopped. */
  readonly stopped: readonly string[]
  /** The pulled images, by their names. */
  readonly newer: ImageIds
  /** The images that services keep or return to, by service. */
  readonly older: ReadonlyMap<string, OldImage>
  /** True if no registry has newer images, so that pulling again is harmless. */
  readonly areNewest: boolean
}

interface SwitchContext extends DataContext {
  readonly stack: Stack
  readonly health: StackHealth
  readonly clock: Clock
}

/**
 * Points the image names at the wanted images, and recreates the containers that run others. The start may be
 * unfinished afterwards, and `StackHealth` then completes it. Passes on the failures of the stack.
 */
export function switchImages(change: ImageChange, context: SwitchContext): ResultAsync<void, Failure> {
  const {areNewest, newer, older, stopped} = change
  const {host, programs, stack} = context
  return safeTry(async function* () {
    const byConfiguredName = new Map([...[...older.values()].map(({id, name}) => [name, id] as const), ...newer])
    yield* (await stack.checkOutsiders?.(byConfiguredName)) ?? ok()

    const containers = yield* await stack.containers()
    const isMember = ({id, project}: Container): boolean =>
      containers.some((own) => own.id === id || (project !== undefined && own.project === project))
    const chosen = yield* namesOnHost([...older.values()], isMember, context)
    const named = [...older].map(([service, image], index) => ({service, ...image, chosen: chosen[index]!}))
    const renamed = new Map(
      named.filter((image) => image.chosen !== image.name).map((image) => [image.service, image.chosen]),
    )
    const untouched = await servicesToLeaveAlone(containers, change, renamed, context)

    const images = new Map([...named.map((image) => [image.chosen, image.id] as const), ...newer])
    yield* new ImageStore(host, programs).tag(images)
    return start({images, renamed, areNewest, skipped: [...stopped, ...untouched]}, change, context)
  })
}

function start(order: StartOrder, change: ImageChange, context: SwitchContext): ResultAsync<void, Failure> {
  const {clock, health, host, programs, stack} = context
  return safeTry(async function* () {
    const startedAt = awakeTime(clock)
    const started = await stack.start(order)
    health.expectRestart()
    if (started.isOk() || stack.startExisting === undefined) return started

    const after = yield* await stack.containers()
    const halted = yield* stoppedServices(after, host, programs)
    const mayComeUp = health.takeOver(change.services, after, {
      stopped: halted.filter((name) => !change.stopped.includes(name)),
      waitedMs: awakeTime(clock) - startedAt,
      // Compose v1 does not even replace a container before its dependencies are healthy.
      again: outdatedContainers(after, change).length > 0 ? () => start(order, change, context) : undefined,
    })
    return mayComeUp ? ok() : err(started.error)
  })
}

/** Returns the containers that do not run their wanted image. */
export function outdatedContainers(
  containers: readonly Container[],
  {newer, older, services}: Pick<ImageChange, 'newer' | 'older' | 'services'>,
): Container[] {
  return containers.filter((container) => {
    const service = services.find(({name}) => name === container.service)
    const wanted = service && (newer.get(service.image ?? '') ?? older.get(service.name)?.id)
    return wanted !== undefined && wanted !== container.image
  })
}

/**
 * Compose also replaces a container whose image stays the same, for example after its settings were edited. Returns the
 * working services for which that would cost data, or only change the name of their image.
 */
async function servicesToLeaveAlone(
  containers: readonly Container[],
  change: ImageChange,
  renamed: ReadonlyMap<string, string>,
  context: DataContext,
): Promise<string[]> {
  const replaced = withUsers(outdatedContainers(containers, change), containers).map(({service}) => service)
  const working = containers.filter(({isFinishedJob, status}) => status === 'running' || isFinishedJob)
  const untouched: Container[] = []
  for (const container of working.filter(({service}) => !replaced.includes(service))) {
    const mayHaveData = () =>
      readLayer(container, context.waived, context).match(
        ({data}) => data.length > 0,
        () => true,
      )
    if (renamed.has(container.service ?? '') || (await mayHaveData())) untouched.push(container)
  }

  return compact(untouched.map(({service}) => service))
}
