import {compact} from '../../../domain/compact.js'
import {homelab} from '../../../domain/text/advice.js'
import {counted, firstLineOf} from '../../../domain/text/lines.js'
import {DAY_MS} from '../../../domain/time/duration.js'
import {namesGuests, countsAsProblem} from '../../backup/catalog/findings.js'
import {outageText} from '../../backup/catalog/problem-status.js'
import {backupVerdict, copyVerdict, hasBackups, serviceStatus, type ServiceStatus} from '../../backup/catalog/status.js'
import type {FileHistory} from '../../backup/changes/files.js'
import {allCopyTargets} from '../../backup/due-copies.js'
import {INTERACTIVE_BYTES, refreshTargets} from '../../backup/verify.js'
import {nextStep, type Announcement} from '../../core/alert.js'
import type {Autopilot} from '../../core/autopilot.js'
import {nameList} from '../../core/settings/notification.js'
import {isInCluster, primaryTargets} from '../../core/settings/target.js'
import {currentHealth} from '../../monitoring/current-health.js'
import {problemLine} from '../../problems/problem.js'
import {isChannel, type SubjectKind} from '../../problems/subject.js'
import {updateOverview, type UpdateSummary} from '../../updates/overview.js'

const WEEK_MS = 7 * DAY_MS
const MONTH_DAYS = 31
const MAX_LISTED = 10
const PARTS: ReadonlySet<SubjectKind> = new Set(['certificate', 'component', 'external'])
const REPORT_LINE = 'The report with screenshots is on the dashboard, under Backups > Test report.'

/** Returns the weekly summary. It is built from the same records as `autopilot status`, so the two always agree. */
export function weeklySummary(autopilot: Autopilot): Announcement & {readonly title: string} {
  const {health, settings, timing} = autopilot
  const now = timing.now()
  const services = serviceStatus(autopilot, now, currentHealth(health.last().values(), settings.monitoring, now))
  const backedUp = services.filter((status) => hasBackups(status))
  const isThisWeek = (time: string | undefined): boolean => time !== undefined && now - Date.parse(time) <= WEEK_MS
  const problems = openProblems(autopilot, services)
  const findings = findingLines(autopilot, services, (finding) => !countsAsProblem(finding))
  const others = [...warningLines(autopilot, services), ...findings]
  const title = problems.length === 0 ? 'no open problems' : counted(problems.length, 'open problem')

  const lines = [
    tally('Backed up', backedUp, (status) => backupVerdict(status) === 'ok' && isThisWeek(status.backupTime)),
    ...settings.copies.map(({isPaused, name}) => {
      if (isPaused) return `The destination ${name} is paused.`

      const copyOf = ({copies = []}: ServiceStatus) => copies.find(({place}) => place === name)
      const copied = backedUp.filter((status) => copyOf(status) !== undefined)
      const hasCopy = (status: ServiceStatus): boolean => {
        const copy = copyOf(status)
        return copy !== undefined && copyVerdict(status, copy) === 'ok' && isThisWeek(copy.createdAt)
      }

      return tally(`Copied to ${name}`, copied, hasCopy)
    }),
    ...(settings.copies.length === 0 ? ['No backups were copied, because no copy destination is configured.'] : []),
    restoreTests(backedUp.filter(({restoreTestedAt}) => isThisWeek(restoreTestedAt))),
    ...bootedGuests(autopilot, backedUp),
    ...(autopilot.testRecord?.list().length ? [REPORT_LINE] : []),
    ...quietChanges(autopilot, backedUp),
    ...updateLines(updateOverview(autopilot)),
    ...section('Open problems:', problems),
    ...section('Warnings and notices:', others),
  ]
  return {
    event: 'summary',
    name: 'Weekly summary',
    title: others.length === 0 ? title : `${title}, ${counted(others.length, 'finding')} to review`,
    body: lines.join('\n'),
    nextStep: nextStep('To see more', homelab`autopilot status`),
  }
}

/**
 * Scans all backup destinations, and returns a weekly summary based on the fresh results. The daemon does not need this
 * function, because it already scans regularly.
 */
export async function freshSummary(autopilot: Autopilot): Promise<ReturnType<typeof weeklySummary>> {
  await refreshTargets(
    autopilot,
    [...primaryTargets(autopilot.settings), ...allCopyTargets(autopilot)],
    INTERACTIVE_BYTES,
  )
  return weeklySummary(autopilot)
}

function section(heading: string, items: readonly string[]): string[] {
  if (items.length === 0) return []

  const listed = items.slice(0, MAX_LISTED)
  if (items.length > MAX_LISTED) listed.push(`and ${items.length - MAX_LISTED} more`)
  return [heading, ...listed.map((item) => `- ${item}`)]
}

/** Returns a line such as `Backed up: 2 of 3 services. Missing: db.` */
function tally(label: string, services: readonly ServiceStatus[], isDone: (status: ServiceStatus) => boolean): string {
  const missing = services.filter((status) => !isDone(status)).map(({name}) => name)
  const count = `${label}: ${services.length - missing.length} of ${counted(services.length, 'service')}.`
  return missing.length === 0 ? count : `${count} Missing: ${nameList(missing)}.`
}

function restoreTests(tested: readonly ServiceStatus[]): string {
  const results = tested.map(
    ({name, restoreTestPartial, testResult}) => `${name} ${restoreTestPartial ? 'partly tested' : testResult}`,
  )
  return `Restore tests: ${results.length === 0 ? 'none in the last 7 days' : nameList(results)}.`
}

/** Returns a line that counts the guests whose latest restore test booted them, or no line if no guest is tested. */
function bootedGuests({drivers, settings, timing}: Autopilot, statuses: readonly ServiceStatus[]): string[] {
  const bootable = settings.services.filter(
    (service) => service.restoreTest && (isInCluster(service) || drivers.source(service).sandbox),
  )
  const guests = statuses.filter(({name}) => bootable.some((service) => service.name === name))
  if (guests.length === 0) return []

  const since = timing.now() - MONTH_DAYS * DAY_MS
  const booted = guests
    .filter(({testResult}) => testResult === 'booted' || testResult === 'restored')
    .filter(({restoreTestedAt}) => restoreTestedAt !== undefined && Date.parse(restoreTestedAt) >= since)
  const untestable = guests
    .filter((guest) => guest.restoreTest === 'not-testable' && !booted.includes(guest))
    .map(({name}) => name)
  const count = `Booted from a backup in the last month: ${booted.length} of ${counted(guests.length, 'guest')}.`
  return [untestable.length === 0 ? count : `${count} Skipped or unconfirmed: ${nameList(untestable)}.`]
}

/** A needed reboot is among the warnings. */
function updateLines(rows: readonly UpdateSummary[]): string[] {
  const outdated = rows
    .filter(({updates = 0}) => updates > 0)
    .map(({name, security = 0, updates}) => `${name} (${updates}${security > 0 ? `, ${security} for security` : ''})`)
  const newerTags = rows.flatMap(({name, newerTags: texts}) => texts.map((text) => `${name}: ${text}`))
  const skipped = rows.filter(({reason}) => reason !== undefined)
  const unchecked = [...Map.groupBy(skipped, ({reason = ''}) => firstLineOf(reason))].map(
    ([reason, same]) => `${nameList(same.map(({name}) => name))}: ${reason}`,
  )
  return [
    ...(outdated.length === 0 ? [] : [`Updates available: ${nameList(outdated)}.`]),
    ...section('Newer image tags:', newerTags),
    ...section('Not checked for updates:', unchecked),
  ]
}

/** Returns a line for each warning that is no finding, such as a needed reboot. */
function warningLines(autopilot: Autopilot, services: readonly ServiceStatus[]): string[] {
  return services.flatMap(({name, openWarnings = [], updateWarning}) =>
    compact([...openWarnings, updateWarning]).map((text) => `${name}: ${firstLineOf(String(autopilot.adapt(text)))}`),
  )
}

/** Returns a line about the services that deleted or overwrote many files without a notice, or no line. */
function quietChanges({catalog, timing}: Autopilot, services: readonly ServiceStatus[]): string[] {
  const changed: string[] = []
  for (const {name} of services) {
    const history: FileHistory | undefined = catalog.history(name)
    const changes = (history?.quietChanges ?? []).filter(({at}) => timing.now() - at <= WEEK_MS)
    const total = changes.reduce((sum, {count}) => sum + count, 0)
    if (total !== 0) changed.push(`${name} (${total})`)
  }

  return changed.length === 0 ? [] : [`Files deleted or overwritten without a notice: ${nameList(changed)}.`]
}

/**
 * Returns one line for each unresolved problem. Outages and the problems that `homelab doctor` found come first,
 * because they often cause the others.
 */
function openProblems(autopilot: Autopilot, services: readonly ServiceStatus[]): string[] {
  const {ledger} = autopilot
  // The status of a service shows only one problem, and its own outage comes first.
  const ofParts = ledger.open().filter(({subject}) => isChannel(subject) || PARTS.has(subject.kind))
  const infrastructure = [...ledger.infrastructure(), ...ofParts].map((problem) =>
    markMuted(problemLine(problem), ledger.mutedUntil(problem.subject) !== undefined),
  )
  const isListed = ({name, problem}: ServiceStatus): boolean =>
    ofParts.some(
      (part) => part.subject.service === name && problem !== undefined && outageText(part, undefined) === problem,
    )
  const withoutFinding = services
    .filter((status) => status.state === 'problem' || status.state === 'unknown')
    .filter((status) => !isListed(status))
    .filter(
      ({findings = [], problem}) =>
        !findings.some((finding) => countsAsProblem(finding) && finding.message === problem),
    )
    .map(({backup, isMuted = false, name, problem}) => {
      const fallback = backup === 'stale' ? 'no recent backup' : 'no backup'
      return markMuted(`${name}: ${firstLineOf(String(autopilot.adapt(problem ?? fallback)))}`, isMuted)
    })
  const findings = findingLines(autopilot, services, countsAsProblem)
  return [...new Set([...infrastructure, ...findings, ...withoutFinding])]
}

const markMuted = (line: string, isMuted: boolean): string => (isMuted ? `${line} (muted)` : line)

/** Returns one line for each selected finding. A finding of the audit names its guests, so it is listed once. */
function findingLines(
  {catalog}: Autopilot,
  services: readonly ServiceStatus[],
  isSelected: typeof countsAsProblem,
): string[] {
  const audited = catalog.openFindings().filter((finding) => namesGuests(finding.code) && isSelected(finding))
  const ofServices = services.flatMap(({findings = [], name}) =>
    findings
      .filter((finding) => !namesGuests(finding.kind) && isSelected(finding))
      .map(({message}) => `${name}: ${message}`),
  )
  return [...audited.map(({message}) => message), ...ofServices].map(firstLineOf)
}
