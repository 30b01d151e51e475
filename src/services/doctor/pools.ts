import {ok, safeTry, type ResultAsync} from 'neverthrow'
import type {Diagnosis} from '../../domain/doctor/finding.js'
import {frozenGuests} from '../../domain/doctor/guest-rules.js'
import {poolFindings} from '../../domain/doctor/hardware-rules.js'
import {fullStorages, unavailableStorages, type StorageOnNode} from '../../domain/doctor/storage-rules.js'
import {trimAdvice, trimmableDisks} from '../../domain/doctor/trim-advice.js'
import {explains, fullPoolFinding, zfsErrorFindings} from '../../domain/doctor/zfs-rules.js'
import type {Failure} from '../../domain/failure.js'
import {guestNameOrId} from '../../domain/guest.js'
import {sentences} from '../../domain/text/advice.js'
import {GuestRepository} from '../../repositories/guest/guests.js'
import {PhysicalDiskRepository} from '../../repositories/node/disks.js'
import {successfulValues} from '../operation/fan-out.js'
import type {Facts} from './facts.js'
import {evaluateResults} from './results.js'

/** Checks the state, errors and free space of ZFS pools, and the metadata of thin pools. */
export function poolHealth(facts: Facts): ResultAsync<Diagnosis[], Failure> {
  const disks = facts.pve.repository(PhysicalDiskRepository)
  return safeTry(async function* () {
    const nodes = yield* facts.pools()
    const onNode = yield* facts.onNode()
    const pools = successfulValues(nodes).flat()
    const details = yield* facts.ofEach(
      pools.filter(({health}) => health !== undefined),
      (pool) => disks.zfsErrors(pool.node, pool.name).map((errors) => zfsErrorFindings({...pool, ...errors}, onNode)),
      ({name, node}) => `${name} on ${node}`,
      2,
    )
    const full = yield* facts.fullPools()
    return ok([
      ...evaluateResults('pools', nodes, () => poolFindings(pools, onNode)),
      ...evaluateResults('pools', details, (findings) => findings.flat()),
      ...full.map((pool) => fullPoolFinding(pool, onNode)),
    ])
  })
}

/**
 * Finds unavailable and full storages, and the VMs that they froze. The finding for a full ZFS pool replaces those for
 * its storages.
 * @param selected all checks of this run; `pools` reports full pools if it is one of them
 */
export function storageHealth(facts: Facts, selected: readonly string[]): ResultAsync<Diagnosis[], Failure> {
  return safeTry(async function* () {
    const storages = yield* facts.storages()
    const withPools = selected.includes('pools')
    const full = withPools || storages.some(({type}) => type === 'zfspool') ? yield* facts.fullPools() : []
    const found = unavailableStorages(storages)
    const thin = storages.filter(({type}) => type === 'lvmthin')
    const others = storages.filter(
      (storage) => !thin.includes(storage) && !full.some((pool) => explains(pool, storage)),
    )
    found.push(...fullStorages(others))
    for (const pool of thin) found.push(...(yield* fullThinPool(facts, pool)))
    if (!withPools) for (const pool of full) found.push(fullPoolFinding(pool, yield* facts.onNode()))

    const {guests} = yield* facts.resources()
    return ok([...found, ...frozenGuests(guests)])
  })
}

/** Reports a thin pool if it is almost full, with advice on trimming those of its guests that can be read. */
function fullThinPool(facts: Facts, pool: StorageOnNode): ResultAsync<Diagnosis[], Failure> {
  const repository = facts.pve.repository(GuestRepository)
  return safeTry(async function* () {
    const [finding] = fullStorages([pool])
    if (finding === undefined) return ok([])

    const {guests} = yield* facts.resources()
    const disks = yield* facts.ofEach(
      guests.filter(({node, template}) => node === pool.node && !template),
      (guest) => repository.config(guest).map((config) => trimmableDisks(guest, config, pool.storage)),
      guestNameOrId,
    )
    const advice = trimAdvice(successfulValues(disks).flat(), guests)
    return ok([{...finding, evidence: sentences(finding.evidence, ...advice)}])
  })
}
