import {ok, type Result} from 'neverthrow'
import type {Failure} from '../../../domain/failure.js'
import type {Claim, Claims} from '../../../domain/restore-test/claim.js'
import {testGuestDeletion} from '../../../domain/restore-test/test-guest.js'
import {nextStep} from '../../core/alert.js'
import type {Autopilot} from '../../core/autopilot.js'
import {StoredValue} from '../../core/state/stored-value.js'
import {recovered, type Scope} from '../../problems/ledger.js'
import type {Report} from '../../problems/problem.js'
import {testGuestSubject} from '../../problems/subject.js'

const LEFTOVERS = new StoredValue<readonly Claim[]>('leftover-test-guests')

/**
 * The claims on test guests that could not be deleted, each with an open problem. Other claims need no record: the state
 * database has the run, and its ID on a test guest is all that the next run needs to delete it.
 */
export class LeftoverClaims implements Claims {
  constructor(private readonly autopilot: Autopilot) {}

  add(claim: Claim): Result<void, Failure> {
    if (claim.obstacle === undefined) return ok()

    const report: Report = {
      subject: testGuestSubject(claim.vmid),
      code: 'cluster_problem',
      title: 'not deleted',
      text: `a restore test cannot delete its guest: ${claim.obstacle}`,
      impact: 'The original guest gets no restore test until this one is gone.',
      nextStep: nextStep('To delete it', testGuestDeletion(claim)),
    }
    // The earlier claim knows the original, which the tags of a guest do not tell.
    this.save(claim, [{...this.find(claim), ...claim}], [], [report])
    return ok()
  }

  remove(claim: Claim): void {
    if (this.find(claim) !== undefined) this.save(claim, [], [testGuestSubject(claim.vmid)], [])
  }

  abandoned(): Claim[] {
    return [...(LEFTOVERS.get(this.autopilot.state, '') ?? [])]
  }

  private find({run, vmid}: Claim): Claim | undefined {
    return this.abandoned().find((known) => known.run === run && known.vmid === vmid)
  }

  /** Replaces the claims on a VMID, which only one guest can have. */
  private save({vmid}: Claim, claims: readonly Claim[], scope: Scope, reports: readonly Report[]): void {
    const {ledger, state} = this.autopilot
    state.transaction(() => {
      LEFTOVERS.set(state, '', [...this.abandoned().filter((known) => known.vmid !== vmid), ...claims])
      ledger.report(scope, reports, recovered('the test guest is deleted'))
    })
  }
}
