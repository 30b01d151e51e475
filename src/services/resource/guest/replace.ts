import {err, ok, safeTry, type Result, type ResultAsync} from 'neverthrow'
import {fail, type Failure} from '../../../domain/failure.js'
import {cloudInitDrive} from '../../../domain/guest-config/cloud-init.js'
import {guestLabel, type Guest} from '../../../domain/guest.js'
import {createdAt, readOrigin} from '../../../domain/guest/origin.js'
import {creationOf, placeOf, type ReplacementRecord} from '../../../domain/resource/guest/replacement.js'
import type {Change, Resource} from '../../../domain/resource/resource.js'
import {hasAgent} from '../../../domain/restore-test/boot-watch.js'
import {isCausedByOtherClient} from '../../../repositories/failure.js'
import {isAgentRestricted} from '../../guest/wait-checks.js'
import {WaitService} from '../../guest/wait.js'
import type {WriteContext} from '../kind.js'
import {checkSuccessor} from './assess-replacement.js'
import {CreationPlanner, deleteHolders} from './create.js'
import {assessDeletion, deleteGuest} from './delete.js'
import {requireGuest} from './lookup.js'
import {readState} from './read.js'
import {replacementsOf} from './records.js'
import {isSuccessor} from './review.js'
import {attach, detach, readSurroundings, restoreAccess} from './surroundings.js'

/**
 * Deletes a guest, and creates its successor, which stays unfinished. Everything that can fail without the deletion
 * comes before it, including the build of a template and the download of an image.
 * @returns the VMID
 */
export function replaceGuest(guest: Guest, change: Change, context: WriteContext): ResultAsync<number, Failure> {
  const {replacements, wait} = context
  const plan = () => new CreationPlanner(context).plan(creationOf(change))
  return safeTry(async function* () {
    if (replacements === undefined || change.present === undefined) {
      return fail('usage', 'guests cannot be replaced here')
    }

    let planned = yield* plan()
    if (planned.guest.fetchSource !== undefined) {
      yield* await planned.guest.fetchSource(wait)
      planned = yield* plan()
    }

    const record = yield* recordOf(guest, change.present, {...context, reader: context.reader.fresh()})
    yield* checkSuccessor(guest, planned.guest, {...change, ...record}, context)
    yield* assessDeletion(guest, change, context)
    yield* deleteHolders(planned, context)

    yield* replacements.save(record)
    const deleted = await detach(guest, record, context).andThen(() => deleteOld(change, context))
    if (deleted.isErr()) {
      // Another job that replaces the same guest may rely on the same record.
      if (!isCausedByOtherClient(deleted.error)) await putBack(change, record, context)
      return err(deleted.error)
    }

    return planned.apply(wait).map(({vmid}) => vmid)
  })
}

function recordOf(guest: Guest, present: Resource, context: WriteContext): ResultAsync<ReplacementRecord, Failure> {
  return safeTry(async function* () {
    const earlier = (yield* replacementsOf(context)).find(({vmid}) => vmid === guest.vmid)
    // A successor that has failed never got all that its predecessor had.
    if (earlier !== undefined && isSuccessor(present, earlier)) return ok(earlier)

    const place = placeOf(present)
    const {warnings: _, ...surroundings} = yield* readSurroundings(guest, context.reader)
    // An interrupted run may already have stopped the guest, and taken it out of HA and replication.
    const before = earlier?.replaces === place.replaces ? earlier : undefined
    return ok({
      set: context.set ?? '',
      kind: present.kind,
      name: guest.name ?? '',
      ...place,
      ...surroundings,
      isRunning: place.isRunning || before?.isRunning === true,
      ha: surroundings.ha ?? before?.ha,
      replications: {...before?.replications, ...surroundings.replications},
    })
  })
}

/** Reads the old guest again. Fails with `conflict` if its VMID now belongs to another one. */
function requireOld({id, present}: Change, {reader}: WriteContext): ResultAsync<Guest, Failure> {
  const now = reader.fresh()
  return requireGuest(now, id)
    .andThen((guest) => readState(now, guest))
    .andThen(({config, guest}) =>
      createdAt(config['description'], guest.vmid) === present?.origin?.createdMs
        ? ok(guest)
        : fail('digest-changed', 'someone else has replaced it since the plan was made'),
    )
}

function deleteOld(change: Change, context: WriteContext): ResultAsync<void, Failure> {
  return requireOld(change, context).andThen((old) =>
    deleteGuest(old, change, {...context, reader: context.reader.fresh()}),
  )
}

/** Ends a replacement whose old guest is still there. If that fails, the record stays for the next run. */
async function putBack(change: Change, record: ReplacementRecord, context: WriteContext): Promise<void> {
  if (change.present?.origin?.createdMs !== record.replaces || context.wait.signal?.aborted === true) return

  const old = await requireOld(change, context)
  if (old.isErr() || old.value.lock !== undefined) return

  const attached = await attach(old.value, record, context).andThen(
    () => context.replacements?.remove(record.vmid) ?? ok(),
  )
  if (attached.isErr()) {
    context.wait.onWarning?.(`${guestLabel(old.value)} may be out of HA and replication: ${attached.error.message}`)
  }
}

/** Runs a step for a new guest if it has our mark for a record. Any other guest gets nothing. */
function withRecord(
  id: string,
  {desired}: Change,
  context: WriteContext,
  step: (
    guest: Guest,
    record: ReplacementRecord,
    createdMs: number,
  ) => ResultAsync<void, Failure> | Result<void, Failure>,
): ResultAsync<void, Failure> {
  const reader = context.reader.fresh()
  return safeTry(async function* () {
    if (desired.replaces === undefined) return ok()

    const {config, guest} = yield* readState(reader, yield* requireGuest(reader, id))
    const origin = readOrigin(config['description'], guest.vmid)
    const record = (yield* replacementsOf(context)).find(({vmid}) => vmid === guest.vmid)
    const isOurs = origin !== undefined && record !== undefined && isSuccessor({origin}, record)
    return isOurs ? step(guest, record, origin.createdMs) : ok()
  })
}

/** Gives a successor the firewall and the grants before its first start, and only once, because its file may change them. */
export function prepareSuccessor(id: string, change: Change, context: WriteContext): ResultAsync<void, Failure> {
  return withRecord(id, change, context, (_guest, record, givenTo) =>
    record.givenTo === givenTo
      ? ok()
      : restoreAccess(record, context).andThen(() => context.replacements?.save({...record, givenTo}) ?? ok()),
  )
}

/** Ends a replacement. HA comes last, because it would start the guest before that has its settings. */
export function completeSuccessor(id: string, change: Change, context: WriteContext): ResultAsync<void, Failure> {
  return withRecord(id, change, context, (guest, record) =>
    awaitCloudInit(guest, change, context)
      .andThen(() => attach(guest, record, context))
      .andThen(() => context.replacements?.remove(record.vmid) ?? ok()),
  )
}

/** Keeps the next guest of a group running until this one is up. With user data, the creation has already waited. */
function awaitCloudInit(guest: Guest, {desired}: Change, {reader, wait}: WriteContext): ResultAsync<unknown, Failure> {
  return safeTry<unknown, Failure>(async function* () {
    const isMember = Number(desired.document['count']) > 1
    if (!isMember || desired.userData !== undefined || guest.status !== 'running') return ok()

    const {config} = yield* readState(reader.fresh(), guest)
    if (!hasAgent(config) || cloudInitDrive(config) === undefined) return ok()

    const request = {conditions: [{kind: 'cloud-init', text: 'cloud-init'} as const], any: false, startedByUs: true}
    const waited = await reader.pve.service(WaitService).wait(guest, request, wait)
    if (waited.isOk() || !(waited.error.kind === 'permission' || isAgentRestricted(waited.error))) return waited

    wait.onWarning?.(`cannot wait for cloud-init in ${guestLabel(guest)}: ${waited.error.message}`)
    return ok()
  })
}
