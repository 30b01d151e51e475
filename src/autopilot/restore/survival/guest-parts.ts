/** Turns the audit's parts of a guest into those of the forecast. */

import {unsavedDisks, wasSaved} from '../../../domain/audit/contents.js'
import type {GuestFacts} from '../../../domain/audit/facts.js'
import type {Fault} from '../../../domain/audit/finding.js'
import {ignoreRuleText, ruleFor, type IgnoreRule} from '../../../domain/audit/ignore.js'
import {isWaived, partsOf, type GuestPart} from '../../../domain/audit/parts.js'
import {defined} from '../../../domain/defined.js'
import {guestArgumentFor, type Guest} from '../../../domain/guest.js'
import {homelab, joinProse, prose, sentences, type Prose} from '../../../domain/text/advice.js'
import {shellWord} from '../../../domain/text/shell-words.js'
import type {LocatedReplica, Part} from '../../backup/catalog/survival.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import type {StoredFinding} from '../../core/state/catalog-records.js'
import type {Locations} from './locations.js'
import type {BackupCandidate} from './replicas.js'

export interface GuestContext {
  readonly locations: Locations
  readonly ignore: readonly IgnoreRule[]
  /** The open findings that can be ignored. */
  readonly findings: readonly StoredFinding[]
  /** False for a guest that only `guests: all` covers. */
  hasEntry(service: ServiceSettings): boolean
  /** Returns the backups of other services that hold a mount of a guest. They run on the node, or in the guest. */
  backupsOfMount(part: GuestPart, guest: Guest): readonly LocatedReplica[]
}

/** @param candidates the guest's backups, newest first */
export function guestParts(
  service: ServiceSettings,
  subject: GuestFacts,
  candidates: readonly BackupCandidate[],
  context: GuestContext,
): Part[] {
  const {ignore, locations} = context
  const {facts} = locations
  const {node} = subject.guest
  const replicas = candidates.map(({replica}) => replica)
  const settings: Part = {name: 'settings', location: {with: [node], isElsewhere: false}, replicas}

  const parts = partsOf(subject, facts).map((part): Part => {
    const {folder, name, omission: fault, whereabouts} = part
    const holders = holdersOf(part, subject, candidates).map(({replica}) => replica)
    const located = {name, ...defined({path: folder}), location: locations.of(whereabouts)}
    if (fault === undefined) {
      const hint = prose`To back it up now: ${homelab`autopilot backup run ${service.name}`}`
      const omission = {reason: 'it was added after the backup', hint: service.backup ? hint : undefined}
      return {...located, replicas: holders, ...(holders.length < candidates.length && {omission})}
    }

    const elsewhere = context.backupsOfMount(part, subject.guest)
    const omission = {reason: fault.reason, hint: bothWays(service, name, fault, context)}
    return {
      ...located,
      replicas: [...holders, ...elsewhere],
      isWaived: isWaived(part, service.notBackedUp ?? [], ignore),
      ...(elsewhere.length === 0 && {omission}),
    }
  })
  return [settings, ...parts]
}

function holdersOf(part: GuestPart, subject: GuestFacts, candidates: readonly BackupCandidate[]): BackupCandidate[] {
  const holders = candidates.filter((candidate) => holds(candidate, part, subject))
  // A restore takes the newest backup, so an older one does not bring back a disk that has dropped out.
  const hasDroppedOut = part.disk !== undefined && part.omission !== undefined && holders[0] !== candidates[0]
  return hasDroppedOut ? [] : holders
}

function holds(
  {backup, gaps, madeOn, saved}: BackupCandidate,
  part: GuestPart,
  {config = {}, guest}: GuestFacts,
): boolean {
  const {disk, name, omission, savedOn} = part
  if (disk === undefined) return madeOn !== undefined && savedOn?.includes(madeOn) === true
  if (gaps.has(name)) return false
  if (saved !== undefined) {
    if (omission !== undefined) return wasSaved(guest.type, config, disk, saved)
    return !unsavedDisks(guest.type, config, saved).some(({key}) => key === name)
  }

  if (backup.components === undefined) return omission === undefined
  return backup.components.some((component) => component.name === name && component.leftOut === undefined)
}

function bothWays(service: ServiceSettings, name: string, fault: Fault, context: GuestContext): Prose {
  const guest = guestArgumentFor(fault.guest!, context.locations.facts.guests)
  const waive = waiverOf(service, name, fault, guest, context)
  if (fault.fix === undefined) return joinProse([fault.advice, waive], ' ')
  return sentences(prose`To include it: ${fault.fix([guest])}`, waive)
}

function waiverOf(service: ServiceSettings, name: string, fault: Fault, guest: string, context: GuestContext): Prose {
  if (service.backup && context.hasEntry(service)) {
    return `If it needs no backup, add ${name} to not_backed_up of ${service.name} in the config file`
  }

  const rule = ignoreRuleText(ruleFor(fault))
  const finding = context.findings.find(({audit}) =>
    audit?.faults.some((other) => other.vmid === fault.guest?.vmid && ignoreRuleText(ruleFor(other)) === rule),
  )
  if (finding !== undefined) return prose`If it needs no backup: ${homelab`autopilot ignore ${finding.id}`}`
  return `If it needs no backup, add ${shellWord(ignoreRuleText(ruleFor(fault, guest)))} to audit.ignore of the context`
}
