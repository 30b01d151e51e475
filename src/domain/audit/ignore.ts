import {ok, type Result} from 'neverthrow'
import type {FailureDetails} from '../failure-details.js'
import {fail, type Failure} from '../failure.js'
import {findGuestsByName, type Guest} from '../guest.js'
import {parseSelector} from '../guest/choose.js'
import {closest} from '../text/suggest.js'
import {AUDIT_CODES} from './codes.js'
import type {Fault} from './finding.js'

/** `doctor` and the autopilot report full disks in guests. The reason of such a rule is the mount point. */
const CODES = [...AUDIT_CODES, 'guest-disk-full'] as const

const SEVERAL_GUESTS = /^(?:tag=[\w*][\w*.+-]*|[\w.-]*\*[\w*.-]*)$/

/** Declares a finding as intended. */
export interface IgnoreRule {
  readonly code: (typeof CODES)[number]
  /** A name, a VMID, a pattern such as `k3s-*`, or `tag=lab`. Absent for all guests. */
  readonly guest?: string | undefined
  /** The exact reason of the fault. Absent for any reason. */
  readonly reason?: string
}

/** Parses `CODE`, `CODE:GUEST` or `CODE:[GUEST]:REASON`. Fails with `usage` for an unknown code or an empty part. */
export function parseIgnoreRule(text: string): Result<IgnoreRule, Failure> {
  const [word = '', guest, ...rest] = text.split(':')
  const code = CODES.find((known) => known === word)
  const details: FailureDetails = {field: 'ignore', value: text}
  if (code === undefined) {
    const similar = closest(word, CODES)
    const hint = similar === undefined ? `The codes are: ${CODES.join(', ')}` : `Did you mean ${similar}?`
    return fail('usage', `cannot ignore "${text}": "${word}" is not the code of a finding`, {hint, details})
  }

  const reason = rest.join(':')
  if (reason !== '') return ok(guest === '' ? {code, reason} : {code, guest, reason})
  if (guest === '' || rest.length > 0) {
    return fail('usage', `cannot ignore "${text}"`, {hint: `Write ${code} or ${code}:GUEST`, details})
  }

  return ok(guest === undefined ? {code} : {code, guest})
}

/** Like `parseIgnoreRule`, but also refuses a guest that can match nothing. A config file with such a rule still opens. */
export function parseIgnoreFlag(text: string): Result<IgnoreRule, Failure> {
  return parseIgnoreRule(text).andThrough(({code, guest}) => {
    if (guest === undefined || SEVERAL_GUESTS.test(guest) || /^(?:vmid=\d+|[\w.-]+)$/.test(guest)) return ok()
    return fail('usage', `cannot ignore "${text}": no guest can match "${guest}"`, {
      hint: `Write a name or VMID, a pattern such as '${code}:k3s-*', or a tag such as ${code}:tag=lab`,
      details: {field: 'ignore', value: text},
    })
  })
}

/** The reverse of `parseIgnoreRule`. */
export function ignoreRuleText({code, guest, reason}: IgnoreRule): string {
  if (reason !== undefined) return `${code}:${guest ?? ''}:${reason}`
  return guest === undefined ? code : `${code}:${guest}`
}

/** The rule for exactly this fault. It names the paths or the backup, so that it does not hide others later. */
export function ruleFor(fault: Pick<Fault, 'code' | 'paths' | 'reason' | 'volume'>, guest?: string): IgnoreRule {
  const {code, paths, reason, volume} = fault
  const about = volume ?? paths?.join(', ')
  return {code, guest, reason: about === undefined ? reason : `${reason}: ${about}`}
}

export function isIgnored(rules: readonly IgnoreRule[], fault: Fault): boolean {
  const {code, guest} = fault
  const {reason} = ruleFor(fault)
  // A rule for the whole guest was written for the disks that were left out then, not for one that drops out later.
  const needsReason = code === 'disk-excluded' && fault.severity === 'problem'
  const isReason = (text: string | undefined) => (text === undefined ? !needsReason : text === reason)
  return rules.some((rule) => rule.code === code && isReason(rule.reason) && appliesTo(rule, guest))
}

/** True if a rule is for all guests, or selects this one. */
export function appliesTo({guest: word}: IgnoreRule, guest: Guest | undefined): boolean {
  if (word === undefined) return true
  if (guest === undefined) return false
  if (!SEVERAL_GUESTS.test(word)) return findGuestsByName([guest], word).length > 0

  const selector = parseSelector([word.startsWith('tag=') ? word : `name=${word}`], {allowsEmptyPattern: true})
  return selector.isOk() && selector.value(guest)
}
