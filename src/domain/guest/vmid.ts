import {ok, type Result} from 'neverthrow'
import {fail, type Failure} from '../failure.js'
import {isTrueWord, parsePropertyString} from '../text/property-string.js'

export const LOWEST_VMID = 100
const HIGHEST_VMID = 999_999_999

/** Range of the VMIDs that a cluster assigns, without its upper end (docs/proxmox/guests.md, "VMIDs"). */
export interface VmidRange {
  readonly lower: number
  readonly upper: number
}

export const DEFAULT_VMID_RANGE: VmidRange = {lower: 100, upper: 1_000_000}

/** Parses `lower=100,upper=1000000`. Both parts are optional; any other text is the default range. */
export function parseVmidRange(text: string | undefined): VmidRange {
  const part = (key: string) => new RegExp(`(?:^|,)${key}=(\\d+)`).exec(text ?? '')?.[1]
  return {
    lower: Number(part('lower') ?? DEFAULT_VMID_RANGE.lower),
    upper: Number(part('upper') ?? DEFAULT_VMID_RANGE.upper),
  }
}

/** The range of VMIDs for new guests, including both ends. */
export interface VmidSpan {
  readonly first: number
  readonly last: number
}

/** Far above the VMIDs that people choose, and below those of `backup test`. */
export const RANDOM_VMIDS: VmidSpan = {first: 100_000, last: 899_999}

/** Parses a VMID range such as `8000-8099`. Fails with `usage` for an invalid range. */
export function parseVmidSpan(text: string): Result<VmidSpan, Failure> {
  const [, first = '', last = ''] = /^(\d{1,9})-(\d{1,9})$/.exec(text.trim()) ?? []
  const span = {first: Number(first), last: Number(last)}
  if (first !== '' && span.first >= LOWEST_VMID && span.first <= span.last) return ok(span)
  return fail('usage', `invalid VMID range "${text}"`, {
    hint: `Use the first and the last VMID, at least ${LOWEST_VMID}: 8000-8099`,
    details: {field: 'vmids', value: text},
  })
}

/** Splits a requested VMID or range into the fixed `vmid` and the range `vmids`. At most one of them is set. */
export function splitVmid(requested: number | VmidSpan | undefined): {vmid?: number; vmids?: VmidSpan} {
  if (requested === undefined) return {}
  return typeof requested === 'number' ? {vmid: requested} : {vmids: requested}
}

/** The lowest VMID of a range that is not in use; undefined if all are. */
export function freeVmid({first, last}: VmidSpan, used: ReadonlySet<number>): number | undefined {
  for (let vmid = first; vmid <= last; vmid++) if (!used.has(vmid)) return vmid
  return undefined
}

/**
 * Any VMID of a range that is not in use; undefined if all are.
 * @param random uniform in [0, 1)
 */
export function randomVmid(span: VmidSpan, used: ReadonlySet<number>, random: number): number | undefined {
  const first = span.first + Math.floor(random * (span.last - span.first + 1))
  return freeVmid({...span, first}, used) ?? freeVmid(span, used)
}

/** Checks a VMID from the command line. Fails with `usage` if it is out of range. */
export function checkVmid(vmid: number, field = '--vmid'): Result<number, Failure> {
  if (Number.isInteger(vmid) && vmid >= LOWEST_VMID && vmid <= HIGHEST_VMID) return ok(vmid)
  return fail('usage', `${field} ${vmid} is not a valid VMID`, {
    hint: `A VMID is a whole number from ${LOWEST_VMID} to ${HIGHEST_VMID}`,
    details: {field, value: vmid},
  })
}

/**
 * The VMID to try next. `suggested` is the lowest free one from `/cluster/nextid`, which reserves nothing: all clients that ask
 * at the same time get the same number. So after each collision, the choice is made from twice as many free numbers.
 * @param collisions how often another client has taken the chosen VMID in this run
 * @param taken VMIDs known to be in use
 * @param random uniform in [0, 1)
 */
export function chooseVmid(
  suggested: number,
  collisions: number,
  taken: ReadonlySet<number>,
  range: VmidRange,
  random: () => number,
): number {
  if (collisions === 0) return suggested

  const most = 2 ** Math.min(collisions + 2, 12)
  const free: number[] = []
  for (let vmid = suggested; vmid < range.upper && free.length < most; vmid++) if (!taken.has(vmid)) free.push(vmid)
  return free[Math.floor(random() * free.length)] ?? suggested
}

/** True if the datacenter option `next-id` refuses a new guest with the VMID of a deleted one. */
export function forbidsReuse(option: string, vmid: number): boolean {
  const parts = parsePropertyString(option)
  const {lower, upper} = parseVmidRange(option)
  return isTrueWord(parts.get('enforce')) && (isTrueWord(parts.get('unique')) || vmid < lower || vmid >= upper)
}
