import {err, ok, safeTry, type ResultAsync} from 'neverthrow'
import {fail, type Failure} from '../../../domain/failure.js'
import {cloudInitDrive} from '../../../domain/guest-config/cloud-init.js'
import {guestLabel, type Guest} from '../../../domain/guest.js'
import {readOrigin} from '../../../domain/guest/origin.js'
import {creationOf, isSuccessor, placeOf, type ReplacementRecord} from '../../../domain/resource/guest/replacement.js'
import type {Change, Resource} from '../../../domain/resource/resource.js'
import {hasAgent} from '../../../domain/restore-test/boot-watch.js'
import type {StateFile} from '../../../domain/state-file.js'
import {isCausedByOtherClient} from '../../../repositories/failure.js'
import {isAgentRestricted} from '../../guest/wait-checks.js'
import {WaitService} from '../../guest/wait.js'
import type {WriteContext} from '../kind.js'
import {checkSuccessor} from './assess-replacement.js'
import {attach, detach, readAttachments, restoreAccess} from './attachments.js'
import {CreationPlanner, deleteHolders} from './create.js'
import {assessDeletion, deleteGuest} from './delete.js'
import {requireGuest} from './lookup.js'
import {readState} from './read.js'

/**
 * Deletes a guest, and creates its successor, which stays unfinished. Everything that can fail without the deletion
 * comes before it, including the build of a template and the download of an image.
 * @returns the VMID
 */
export function replaceGuest(guest: Guest, change: Change, context: WriteContext): ResultAsync<number, Failure> {
  const {wait} = context
  const file = context.replacements?.of(guest.vmid)
  const plan = () => new CreationPlanner(context).plan(creationOf(change))
  return safeTry(async function* () {
    if (file === undefined || change.present === undefined) return fail('usage', 'guests cannot be replaced here')

    let planned = yield* plan()
    if (planned.guest.fetchSource !== undefined) {
      yield* await planned.guest.fetchSource(wait)
      planned = yield* plan()
    }

    const record = yield* recordOf(guest, change.present, yield* file.read(), context)
    yield* checkSuccessor(guest, planned.guest, {...change, ...record}, context)
    yield* assessDeletion(guest, change, context)
    yield* deleteHolders(planned, context)

    yield* file.write(record)
    const deleted = await detach(guest, record, context)
      .andThen(() => requireOld(change, context))
      .andThen((old) => deleteGuest(old, change, {...context, reader: context.reader.fresh()}))
    if (deleted.isErr()) {
      // Another job that replaces the same guest may rely on the same record.
      if (!isCausedByOtherClient(deleted.error)) await putBack(change, record, file, context)
      return err(deleted.error)
    }

    return planned.apply(wait).map(({vmid}) => vmid)
  })
}

function recordOf(guest: Guest, present: Resource, earlier: ReplacementRecord | undefined, {reader}: WriteContext) {
  return safeTry<ReplacementRecord, Failure>(async function* () {
    // A successor that has failed never got all that its predecessor had.
    if (earlier !== undefined && isSuccessor(present.origin, earlier)) return ok(earlier)

    const place = placeOf(present)
    const {warnings: _, ...attachments} = yield* readAttachments(guest, reader.fresh())
    // An interrupted run may already have stopped the guest, and taken it out of HA and replication.
    const before = earlier?.replaces === place.replaces ? earlier : undefined
    return ok({
      kind: present.kind,
      name: guest.name ?? '',
      ...place,
      ...attachments,
      isRunning: place.isRunning || before?.isRunning === true,
      ha: attachments.ha ?? before?.ha,
      replications: {...before?.replications, ...attachments.replications},
    })
  })
}

function readAgain(id: string, context: WriteContext) {
  const reader = context.reader.fresh()
  return requireGuest(reader, id)
    .andThen((guest) => readState(reader, guest))
    .map(({config, guest}) => ({config, guest, origin: readOrigin(config['description'], guest.vmid)}))
}

/** Fails with `digest-changed` if the VMID of the old guest now belongs to another one. */
function requireOld({id, present}: Change, context: WriteContext): ResultAsync<Guest, Failure> {
  return readAgain(id, context).andThen(({guest, origin}) =>
    origin?.createdMs === present?.origin?.createdMs
      ? ok(guest)
      : fail('digest-changed', 'someone else has replaced it'),
  )
}

/** Ends a replacement whose old guest is still there. If that fails, the record stays for the next run. */
async function putBack(change: Change, record: ReplacementRecord, file: StateFile<unknown>, context: WriteContext) {
  if (change.present?.origin?.createdMs !== record.replaces || context.wait.signal?.aborted === true) return

  const old = await requireOld(change, context)
  if (old.isErr() || old.value.lock !== undefined) return

  const attached = await attach(old.value, record, context).andThen(() => file.remove())
  if (attached.isErr()) context.wait.onWarning?.(`${guestLabel(old.value)} may be out of HA or replication`)
}

/**
 * Gives a new guest what was recorded for it. A guest without our mark gets nothing.
 * @param moment the firewall and the grants come before its first start, and only once, because its file may change
 * them. HA comes last, because it would start the guest before that has its settings
 */
export function handOver(moment: 'first' | 'last', id: string, {desired}: Change, context: WriteContext) {
  return safeTry<void, Failure>(async function* () {
    if (desired.replaces === undefined || context.replacements === undefined) return ok()

    const {config, guest, origin} = yield* readAgain(id, context)
    const file = context.replacements.of(guest.vmid)
    const record = yield* file.read()
    if (record === undefined || !isSuccessor(origin, record)) return ok()

    if (moment === 'first') {
      if (record.givenTo !== origin?.createdMs) yield* restoreAccess(record, context)
      return file.write({...record, givenTo: origin?.createdMs})
    }

    // The next guest of a group keeps running until this one is up. With user data, the creation has already waited.
    const isMember = Number(desired.document['count']) > 1 && desired.userData === undefined
    if (isMember && guest.status === 'running' && hasAgent(config) && cloudInitDrive(config) !== undefined) {
      yield* awaitCloudInit(guest, context)
    }

    yield* attach(guest, record, context)
    return file.remove()
  })
}

function awaitCloudInit(guest: Guest, {reader, wait}: WriteContext): ResultAsync<unknown, Failure> {
  const request = {conditions: [{kind: 'cloud-init', text: 'cloud-init'} as const], any: false, startedByUs: true}
  const waited = reader.pve.service(WaitService).wait(guest, request, wait)
  return waited.orElse((failed) => {
    if (failed.kind !== 'permission' && !isAgentRestricted(failed)) return err(failed)
    return ok(wait.onWarning?.(`cannot wait for cloud-init in ${guestLabel(guest)}: ${failed.message}`))
  })
}
