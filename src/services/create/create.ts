import {err, errAsync, ok, okAsync, ResultAsync, safeTry, type Result} from 'neverthrow'
import type {ClusterResources} from '../../domain/cluster/resources.js'
import {nameWarnings} from '../../domain/create/names.js'
import {adoptsVolume, finishHint, withRepeatHint} from '../../domain/create/unfinished.js'
import {defined} from '../../domain/defined.js'
import {importTargets} from '../../domain/device/disks.js'
import type {Failure} from '../../domain/failure.js'
import {userDataWarnings} from '../../domain/guest-config/user-data-warnings.js'
import {commandTopic, type GuestOnNode} from '../../domain/guest.js'
import {freeVmid} from '../../domain/guest/vmid.js'
import {withPlanned} from '../../domain/placement/planned-guest.js'
import {hasFilledPool, isUnwatched} from '../../domain/storage/pool-watch.js'
import type {TaskReport} from '../../domain/task/task.js'
import {homelab, inSequence, prose, sentences} from '../../domain/text/advice.js'
import {usesLocalStorage} from '../../repositories/failure.js'
import type {Pve} from '../../repositories/pve.js'
import {withClassHint} from '../lookup/node.js'
import {makePlan, type ApplyOptions, type Plan} from '../operation/plan.js'
import {isTaskStillRunning} from '../operation/wait-options.js'
import type {TaskWrites} from '../storage/pool-guard.js'
import {
  checkAvailable,
  checkNoWait,
  checkParameters,
  checkRequests,
  checkUserData,
  withGuestName,
  type NamedBatch,
} from './checks.js'
import {cloneTask, createTask, type CreationTask} from './creation-task.js'
import {GuestFinishService, hasSteps, type FinishStep, type FreshGuest, type Setup} from './finish.js'
import {VmidPicker} from './free-vmid.js'
import {findTemplateSource} from './from-template.js'
import type {CreationSource, FetchedSource, GuestKind, NumberedGuest, PlacedGuest} from './kind.js'
import {NameClaim} from './name-claim.js'
import {nativeCommands} from './native.js'
import {createdReport, laterSteps, previewGuest, type CreatedGuest, type GuestPreview} from './report.js'
import {vmidsFor, type GuestBatch, type GuestCreateRequest} from './request.js'
import {planRootOptions} from './root-options.js'
import {NewGuestService, type RunningCreation} from './submit.js'

export type GuestCreatePlan = Plan<GuestPreview, CreatedGuest> & {readonly guest: NumberedGuest}

/** The cluster, and the other guests of the same command. */
interface PlacementContext {
  readonly resources: ClusterResources
  /** Those that already exist. */
  readonly siblings: readonly GuestOnNode[]
  /** Those of the previous batches. */
  readonly earlier: readonly PlacedGuest[]
}

/** A guest whose creation task has started. */
interface PendingGuest {
  /** Its node differs from the planned one if the server refused that. */
  readonly guest: NumberedGuest
  readonly running: RunningCreation
  readonly downloads: readonly FinishStep[]
}

/** A guest that exists, and is neither configured nor started yet. */
interface MadeGuest extends PendingGuest {
  readonly fresh: FreshGuest
  readonly task?: TaskReport
}

/**
 * Plans `vm create` and `lxc create`. Returns one plan per guest, after sending only GET requests. Applying a plan runs
 * `createGuest`.
 *
 * If one guest cannot be created, all are refused: with `usage`, `not-found`, `already-exists` or `no-capacity`.
 * @param kind what differs between VMs, containers and imports
 * @param siblings existing guests of the same command, with the nodes that they will be on when it ends
 * @param planned guests of the same command that were planned earlier, and do not exist yet
 */
export function planGuests<R extends GuestCreateRequest>(
  pve: Pve,
  kind: GuestKind<R>,
  requested: readonly GuestBatch<R>[],
  siblings: readonly GuestOnNode[] = [],
  planned: readonly NumberedGuest[] = [],
): ResultAsync<GuestCreatePlan[], Failure> {
  return safeTry(async function* () {
    const {batches, resources} = yield* checkRequests(pve, kind, requested)

    const others = planned.map((guest) => ({...guest, vmid: guest.firstVmid}))
    const placed: PlacedGuest[] = []
    for (const batch of batches) {
      const guests = yield* placeBatch(pve, kind, batch, {resources, siblings, earlier: [...others, ...placed]})
        .mapErr((failed) => withClassHint(failed, batch.request.boundBy))
        .mapErr((failed) => withGuestName(failed, batch, batches))
      placed.push(...guests)
    }

    const numbered = yield* allocateVmids(pve, placed, resources)

    const guests: NumberedGuest[] = []
    for (const guest of numbered) guests.push(yield* planRootOptions(pve, guest))

    yield* checkUserData(pve, guests, resources)

    return ok(guests.map((guest) => makeGuestPlan(pve, guest)))
  })
}

/** The steps that change the cluster, for one planned guest. */
function createGuest(pve: Pve, guest: NumberedGuest, options: ApplyOptions): ResultAsync<CreatedGuest, Failure> {
  return safeTry(async function* () {
    yield* checkNoWait(guest, options)

    const pending = yield* cloneOrCreate(pve, guest, options)
    const {vmid, upid} = pending.running
    if (options.detach) return ok(createdReport(pending.guest, defined({vmid, upid})))

    const made = yield* waitForTask(pve, pending, options)
    yield* claimName(pve, made, options)

    const setup = yield* migrateAndConfigure(pve, made, options)
    return start(pve, made, setup)
  })
}

function makeGuestPlan(pve: Pve, guest: NumberedGuest): GuestCreatePlan {
  const plan = makePlan({
    preview: previewGuest(guest),
    warnings: guest.warnings,
    commands: nativeCommands(guest),
    apply: (options) => createGuest(pve, guest, options),
  })
  return {guest, ...plan}
}

/** Finds the source of a batch, and chooses a node for each of its guests. */
function placeBatch<R extends GuestCreateRequest>(
  pve: Pve,
  kind: GuestKind<R>,
  batch: NamedBatch<R>,
  {earlier, resources, siblings}: PlacementContext,
): ResultAsync<PlacedGuest[], Failure> {
  return safeTry(async function* () {
    const warnings = yield* checkAvailable(pve, kind, batch, resources)

    const source = yield* findSource(pve, kind, batch.request, resources)
    const placed = yield* chooseNodes(source, batch, earlier, withFinalNodes(resources, siblings))
    const guests = placed.map((guest) => ({...guest, warnings: [...warnings, ...guest.warnings]}))

    return checkParameters(pve, guests, resources)
  })
}

/** Finds the template to clone, or else the files that the guests are created from. */
function findSource<R extends GuestCreateRequest>(
  pve: Pve,
  kind: GuestKind<R>,
  request: R,
  resources: ClusterResources,
): ResultAsync<CreationSource, Failure> {
  const template = kind.templateToClone?.(request, resources)
  return template === undefined
    ? kind.findFiles(pve, request, resources)
    : findTemplateSource(pve, request, template, resources)
}

/** Chooses a node for each guest of a batch, as if the guests before it already existed. */
export function chooseNodes(
  source: CreationSource,
  {names, request}: Pick<NamedBatch<GuestCreateRequest>, 'names' | 'request'>,
  earlier: readonly PlacedGuest[],
  resources: ClusterResources,
): ResultAsync<PlacedGuest[], Failure> {
  return safeTry(async function* () {
    const guests: PlacedGuest[] = []
    const withEarlier = earlier.reduce(withGuest, resources)
    const fileWarnings = request.firstBoot === undefined ? [] : userDataWarnings(request.firstBoot)

    let expected = withEarlier
    for (const [index, name] of names.entries()) {
      const vmid = request.vmid === undefined ? undefined : request.vmid + index
      const partly = index === 0 ? '' : `only ${index} of ${names.length} guests can be placed: `
      const guest = yield* source
        .chooseNode(defined({name, vmid}), expected)
        .mapErr((failed) => ({...failed, message: partly + failed.message}))

      const namesakes = request.becomesTemplate === true ? [] : nameWarnings(name, withEarlier.guests)
      guests.push({...guest, warnings: [...namesakes, ...guest.warnings, ...fileWarnings]})
      expected = withGuest(expected, guest)
    }

    return ok(guests)
  })
}

/** An interrupted clone may still be on the node of its template, but counts for the node that it will move to. */
function withFinalNodes(resources: ClusterResources, siblings: readonly GuestOnNode[]): ClusterResources {
  const nodes = new Map(siblings.map(({node, vmid}) => [vmid, node]))
  return {
    ...resources,
    guests: resources.guests.map((guest) => ({...guest, node: nodes.get(guest.vmid) ?? guest.node})),
  }
}

/** Adds a planned guest to the cluster. It uses up a VMID of its node's range, if there is one. */
function withGuest(resources: ClusterResources, guest: PlacedGuest): ClusterResources {
  const span = vmidsFor(guest.request).vmidsOn?.(guest.node)
  const next = span === undefined ? undefined : freeVmid(span, new Set(resources.guests.map(({vmid}) => vmid)))
  return withPlanned(resources, {...guest, ...defined({vmid: guest.vmid ?? next})})
}

/** Gives each guest a VMID that is free now. Proxmox VE cannot reserve one, so the guest may still get another. */
export function allocateVmids(
  pve: Pve,
  guests: readonly PlacedGuest[],
  resources: ClusterResources,
): ResultAsync<NumberedGuest[], Failure> {
  const requests = guests.map(({node, request, vmid}) => defined({vmid, span: vmidsFor(request).vmidsOn?.(node)}))
  return pve
    .service(VmidPicker)
    .suggest(requests, resources)
    .map((picked) =>
      guests.map((guest, index) => {
        const {vmid, warnings} = picked[index]!
        // A replacement is meant to inherit the jobs of its VMID.
        const inherited = guest.request.handover?.replaces === undefined ? warnings : []
        return {...guest, firstVmid: vmid, warnings: [...guest.warnings, ...inherited]}
      }),
    )
}

/**
 * Downloads the source if it is missing, and sends the POST that clones or creates the guest. If the server refuses to
 * clone local disks to the chosen node, the next best node is used. If the template was replaced, its successor is.
 */
export function cloneOrCreate(
  pve: Pve,
  guest: NumberedGuest,
  options: ApplyOptions,
): ResultAsync<PendingGuest, Failure> {
  const {firstVmid, fromSuccessor, nextNode} = guest

  const pending = removingOnFailure(pve, guest, options, async () => {
    const fetched = (await guest.fetchSource?.(options)) ?? ok<FetchedSource>({steps: []})
    if (fetched.isErr()) return err(withRepeatHint(fetched.error))

    const ready = fetched.value.adapt?.(guest) ?? guest
    const started = await pve.service(NewGuestService).start(prepareTask(pve, ready, options), options)
    return started.map((running) => ({guest: ready, running, downloads: fetched.value.steps}))
  })

  const placeAgain = (failed: Failure) =>
    nextNode !== undefined && usesLocalStorage(failed) ? nextNode() : (fromSuccessor?.(failed) ?? errAsync(failed))
  return pending.orElse((failed) =>
    placeAgain(failed).andThen((next) => cloneOrCreate(pve, {...next, firstVmid, warnings: guest.warnings}, options)),
  )
}

/** Describes the task that clones or creates the guest. If steps follow, it marks the guest as unfinished. */
function prepareTask(pve: Pve, guest: NumberedGuest, options: ApplyOptions): CreationTask {
  const {creation, firstVmid, name, node, request, type, vmid} = guest
  const {handover} = request

  // With `--no-wait`, no step follows that could remove the marker.
  const isMarked = handover !== undefined || (needsMarker(guest) && options.detach !== true)
  const firstBoot = (request.firstBoot ?? request.setupScript) && ('pending' as const)
  const unfinished = isMarked && guest.marker !== undefined ? {...guest.marker, firstBoot} : undefined

  const common = {name, firstVmid, handover, unfinished, ...defined({vmid}), ...vmidsFor(request)}
  return creation.kind === 'clone'
    ? cloneTask(pve, {...common, ...creation}, node)
    : createTask(pve, {...common, type, parameters: creation.parameters, writes: plannedWrites(guest)}, node)
}

/** Only templates of containers and imported disks bring data into a guest that is no clone. */
function plannedWrites({node, parameters, storages, type}: PlacedGuest): TaskWrites {
  if (type === 'lxc') return {node, type, volumes: storages.filter(({content}) => content === 'rootdir')}

  const targets = importTargets(parameters)
  return {
    node,
    type,
    volumes: storages.filter(({content, storage}) => content === 'images' && targets.includes(storage)),
  }
}

/** Waits until the guest exists. If the task shows that another client took the VMID, it is repeated with another. */
export function waitForTask(pve: Pve, pending: PendingGuest, options: ApplyOptions): ResultAsync<MadeGuest, Failure> {
  const {guest, running} = pending
  return removingOnFailure(pve, guest, options, () => pve.service(NewGuestService).wait(running, options)).map(
    ({task, vmid}) => ({...pending, ...defined({task}), fresh: freshGuest(guest, vmid)}),
  )
}

/** Removes the new guest and fails with `already-exists` if another client has just created one with the same name. */
export function claimName(pve: Pve, {fresh, guest}: MadeGuest, options: ApplyOptions): ResultAsync<void, Failure> {
  return guest.request.allowDuplicate === true
    ? okAsync(undefined)
    : new ResultAsync(pve.service(NameClaim).settle(fresh, options))
}

/**
 * Migrates a clone that had to be made on the node of its template. Then sets the options that the first request could
 * not carry, and enlarges the boot disk.
 */
export function migrateAndConfigure(
  pve: Pve,
  {fresh, guest}: MadeGuest,
  options: ApplyOptions,
): ResultAsync<Setup, Failure> {
  const {allowDuplicate = false, handover, removeOnFailure, waitFor} = guest.request
  const finish = {
    ...guest.setup,
    ssh: guest.request.ssh,
    start: guest.request.start,
    firstBoot: guest.request.firstBoot,
    setupScript: guest.request.setupScript,
    waitFor,
    removeOnFailure,
    removeIfRejected: !adoptsVolume(fresh.vmid, guest.parameters),
    sharesName: allowDuplicate,
    // After a handover, the caller removes the marker.
    isMarked: needsMarker(guest) && handover === undefined,
    isHandedOver: handover !== undefined,
  }
  return pve.service(GuestFinishService).configure(fresh, finish, options)
}

/** Starts the guest and waits for it, if that was requested. The guest is then marked as finished. */
export function start(pve: Pve, made: MadeGuest, setup: Setup): ResultAsync<CreatedGuest, Failure> {
  const {downloads, fresh, guest, task} = made
  return pve
    .service(GuestFinishService)
    .start(setup)
    .map(({status, steps, warnings}) => {
      for (const text of warnings) setup.options.onWarning?.(prose`${guest.name}: ${text}`)
      return createdReport(guest, defined({vmid: fresh.vmid, status, task, steps: [...downloads, ...steps], warnings}))
    })
}

/** True if an interrupted command would leave steps undone. */
function needsMarker({marker, request, setup}: PlacedGuest): boolean {
  return marker !== undefined && (hasSteps(setup) || setup.migration !== undefined || request.start)
}

/** Adds how to finish a guest if the command ends before its creation task, which leaves the later steps undone. */
function withFinishHint(failed: Failure, guest: PlacedGuest): Failure {
  const {name, node, request, type} = guest
  const vmid = failed.details?.vmid
  // After a handover, the caller finishes the guest.
  if (!isTaskStillRunning(failed) || typeof vmid !== 'number' || request.handover !== undefined) return failed
  if (isUnwatched(failed)) return failed

  const steps = laterSteps(guest)
  if (steps.length === 0 && !needsMarker(guest)) return failed
  // Without a task, the VMID may belong to another client's guest, so no command may name it.
  if (failed.upid === undefined) return withRepeatHint(failed)

  const message = `${failed.message}; ${name} stays unfinished when the task ends`
  if (needsMarker(guest) && request.allowDuplicate !== true) {
    const {finishCommand} = request
    const finish = finishCommand ? prose`To finish it: ${finishCommand}` : finishHint({node, type, vmid})
    return {...failed, message, hint: sentences(finish, failed.hint)}
  }

  const wait = homelab`proxmox task wait ${failed.upid}`
  const hint =
    request.start && steps.length === 1
      ? prose`To finish it: ${inSequence(wait, homelab`proxmox ${commandTopic(type)} start ${vmid}`)}`
      : prose`Finish the remaining steps yourself (${steps.join('; ')}) after the task: ${wait}`
  return {...failed, message, hint}
}

function freshGuest({creation, name, node, setup, type}: PlacedGuest, vmid: number): FreshGuest {
  const smbios = creation.kind === 'create' ? creation.parameters['smbios1']?.toString() : undefined
  return {vmid, name, type, node: setup.migration?.from ?? node, made: creation.kind, ...defined({smbios})}
}

/**
 * Runs a step. With `--rm-on-failure`, the guest is removed if the step ends while its task is still running.
 * Otherwise the failure says how to finish it.
 */
function removingOnFailure<T>(
  pve: Pve,
  guest: PlacedGuest,
  options: ApplyOptions,
  step: () => Promise<Result<T, Failure>>,
): ResultAsync<T, Failure> {
  const {creation, name, node, request, type} = guest
  if (!request.removeOnFailure || options.detach === true) {
    return new ResultAsync(step()).mapErr((failed) => withFinishHint(failed, guest))
  }

  const leave = options.onCritical?.(
    prose`${name} may be left on ${node}. See: ${homelab`proxmox ${commandTopic(type)} list`}`,
  )

  const remove = async (cause: Failure): Promise<Failure> => {
    const vmid = cause.details?.vmid
    // Without a running task and a VMID, nothing was created yet.
    const isLeft = isTaskStillRunning(cause) || (hasFilledPool(cause) && cause.cleanup === undefined)
    if (cause.upid === undefined || typeof vmid !== 'number' || !isLeft) return cause
    return pve.service(GuestFinishService).undo(freshGuest(guest, vmid), {at: creation.kind, done: [], cause}, options)
  }

  const done = async () => {
    const result = await new ResultAsync(step()).mapErr(remove)
    leave?.()
    return result
  }

  return new ResultAsync(done())
}
