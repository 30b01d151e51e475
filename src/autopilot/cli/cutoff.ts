import {ok, type Result} from 'neverthrow'
import {momentFlag, textsFlag} from '../../cli/flags.js'
import {fail, type Failure} from '../../domain/failure.js'
import {momentAt, type Moment} from '../../domain/time/moment.js'
import type {Cutoff} from '../core/drivers/destination.js'
import type {AutopilotSettings} from '../core/settings/settings.js'
import {destinationsOf} from '../core/settings/target.js'

/**
 * A reminder, shown before a recovery, to use `--before` if there was a break-in. An intruder's backups can have valid
 * signatures, so they must be excluded by date.
 */
export const BREAK_IN_NOTE =
  'After ransomware or a break-in, add --before WHEN: the newest backups may be forged, and restoring them may run malicious commands.'

export const cutoffFlags = {
  before: momentFlag({description: 'After a break-in, use only backups from before this time, e.g. 2026-01-31T18:00.'}),
  fingerprint: textsFlag(
    'Checksum printed by `autopilot repository quarantine`, to verify that a repository holds only trusted backups. With --before, pass one for each remote repository.',
    'HEX',
  ),
  trust: textsFlag(
    'With --before, also trust the backups at this destination, such as a disk that was unplugged during the break-in.',
    'DESTINATION',
  ),
}

interface CutoffFlagValues {
  readonly before?: Moment | undefined
  readonly fingerprint?: readonly string[] | undefined
  readonly trust?: readonly string[] | undefined
}

/**
 * Parses the flags for recovering after a break-in. Returns undefined without `--before`, the time of the break-in.
 * Milliseconds are dropped, so that the user can type the same time in a later command. Fails with `usage` if
 * `--fingerprint` or `--trust` is used without `--before`.
 * @param now ms since 1970
 */
export function cutoffOf(flags: CutoffFlagValues, now: number): Result<Cutoff | undefined, Failure> {
  const {before, fingerprint: fingerprints = [], trust: trusted = []} = flags
  if (before !== undefined)
    return ok({time: Math.floor(momentAt(before, now).getTime() / 1000) * 1000, fingerprints, trusted})
  if (fingerprints.length + trusted.length === 0) return ok(undefined)
  return fail('usage', '--fingerprint and --trust need --before', {
    hint: 'Add --before with a time before the break-in',
  })
}

/** Fails with `not-found` if `--trust` names a destination that the recovered config lacks. */
export function checkTrusted(settings: AutopilotSettings, cutoff: Cutoff | undefined): Result<void, Failure> {
  const names = destinationsOf(settings).map(({name}) => name)
  const unknown = cutoff?.trusted.find((name) => !names.includes(name))
  if (unknown === undefined) return ok()
  return fail('not-found', `--trust: destination "${unknown}" not found`, {hint: `Destinations: ${names.join(', ')}`})
}
