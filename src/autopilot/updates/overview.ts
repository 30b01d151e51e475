/** The one view of the updates in a home, for `update --check`, the dashboard and the weekly summary. */

import {compact} from '../../domain/compact.js'
import {defined} from '../../domain/defined.js'
import type {Autopilot} from '../core/autopilot.js'
import {typeLabel, type AutopilotSettings, type ServiceSettings} from '../core/settings/settings.js'
import {NEEDS_OWN_KEY, type AvailableUpdate} from '../core/settings/update.js'
import {serviceSubject} from '../problems/subject.js'
import {isInstallable, seenTagsText, skippedUpdateWarnings} from './found.js'
import {lastCheck} from './last-check.js'
import {lastNodeChecks, type NodeCheck} from './nodes/check.js'
import {nodeRebootSubject} from './nodes/reboots.js'

const MAX_NAMES = 3

/** What is known about the updates of one node or service. */
export interface UpdateSummary {
  readonly name: string
  /** `node`, or the type of the service. */
  readonly type: string
  /** The number of updates to install, including those that wait for `min_age`. Absent if it was not checked. */
  readonly updates?: number
  /** How many of them are security updates. Absent for nodes and images, whose sources do not tell. */
  readonly security?: number
  /** The names of those updates. */
  readonly names: readonly string[]
  /** One text for each image, such as `server:1.32.0 → 1.32.7, 1.33.0`. */
  readonly newerTags: readonly string[]
  readonly needsReboot: boolean
  /** Why it was not checked at all. */
  readonly reason?: string
  /** What was left out of the check, or will be left out of an update. */
  readonly notes: readonly string[]
  /** In ms since 1970. */
  readonly checkedAt?: number
}

/**
 * Summarizes the last checks of all nodes and services, without a request. If no service is set up for updates, it has
 * only the nodes that were read.
 */
export function updateOverview(autopilot: Autopilot): UpdateSummary[] {
  const {settings, state} = autopilot
  const recorded = state.updates()
  const nodes = settings.monitoring.cluster ? lastNodeChecks(state) : []
  if (settings.updates.rule === undefined && settings.services.every(({update}) => update === undefined)) {
    return nodes
      .filter(({isIncomplete, reason}) => isIncomplete ?? reason === undefined)
      .map((check) => nodeSummary(autopilot, check))
  }

  const services = settings.services.filter(hasSoftware).map((service) => {
    const updates = recorded.get(service.name)
    const {checkedAt, reason, remarks = []} = lastCheck(state, service.name) ?? {}
    const notYet = updates === undefined && checkedAt === undefined ? 'the first check has not run yet' : undefined
    const found = whyUpdatesAreOff(service, settings) ?? reason ?? notYet ?? [...(updates ?? []), ...remarks]
    return {...serviceSummary(autopilot, service, found), ...defined({checkedAt})}
  })
  return [...nodes.map((check) => nodeSummary(autopilot, check)), ...services]
}

/** False for folders and deleted guests, which nobody expects in a list of updates. */
export function hasSoftware(service: ServiceSettings): boolean {
  return service.update !== undefined || (!service.isGone && typeLabel(service) !== 'folder')
}

/** Returns why a service has no update strategy, or undefined if it has one. */
export function whyUpdatesAreOff(service: ServiceSettings, {updates}: AutopilotSettings): string | undefined {
  if (service.update !== undefined) return undefined
  if (updates.rule === undefined) return 'updates are off'
  return service.whyNotUpdated ?? `it is no Proxmox guest or Compose project, ${NEEDS_OWN_KEY}`
}

/** @param found the result of its check, or the reason why there is none */
export function serviceSummary(
  {ledger}: Autopilot,
  service: ServiceSettings,
  found: readonly AvailableUpdate[] | string,
): UpdateSummary {
  const {name, update} = service
  const summary = summaryOf(name, typeLabel(service), found)
  const knowsSecurity = typeof found !== 'string' && ['apt', 'detected', 'dnf'].includes(update?.strategy ?? '')
  return {
    ...summary,
    ...(knowsSecurity && {security: found.filter((entry) => isPending(entry) && entry.isSecurity).length}),
    needsReboot: ledger.find(serviceSubject('reboot', name)) !== undefined,
  }
}

export function nodeSummary({ledger}: Autopilot, {checkedAt, node, reason, updates}: NodeCheck): UpdateSummary {
  const needsReboot = ledger.find(nodeRebootSubject(node)) !== undefined
  return {...summaryOf(node, 'node', reason ?? updates), checkedAt, needsReboot}
}

export function summaryOf(name: string, type: string, found: readonly AvailableUpdate[] | string): UpdateSummary {
  const empty = {name, type, names: [], newerTags: [], needsReboot: false, notes: []}
  if (typeof found === 'string') return {...empty, reason: found}

  const pending = found.filter((update) => isPending(update))
  const waiting = pending.filter(({state}) => state === 'waiting').length
  const obstacles = pending.filter(({state}) => state === undefined).map(({reason}) => reason)
  const skipped = skippedUpdateWarnings(
    found.filter(({newerTags, state}) => state !== 'pinned' || newerTags === undefined),
  )
  const seen = found.map(({name: image, seenTags}) => seenTags && `${image}: ${seenTagsText(seenTags)}`)
  return {
    ...empty,
    updates: pending.length,
    names: pending.map((update) => update.name),
    newerTags: compact(found.map((update) => newerTagsText(update))),
    notes: compact([waiting > 0 && `${waiting} waiting for min_age`, ...skipped, ...seen, ...new Set(obstacles)]),
  }
}

function isPending(update: AvailableUpdate): boolean {
  return isInstallable(update) || update.state === 'waiting'
}

function newerTagsText({name, newerTags = {}}: AvailableUpdate): string | undefined {
  const tags = compact([newerTags.patch, newerTags.minor, newerTags.major])
  return tags.length === 0 ? undefined : `${name} → ${tags.join(', ')}`
}

/** Returns the text for the last column of the table. */
export function detailsText({names, notes, reason}: UpdateSummary): string {
  if (reason !== undefined) return `not checked: ${reason}`

  const listed = names.length > MAX_NAMES ? [...names.slice(0, MAX_NAMES), '…'] : names
  return compact([names.length > 0 && listed.join(', '), ...notes]).join('; ')
}
