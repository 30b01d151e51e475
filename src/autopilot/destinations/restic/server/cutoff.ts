import {ok, safeTry, type Result} from 'neverthrow'
import {fail, type Failure} from '../../../../domain/failure.js'
import type {Autopilot} from '../../../core/autopilot.js'
import type {Cutoff} from '../../../core/drivers/destination.js'
import type {Async} from '../../../core/drivers/payload.js'
import {repositoryAddress} from '../../../core/settings/location.js'
import type {DestinationSettings} from '../../../core/settings/settings.js'
import {signingKeyOf} from '../../signing.js'
import {findRepository, locate} from '../open.js'
import type {Repository} from '../repository.js'
import {COMPLETE, hasTags, trustOf, type SnapshotRecord} from '../snapshots.js'
import {fingerprintOf, snapshotArrivals} from './arrivals.js'
import {forgerySigns, isoTime} from './signs.js'

/**
 * Returns the snapshots that were uploaded before a break-in.
 * The upload times of a remote repository cannot be read from here. The user must run `repository quarantine` on its
 * server, and pass the printed hash as `--fingerprint`. Fails with `refused` if that hash is missing or wrong.
 */
export function arrivedBy(
  {folder, name}: Repository,
  snapshots: readonly SnapshotRecord[],
  {fingerprints, time}: Cutoff,
): Result<readonly SnapshotRecord[], Failure> {
  const ids = snapshots.map(({id}) => id)
  if (fingerprints.includes(fingerprintOf(ids, time))) return ok(snapshots)
  if (folder !== undefined)
    return snapshotArrivals(folder.path).map((times) => snapshots.filter(({id}) => (times.get(id) ?? Infinity) <= time))
  const problem =
    fingerprints.length === 0
      ? 'snapshot dates may be forged, and only the repository server knows which snapshots were uploaded before the break-in'
      : 'the snapshots older than --before do not match the given --fingerprint, so they may have been tampered with'
  return fail('refused', `cannot trust the backups in ${name}: ${problem}`, {
    hint: `On the repository server, change the login credentials, and then run: homelab autopilot repository quarantine FOLDER --after ${isoTime(time)}`,
  })
}

/**
 * Describes any signs that an intruder has forged backups at a destination. Only restic repositories are checked.
 * Returns the failures of `findRepository` and `Restic.run`.
 */
export function forgerySignsAt(autopilot: Autopilot, destination: DestinationSettings): Async<string[]> {
  return safeTry(async function* () {
    const address = repositoryAddress(destination.backup)
    if (address === undefined) return ok([])
    const opened = yield* findRepository(autopilot, yield* locate(autopilot, destination, address, false))
    if (opened === undefined) return ok([])
    const {repository} = opened
    const key = signingKeyOf(autopilot)
    const now = autopilot.timing.now()
    const arrivals = repository.folder && (yield* snapshotArrivals(repository.folder.path))
    const backups = (yield* repository.recentSnapshots())
      .filter((snapshot) => hasTags(snapshot, COMPLETE) && (key === undefined || trustOf(snapshot, key) === 'signed'))
      // Remote repositories do not report upload times, so fall back to the date in the snapshot. An intruder can fake
      // that date, so only careless forgeries are detected there.
      .map((snapshot) => ({
        ...snapshot,
        arrivedAt: arrivals?.get(snapshot.id) ?? Math.min(Date.parse(snapshot.time), now),
      }))
    return ok(forgerySigns(backups, now))
  })
}
