/** A part of a guest that no backup holds is a problem, unless the owner has accounted for it. */

import type {AuditFacts, GuestFacts} from './facts.js'
import type {Fault} from './finding.js'
import {ignoreRuleText, ruleFor, type IgnoreRule} from './ignore.js'
import {partsOf, type GuestPart} from './parts.js'

/** The codes of the faults that name a part which backups leave out. Ignoring such a fault waives the part. */
export const OMISSION_CODES: ReadonlySet<IgnoreRule['code']> = new Set(['disk-excluded', 'host-data', 'path-excluded'])

export type OmittedPart = GuestPart & {readonly omission: Fault}

/** The parts that no backup of a guest will hold. A path that one job excludes and another saves is not among them. */
export function omittedParts(subject: GuestFacts, facts: AuditFacts): OmittedPart[] {
  return partsOf(subject, facts).filter(
    (part): part is OmittedPart => part.omission !== undefined && (part.savedOn ?? []).length === 0,
  )
}

/**
 * Turns the fault of an omitted part into a problem, and returns any other fault as it is. Call it after the ignore
 * rules, which are stricter for a disk that has dropped out of the backups.
 */
export function withOmissionAsProblem(fault: Fault, facts: AuditFacts): Fault {
  const {code, guest, severity} = fault
  const hasDroppedOut = code === 'disk-excluded' && severity === 'problem'
  if (!OMISSION_CODES.has(code) || hasDroppedOut) return fault

  const subject = facts.audited.find((candidate) => candidate.guest === guest)
  const isSavedByOtherJob =
    code === 'path-excluded' &&
    subject?.config !== undefined &&
    !omittedParts(subject, facts).some(({omission}) => omission.code === code)
  return isSavedByOtherJob ? fault : {...fault, severity: 'problem', isOmission: true}
}

/** Returns the ignore rules for the faults whose parts are all accounted for outside the audit. */
export function waiverRules(
  facts: AuditFacts,
  isAccountedFor: (part: OmittedPart, subject: GuestFacts) => boolean,
): IgnoreRule[] {
  return facts.audited.flatMap((subject) => {
    const ruleOf = ({omission}: OmittedPart): IgnoreRule => ruleFor(omission, String(subject.guest.vmid))
    const byFault = Map.groupBy(omittedParts(subject, facts), (part) => ignoreRuleText(ruleOf(part)))
    return [...byFault.values()]
      .filter((parts) => parts.every((part) => isAccountedFor(part, subject)))
      .map(([first]) => ruleOf(first!))
  })
}
