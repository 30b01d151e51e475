import {err, ok, okAsync, safeTry, type ResultAsync} from 'neverthrow'
import {compact} from '../../domain/compact.js'
import {referencesIn, type VolumeReference} from '../../domain/device/volume-references.js'
import {notChecked, type Diagnosis} from '../../domain/doctor/finding.js'
import {diskFindings, orphanedDisks, unusedDiskFindings, unusedDisks} from '../../domain/doctor/guest-rules.js'
import {seesGuests, seesVolumes} from '../../domain/doctor/node-rules.js'
import {unavailableStorages} from '../../domain/doctor/storage-rules.js'
import {
  needs,
  ownedVolumes,
  strayFinding,
  usesVolume,
  type GuestVolumes,
  type OwnedVolume,
} from '../../domain/doctor/stray-volumes.js'
import {fail, type Failure} from '../../domain/failure.js'
import {guestNameOrId, type Guest} from '../../domain/guest.js'
import {JobRepository} from '../../repositories/cluster/jobs.js'
import {GuestRepository} from '../../repositories/guest/guests.js'
import {VolumeUseService} from '../guest/volume-use.js'
import {Inventory} from '../lookup/inventory.js'
import {successfulValues} from '../operation/fan-out.js'
import {SEVERAL_REQUESTS, type Facts} from './facts.js'
import {evaluateResults} from './results.js'

interface GuestReferences {
  readonly guest: Guest
  readonly references: readonly VolumeReference[]
}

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
    const configs = yield* facts.ofEach(
      yield* facts.guests(),
      (guest) => repository.config(guest).map((config) => ({guest, config})),
      guestNameOrId,
    )
    // Disks that look orphaned may belong to guests that the login cannot see.
    const unlisted = orphanedDisks(storages, guests)
    const owners = yield* facts.ofEach([...new Set(unlisted.map(({vmid}) => vmid))], (vmid) =>
      inventory.isFree(vmid).map((isFree) => ({vmid, isFree})),
    )
    const hidden = successfulValues(owners).filter(({isFree}) => !isFree)
    const orphaned = unlisted.filter((disk) => !hidden.some(({vmid}) => vmid === disk.vmid))
    const unused = successfulValues(configs).flatMap(({config, guest}) => unusedDisks(guest, config))
    const unavailable = unavailableStorages(storages)
    const unread = [...evaluateResults('disks', owners, () => []), ...evaluateResults('disks', configs, () => [])]
    if (unread.length > 0) return ok([...unavailable, ...unread])

    const stray = await strayVolumes(facts, successfulValues(configs))
    if (stray.isErr()) return ok([...unavailable, notChecked('disks', stray.error)])
    if (unused.length + orphaned.length + stray.value.length === 0) return ok(unavailable)

    const references = await allReferences(facts, hidden.length > 0)
    if (references.isErr()) return ok([...unavailable, notChecked('disks', references.error)])

    const all = references.value.flatMap((user) => user.references)
    const usesOf = (volume: string) => all.filter((reference) => needs(reference, volume))
    const unnamed = orphaned.filter(({volume}) => usesOf(volume).length === 0)
    const unattached = unused.filter(({volume}) => usesOf(volume).every(({key}) => key.startsWith('unused')))
    const unreferenced = yield* notUsedBy(facts, references.value, stray.value)
    return ok([
      ...unavailable,
      ...diskFindings(unnamed),
      ...unreferenced.map(strayFinding),
      ...unusedDiskFindings(unattached, guests, storages),
    ])
  })
}

/** The volumes that the guest with their VMID does not use. Reads snapshots only if its settings leave one unexplained. */
function strayVolumes(
  facts: Facts,
  configs: readonly {readonly guest: Guest; readonly config: Readonly<Record<string, unknown>>}[],
): ResultAsync<OwnedVolume[], Failure> {
  const configured = new Map<Guest, GuestVolumes>()
  for (const {config, guest} of configs) {
    const texts = Object.fromEntries(Object.entries(config).map(([key, value]) => [key, String(value)]))
    const references = referencesIn(guest.type, {now: texts, next: texts})
    configured.set(guest, {node: guest.node, references, replicaNodes: []})
  }

  return safeTry(async function* () {
    const owned = ownedVolumes(yield* facts.storages(), [...configured.keys()])
    const unexplained = owned.filter((volume) => !usesVolume(configured.get(volume.owner)!, volume))
    const owners = yield* referencesOf(facts, [...new Set(unexplained.map(({owner}) => owner))])
    return notUsedBy(facts, owners, unexplained)
  })
}

/** The volumes that none of these guests uses or has as a replica. */
function notUsedBy(
  facts: Facts,
  guests: readonly GuestReferences[],
  volumes: readonly OwnedVolume[],
): ResultAsync<OwnedVolume[], Failure> {
  if (volumes.length === 0) return okAsync([])
  return facts.within(facts.pve.repository(JobRepository).replications()).map((jobs) => {
    const users = guests.map(({guest: {node, vmid}, references}) => {
      const targets = jobs.filter(({vmids}) => vmids.includes(vmid)).map(({target}) => target)
      return {node, references, replicaNodes: compact(targets)}
    })
    return volumes.filter((volume) => !users.some((user) => usesVolume(user, volume)))
  })
}

/** The volumes that all guests and snapshots name. Fails if any guest is hidden or cannot be read. */
function allReferences(facts: Facts, hasHiddenGuests: boolean): ResultAsync<GuestReferences[], Failure> {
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

    return referencesOf(facts, guests)
  })
}

/** The volumes that these guests and their snapshots name. Fails if one of them cannot be read. */
function referencesOf(facts: Facts, guests: readonly Guest[]): ResultAsync<GuestReferences[], Failure> {
  const volumeUse = facts.pve.service(VolumeUseService)
  const read = (guest: Guest) => volumeUse.references(guest).map((references) => ({guest, references}))
  return facts.ofEach(guests, read, guestNameOrId, SEVERAL_REQUESTS).andThen((results) => {
    const failed = results.find((result) => !result.ok)
    return failed === undefined ? ok(successfulValues(results)) : err(failed.error)
  })
}
