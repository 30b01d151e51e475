import {ok, Result} from 'neverthrow'
import type {Failure} from '../../../domain/failure.js'
import type {ReplacementRecord} from '../../../domain/resource/guest/replacement.js'
import type {ApplySettings} from '../kind.js'

/** The unfinished replacements of the set. */
export function replacementsOf({replacements, set}: ApplySettings): Result<ReplacementRecord[], Failure> {
  return (replacements?.list() ?? ok([])).map((records) => records.filter((record) => record.set === set))
}

/**
 * Removes the records of guests that are deleted for good, so that no later guest gets their grants.
 * @param vmid default: all guests of the set
 */
export function forgetReplacements(settings: ApplySettings, vmid?: number): Result<unknown, Failure> {
  return replacementsOf(settings).andThen((records) =>
    Result.combine(
      records
        .filter((record) => record.vmid === (vmid ?? record.vmid))
        .map((record) => settings.replacements?.remove(record.vmid) ?? ok()),
    ),
  )
}
