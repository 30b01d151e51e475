import {err, ok, safeTry, type ResultAsync} from 'neverthrow'
import {refersTo, type VolumeReference} from '../../domain/device/volume-references.js'
import {notChecked, type Diagnosis} from '../../domain/doctor/finding.js'
import {diskFindings, orphanedDisks, unusedDiskFindings, unusedDisks} from '../../domain/doctor/guest-rules.js'
import {seesGuests, seesVolumes} from '../../domain/doctor/node-rules.js'
import {unavailableStorages} from '../../domain/doctor/storage-rules.js'
import {fail, type Failure} from '../../domain/failure.js'
import {guestNameOrId} from '../../domain/guest.js'
import {GuestRepository} from '../../repositories/guest/guests.js'
import {VolumeUseService} from '../guest/volume-use.js'
import {Inventory} from '../lookup/inventory.js'
import {SEVERAL_REQUESTS, type Facts} from './facts.js'
import {evaluateResults, valuesOf} from './results.js'

/** Finds disks that no guest uses. Any guest may use any disk, so none is reported unless every guest could be read. */
export function leftoverDisks(facts: Facts): ResultAsync<Diagnosis[], Failure> {
  const repository = facts.pve.repository(GuestRepository)
  const inventory = facts.pve.repository(Inventory)
  return safeTry(async function* () {
    if (!seesVolumes(yield* facts.permissions())) {
      return fail('permission', 'Datastore.Allocate on /storage is required to see all disks')
    }

    const storages = yield* facts.storages()
    const {guests} = yield* facts.resources()
    const detached = yield* facts.ofEach(
      yield* facts.guests(),
      (guest) => repository.config(guest).map((config) => unusedDisks(guest, config)),
      guestNameOrId,
    )
    // Disks that look orphaned may belong to guests that the login cannot see.
    const unlisted = orphanedDisks(storages, guests)
    const owners = yield* facts.ofEach([...new Set(unlisted.map(({vmid}) => vmid))], (vmid) =>
      inventory.isFree(vmid).map((isFree) => ({vmid, isFree})),
    )
    const hidden = valuesOf(owners).filter(({isFree}) => !isFree)
    const orphaned = unlisted.filter((disk) => !hidden.some(({vmid}) => vmid === disk.vmid))
    const unused = valuesOf(detached).flat()
    const unavailable = unavailableStorages(storages)
    const unread = [...evaluateResults('disks', owners, () => []), ...evaluateResults('disks', detached, () => [])]
    if (unread.length > 0 || unused.length + orphaned.length === 0) return ok([...unavailable, ...unread])

    const references = await allReferences(facts, hidden.length > 0)
    if (references.isErr()) return ok([...unavailable, notChecked('disks', references.error)])

    // The ID of a linked clone's disk begins with the ID of its base.
    const usesOf = (volume: string) =>
      references.value.filter((reference) => refersTo(reference, volume) || reference.volume.startsWith(`${volume}/`))
    const unnamed = orphaned.filter(({volume}) => usesOf(volume).length === 0)
    const unattached = unused.filter(({volume}) => usesOf(volume).every(({key}) => key.startsWith('unused')))
    return ok([...unavailable, ...diskFindings(unnamed), ...unusedDiskFindings(unattached, guests, storages)])
  })
}

/** The volumes that all guests and snapshots name. Fails if any guest is hidden or cannot be read. */
function allReferences(facts: Facts, hasHiddenGuests: boolean): ResultAsync<VolumeReference[], Failure> {
  return safeTry(async function* () {
    if (hasHiddenGuests || !seesGuests(yield* facts.permissions())) {
      return fail('permission', 'VM.Audit on every guest is required to see which disks are in use')
    }

    const {guests} = yield* facts.resources()
    const responding = yield* facts.respondingNodes()
    const unreachable = guests.find(({node}) => !responding.has(node))
    if (unreachable !== undefined) {
      return fail('node-offline', `cannot see which disks the guests on ${unreachable.node} use`)
    }

    const volumeUse = facts.pve.service(VolumeUseService)
    const references = yield* facts.ofEach(
      guests,
      (guest) => volumeUse.references(guest),
      guestNameOrId,
      SEVERAL_REQUESTS,
    )
    const failed = references.find((result) => !result.ok)
    return failed === undefined ? ok(valuesOf(references).flat()) : err(failed.error)
  })
}
