import {err, ok, okAsync, safeTry, type ResultAsync} from 'neverthrow'
import {adoptsVolume} from '../../../domain/create/unfinished.js'
import {defined} from '../../../domain/defined.js'
import {fail, prefixed, type Failure} from '../../../domain/failure.js'
import type {GuestType} from '../../../domain/guest.js'
import {readOrigin, type Unfinished} from '../../../domain/guest/origin.js'
import {isOn} from '../../../domain/resource/fields.js'
import {
  creationFields,
  creationMistakes,
  expandCount,
  hasSource,
} from '../../../domain/resource/guest/creation-fields.js'
import {guestFields} from '../../../domain/resource/guest/fields.js'
import type {Change, Desired, Resource} from '../../../domain/resource/resource.js'
import type {Settings} from '../../../domain/resource/settings.js'
import {homelab, prose} from '../../../domain/text/advice.js'
import {isGuestNotOnNode} from '../../../repositories/failure.js'
import type {ClusterReader} from '../../../repositories/resource/reader.js'
import type {GuestCreatePlan} from '../../create/create.js'
import {GuestFinishService} from '../../create/finish.js'
import type {Assessment, PlanContext, PlannedWrite, ResourceKind, ResourceStage, WriteContext} from '../kind.js'
import {assessCreation, rawLinesWarning, variableWarnings} from './assess-creation.js'
import {assessReplacement} from './assess-replacement.js'
import {awaitCreation} from './await-creation.js'
import {createBlank, withoutAdditions} from './blank.js'
import {CreationPlanner, deleteHolders, resumeFromSource, typeOf} from './create.js'
import {assessDeletion, deleteGuest} from './delete.js'
import {removeEmptyArchive} from './empty-archive.js'
import {FileWording} from './file-wording.js'
import {checkFirewallIsReady, firewallBeforeStart} from './first-start.js'
import {CreatedGuests, requireGuest} from './lookup.js'
import {assessPower, restartGuest, setPower} from './power.js'
import {readState} from './read.js'
import {isTemplateWithoutSource, rebuildTemplate} from './rebuild-template.js'
import {handOver, replaceGuest} from './replace.js'
import {reviewGuest} from './review.js'
import {configureGuest, writable} from './update.js'
import {checkUserDataResume, runUserData} from './user-data.js'

/** Adds creation, deletion and the power state to a kind that reads and updates guests. */
export function withLifecycle(type: GuestType, kind: ResourceKind): ResourceKind {
  const fields = {...kind.fields, ...creationFields(type)}
  const wording = wordingFor(type)
  const read: ResourceKind['read'] = (reader, id, desired) =>
    kind.read(reader, id, desired).andThen((resource) => (resource ? withLifeState(resource, reader) : ok(undefined)))
  return {
    ...kind,
    fields,
    check: (document) => [...(kind.check?.(document) ?? []), ...creationMistakes(document)],
    expand: expandCount,
    // Another job may delete or migrate the guest after it was listed.
    read: (reader, id, desired) =>
      read(reader, id, desired).orElse((cause) =>
        isGuestNotOnNode(cause) ? read(reader.fresh(), id, desired) : err(cause),
      ),
    awaitCreation,
    review: reviewGuest,
    unfinished: (desired, present, context) =>
      present === undefined
        ? okAsync(undefined)
        : markOf(present.id, desired, context).map((mark) => mark && 'an earlier run has not finished its creation'),
    assess: (change, context) =>
      assess(kind, change, context)
        .map((assessment) => wording.assessment(assessment))
        .mapErr((cause) => wording.failure(cause)),
    write: (change, context) => write(kind, change, context).mapErr((cause) => wording.failure(cause)),
    // A template must exist before its clones, and outlive its linked clones. An interrupted replacement is completed
    // before the next guest is deleted.
    rank: ({action, settings}) => (settings['template'] === '1' ? -1 : Number(action === 'replace')),
    restart: ({id}, context) => requireGuest(context.reader, id).andThen((guest) => restartGuest(guest, context)),
    belongsTo: (resource, set) => resource.set === set,
  }
}

/** A template must exist before its clones are planned, and all empty containers of a node share one archive. */
export const PARALLEL_CREATION: NonNullable<ResourceStage['parallel']> = {
  isIndependent: ({action, desired, isUnfinished, settings}) =>
    (action === 'create' || (isUnfinished === true && desired.userData !== undefined)) &&
    desired.replaces === undefined &&
    hasSource(desired.document) &&
    settings['template'] !== '1',
  plan: (changes, context) =>
    safeTry(async function* () {
      const planner = new CreationPlanner(context)
      const plans: GuestCreatePlan[] = []
      const writes: PlannedWrite[] = []
      for (const change of changes) {
        const wording = wordingFor(typeOf(change))
        if (change.action !== 'create') {
          writes.push((wait) => finish(change, {...context, wait}).mapErr((cause) => wording.failure(cause)))
          continue
        }

        // If another job has just taken the name or VMID, only this write fails, and that job's guest may be accepted.
        const planned = (await planner.plan(change)).andTee((plan) => plans.push(plan))
        if (planned.isErr() && !isTakenByGuest(planned.error)) {
          yield* planned.mapErr((cause) => prefixed(`${change.kind} ${change.id}`, wording.failure(cause)))
        }

        writes.push((wait) =>
          planned
            .asyncAndThen((plan) => plan.apply(wait))
            .andThen(({vmid}) => completeOrRemove(vmid, change, {...context, wait}))
            .mapErr((cause) => wording.failure(cause)),
        )
      }

      for (const plan of plans) yield* deleteHolders(plan, context)
      return ok(writes)
    }),
}

function isTakenByGuest({details, kind}: Failure): boolean {
  return kind === 'vmid-conflict' || (kind === 'already-exists' && (details?.vmids ?? details?.vmid) !== undefined)
}

function wordingFor(type: GuestType): FileWording {
  return new FileWording(Object.keys({...guestFields(type), ...creationFields(type)}))
}

const fresh = (context: WriteContext): WriteContext => ({...context, reader: context.reader.fresh()})

/** Returns the guest's marker. The reader has already cached the guest, so no request is sent. */
function originOf(id: string, reader: ClusterReader) {
  return requireGuest(reader, id)
    .andThen((guest) => readState(reader, guest))
    .map(({config, guest}) => ({guest, origin: readOrigin(config['description'], guest.vmid)}))
}

function withLifeState(resource: Resource, reader: ClusterReader): ResultAsync<Resource, Failure> {
  return originOf(resource.id, reader).map(({guest, origin}) => {
    // A guest is converted for the changes to its disks. Made again from its source, it and all its clones would lack them.
    const template = resource.settings['template'] === '1' ? undefined : origin?.from
    return {
      ...resource,
      transient: {state: guest.status === 'stopped' ? 'stopped' : 'running'},
      ...defined({origin, set: origin?.set, source: template === undefined ? undefined : {template}}),
    }
  })
}

/**
 * Returns the marker of an unfinished guest if the document can finish it. A document without a source cannot
 * finish a clone.
 */
function markOf(id: string, desired: Desired, context: PlanContext): ResultAsync<Unfinished | undefined, Failure> {
  if (desired.isAbsent || context.undoOf !== undefined) return okAsync(undefined)
  return originOf(id, context.reader).map(({origin}) =>
    (origin?.unfinished?.isBlank === true) === hasSource(desired.document) ? undefined : origin?.unfinished,
  )
}

function assess(kind: ResourceKind, change: Change, context: PlanContext): ResultAsync<Assessment, Failure> {
  if (change.action === 'create') {
    return assessCreation(change, context).mapErr((cause) => withRecordHint(cause, change, context))
  }

  return safeTry(async function* () {
    const guest = yield* requireGuest(context.reader, change.id)
    if (change.action === 'delete') return assessDeletion(guest, change, context)
    if (change.action === 'replace') return assessReplacement(guest, change, context)

    const {origin} = yield* originOf(change.id, context.reader)
    if (origin?.unfinished?.build !== undefined && !guest.template && change.keys.includes('template')) {
      return fail('conflict', 'its build has not finished', {
        hint: prose`Wait for the command that builds it. If that no longer runs: ${homelab`proxmox vm delete ${guest.vmid} --force`}`,
      })
    }

    const mark = yield* markOf(change.id, change.desired, context)
    if (mark !== undefined) {
      yield* checkUserDataResume(guest, mark, change, context)
      yield* checkFirewallIsReady(change, context)
    }

    // A new container cannot get raw `lxc.*` lines through the API. That must not stop a run that resumes its creation.
    const isNew = change.isUnfinished === true || context.emptyDisks === true
    const lacksRawLines = isNew && change.keys.includes('lxc') && change.present?.settings['lxc'] === undefined
    const keys = change.keys.filter((key) => key !== 'state' && (key !== 'lxc' || !lacksRawLines))
    const isUpdate = keys.length + change.secrets.length > 0 || change.isUnfinished === true
    const update: Assessment = isUpdate ? yield* kind.assess({...change, keys}, context) : {}
    const {refusals = [], warnings = []} = assessPower(guest, change)
    return ok({
      ...update,
      refusals: [...(update.refusals ?? []), ...refusals],
      warnings: [
        ...(update.warnings ?? []),
        ...warnings,
        ...(change.isUnfinished ? variableWarnings(change) : []),
        ...(lacksRawLines ? [rawLinesWarning(change, guest.node)] : []),
      ],
    })
  })
}

function write(kind: ResourceKind, change: Change, context: WriteContext): ResultAsync<void, Failure> {
  if (change.action === 'create') return create(change, context)
  return safeTry(async function* () {
    const guest = yield* requireGuest(context.reader, change.id)
    if (change.action === 'delete') {
      return deleteGuest(guest, change, context).andThrough(() => context.replacements?.of(guest.vmid).remove() ?? ok())
    }

    if (change.action === 'replace') {
      return replaceGuest(guest, change, context).andThen((vmid) => completeOrRemove(vmid, change, context))
    }

    if ((yield* markOf(change.id, change.desired, context)) !== undefined) return finish(change, context)

    const state = change.keys.includes('state') ? change.settings['state'] : undefined
    // Shut down first, so that all changes apply immediately instead of becoming pending.
    if (state === 'stopped') yield* setPower('shutdown', guest, context)
    if (change.secrets.length > 0 || change.keys.some((key) => key !== 'state' && key !== 'lxc')) {
      const desired = {...change.desired, patch: (present: Settings) => writable(change.desired, present)}
      yield* kind.write({...change, desired}, state === 'stopped' ? fresh(context) : context)
    }

    if (state === 'running') yield* setPower('start', guest, context)
    return ok(undefined)
  })
}

/** Completes a guest that an earlier run has left unfinished. */
function finish(change: Change, context: WriteContext): ResultAsync<void, Failure> {
  return safeTry(async function* () {
    const guest = yield* requireGuest(context.reader, change.id)
    const mark = yield* markOf(change.id, change.desired, context)
    // Another job has finished it since the plan was made.
    if (mark === undefined) return ok()

    // The conversion to a template comes after all steps of the create command.
    if (mark.isBlank !== true && !guest.template) yield* resumeFromSource(guest, mark, change, context)
    return complete(change.id, change, context)
  })
}

/** Another guest can take the VMID or the name while a replacement is interrupted. */
function withRecordHint(cause: Failure, {desired}: Change, {replacements}: PlanContext): Failure {
  if (desired.replaces === undefined || !isTakenByGuest(cause)) return cause

  const file = replacements?.of(Number(desired.document['vmid'])).path
  return {...cause, hint: `An interrupted replacement needs that VMID. To create a new guest instead, delete ${file}`}
}

function create(change: Change, context: WriteContext): ResultAsync<void, Failure> {
  return createUnfinished(change, context).andThen((vmid) => completeOrRemove(vmid, change, context))
}

/** Returns the VMID of the new guest. */
function createUnfinished(change: Change, context: WriteContext): ResultAsync<number, Failure> {
  if (isTemplateWithoutSource(change)) return rebuildTemplate(change, context)
  if (!hasSource(change.desired.document)) return createBlank(change, context)

  const planned = new CreationPlanner(context).plan(change).andThrough((plan) => deleteHolders(plan, context))
  return planned.andThen((plan) => plan.apply(context.wait)).map(({vmid}) => vmid)
}

function completeOrRemove(vmid: number, change: Change, context: WriteContext): ResultAsync<void, Failure> {
  const {desired} = change
  return safeTry(async function* () {
    context.reader.pve.service(CreatedGuests).vmids.add(vmid)
    const completed = await complete(String(vmid), change, context)
    // After a conflict, another run of the same files may be finishing the guest.
    if (completed.isOk() || completed.error.kind === 'digest-changed') return completed

    const isRejected = completed.error.kind === 'invalid-parameter' && !adoptsVolume(vmid, change.settings)
    if (!isRejected && !isOn(desired.document['rmOnFailure'])) return completed

    const {pve} = context.reader
    const guest = yield* requireGuest(context.reader.fresh(), String(vmid)).mapErr(() => completed.error)
    const broken = {at: 'configure' as const, done: ['create'], cause: completed.error}
    return err(await pve.service(GuestFinishService).undo({...guest, name: guest.name ?? ''}, broken, context.wait))
  })
}

/** Gives a new guest all its settings, starts it if that is wanted, and removes the marker last. Every step can be repeated. */
function complete(id: string, change: Change, earlier: WriteContext): ResultAsync<void, Failure> {
  const {desired} = change
  const context = fresh(earlier)
  const {reader, wait} = context
  const {start, state} = desired.document
  const isBlank = !hasSource(desired.document)
  return safeTry(async function* () {
    yield* handOver('first', id, change, context)
    const firewall = firewallBeforeStart(change, context)
    if (firewall !== undefined) yield* context.writeEarly(firewall)
    if (desired.userData !== undefined) {
      const booting = fresh(earlier)
      yield* runUserData(yield* requireGuest(booting.reader, id), change, booting)
    }

    const guest = yield* requireGuest(reader, id)
    if (isBlank && guest.type === 'lxc') yield* removeEmptyArchive(reader.pve, guest.node, wait)

    const exact = isBlank ? withoutAdditions(guest.type, desired) : {}
    yield* configureGuest(guest, {patch: (present) => ({...writable(desired, present), ...exact})}, context)
    if (isOn(start) || state === 'running') yield* setPower('start', guest, context)
    if (state === 'stopped' && guest.status !== 'stopped') yield* setPower('shutdown', guest, context)

    yield* handOver('last', id, change, context)
    return reader.pve.service(GuestFinishService).removeMark(guest, (text) => wait.onWarning?.(text))
  })
}
