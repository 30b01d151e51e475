import type {ResultAsync} from 'neverthrow'
import type {Diagnosis} from '../../domain/doctor/finding.js'
import type {Failure} from '../../domain/failure.js'
import {guestNameOrId, type Guest} from '../../domain/guest.js'
import {testGuestDeletion, isTestGuest, testRunOf} from '../../domain/restore-test/test-guest.js'
import {GuestRepository} from '../../repositories/guest/guests.js'
import type {Facts} from './facts.js'
import {evaluateResults} from './results.js'

/** Finds the guests of restore tests, including those that no claim on this machine names. */
export function leftoverTestGuests(facts: Facts): ResultAsync<Diagnosis[], Failure> {
  const repository = facts.pve.repository(GuestRepository)
  const read = (guest: Guest) => repository.config(guest).map((config) => ({guest, config}))
  const isKept = ({vmid}: Guest): boolean => (facts.settings.backupTests ?? []).some(({keptAs}) => keptAs === vmid)
  return facts
    .guests()
    .map((guests) => guests.filter(({lock, tags}) => testRunOf(tags) !== undefined && lock !== 'create'))
    .andThen((tagged) => facts.ofEach(tagged, read, guestNameOrId))
    .map((results) =>
      evaluateResults('backups', results, (found) =>
        found.filter(({config, guest}) => isTestGuest(guest, config)).map(({guest}) => findingOf(guest, isKept(guest))),
      ),
    )
}

function findingOf(guest: Guest, isKept: boolean): Diagnosis {
  return {
    code: 'test-guest-left',
    severity: isKept ? 'notice' : 'warning',
    // Several test guests can have the same name.
    subject: String(guest.vmid),
    message: `a restore test has ${isKept ? 'kept' : 'left'} ${guestNameOrId(guest)} (${guest.status})`,
    evidence: 'it is an isolated clone from a backup, and can be deleted unless its test is still running',
    fix: testGuestDeletion(guest),
  }
}
