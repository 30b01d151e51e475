import {err, ok, safeTry, type ResultAsync} from 'neverthrow'
import type {Failure} from '../../../domain/failure.js'
import type {Autopilot} from '../../core/autopilot.js'
import type {LeftoverGuest} from '../../core/drivers/restorer.js'
import type {ServiceSettings} from '../../core/settings/settings.js'

/**
 * Deletes the test guests left over from finished restore tests on the hypervisors of these services. Returns the
 * deleted guests, or the first failure after it has tried them all.
 */
export function sweepTestGuests(
  {drivers, settings, state}: Autopilot,
  services: readonly ServiceSettings[] = settings.services,
): ResultAsync<readonly LeftoverGuest[], Failure> {
  const sandboxes = services
    .map((service) => drivers.source(service))
    .map(({sandbox, tester}) => tester ?? sandbox)
    .filter((sandbox) => sandbox !== undefined)
  const byScope = new Map(sandboxes.map((sandbox) => [sandbox.scope, sandbox]))
  // Delete a test guest only if its run is recorded here and has finished. Test guests of unknown runs may belong to
  // another installation.
  const isOver = (run: string): boolean => {
    const kind = state.runs(1, run)[0]?.kind
    return (kind === 'drill' || kind === 'restore-test') && !state.activeRuns().has(run)
  }

  return safeTry(async function* () {
    const deleted: LeftoverGuest[] = []
    let failed: Failure | undefined
    for (const sandbox of byScope.values()) {
      for (const guest of yield* sandbox.list(isOver)) {
        const result = await guest.delete()
        if (result.isOk()) deleted.push(guest)
        else failed ??= result.error
      }
    }

    return failed === undefined ? ok(deleted) : err(failed)
  })
}
