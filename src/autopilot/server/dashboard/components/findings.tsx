import {withoutLabel} from '../../../../domain/text/lines.js'
import {canAcknowledge, isDataLoss} from '../../../backup/catalog/findings.js'
import type {FindingStatus} from '../../../backup/catalog/status.js'
import {repairHint} from '../../../backup/findings.js'
import {leftOutText} from '../../../core/settings/component.js'
import {repositoryAddress} from '../../../core/settings/location.js'
import type {ServiceRow} from '../data/facts.js'
import type {PageClock} from '../data/page-clock.js'
import type {ServiceView} from '../data/service-views.js'
import {Text} from './advice.js'
import {canAct} from './form.js'
import {Ago, State, type Tone} from './indicators.js'
import {actionUrl, filesUrl, servicePath, ServiceLinks} from './links.js'

const MAX_EXPANDED = 3

export interface OpenFinding {
  readonly finding: FindingStatus
  /** The first of the services that this backup problem affects. */
  readonly service: ServiceView
  /** True if this backup problem affects several services. */
  readonly isShared: boolean
  /** The findings of other services that this card stands for too. */
  readonly merged?: readonly OpenFinding[]
}

/**
 * Returns the unresolved backup issues of these services, the most severe first. An issue that affects several services
 * appears once.
 */
export function openFindings(services: readonly ServiceView[]): OpenFinding[] {
  const byId = new Map<string, OpenFinding>()
  for (const service of services) {
    for (const finding of service.findings ?? []) {
      const earlier = byId.get(finding.id)
      byId.set(finding.id, {finding, service: earlier?.service ?? service, isShared: earlier !== undefined})
    }
  }

  const rank = ({finding, service}: OpenFinding): number =>
    2 * Number(finding.severity === 'problem') + Number(service.held.has(finding.id))
  return byRepository([...byId.values()]).sort((a, b) => rank(b) - rank(a))
}

/** Each service in a damaged repository has a finding of its own, but there is only one thing to repair. */
function byRepository(findings: readonly OpenFinding[]): OpenFinding[] {
  const targetOf = ({finding, service}: OpenFinding) => service.damagedRepositories.get(finding.id)
  const groups = Map.groupBy(findings, (open) => {
    const target = targetOf(open)
    return (target && repositoryAddress(target.destination.backup)) ?? open
  })
  return [...groups.values()].map((group) => {
    const [first, ...merged] = group as [OpenFinding, ...OpenFinding[]]
    if (merged.length === 0) return first

    const advice = repairHint(
      targetOf(first)!,
      group.map(({service}) => service.name),
    )!
    return {...first, finding: {...first.finding, nextSteps: [advice]}, isShared: true, merged}
  })
}

interface FindingsProps {
  readonly findings: readonly OpenFinding[]
  /** True on the overview page, where each backup problem names its service and a long list is collapsed. */
  readonly isOverview?: boolean
  /** True if the service's backups contain files that the user can browse, as opposed to disk images. */
  readonly hasFiles?: boolean
  readonly clock: PageClock
}

/**
 * Lists unresolved backup problems, each with advice and action buttons. If an older backup is being kept so that lost
 * data can be restored, it is shown too.
 */
export function Findings(props: FindingsProps) {
  const {findings, isOverview} = props
  if (findings.length === 0) return <></>

  const firstHeld = findings.find(({finding, service}) => service.held.has(finding.id))
  const items = findings.map((open) => (
    <FindingItem {...props} {...open} namesService={isOverview === true} isPrimary={open === firstHeld} />
  ))
  const collapsed = isOverview ? items.splice(MAX_EXPANDED) : []
  return (
    <>
      <ul class="issues findings" aria-label="Findings">
        {items}
      </ul>
      {collapsed.length > 0 && (
        <details>
          <summary>Show {collapsed.length} more</summary>
          <ul class="issues findings">{collapsed}</ul>
        </details>
      )}
    </>
  )
}

/**
 * Returns the next steps for a user who has restored an older backup after a data loss alert.
 * @param target the folder that it was restored to, `/` for an in-place restore, or undefined for missing files
 */
function restoredText(target: string | undefined): string {
  const next = 'The next backup closes this finding if nothing is missing.'
  if (target === undefined) return `Missing files were restored from that backup. ${next}`
  if (target === '/') return `The files were restored from that backup. ${next}`
  return `That backup was restored to ${target}. Move the lost files from there to their original location. ${next}`
}

export function toneOfFinding(finding: FindingStatus): Tone {
  return finding.severity === 'problem' || isDataLoss(finding) ? 'bad' : 'warn'
}

interface FindingItemProps extends OpenFinding, Pick<FindingsProps, 'clock' | 'hasFiles'> {
  /** True on pages about several services. */
  readonly namesService: boolean
  /** True if the finding's first button is the main button of the page. */
  readonly isPrimary?: boolean
}

export function FindingItem(props: FindingItemProps) {
  const {clock, finding, hasFiles, namesService, isPrimary, isShared, merged, service} = props
  const {destination, holdExpiresAt, id, message, nextSteps, openedAt, severity} = finding
  const held = service.held.get(id)
  const tone = toneOfFinding(finding)
  const canIgnore = service.ignorable.has(id)
  const endsWithRestore = finding.kind !== 'backup-bypassed'
  const restored = endsWithRestore ? service.restored.get(id) : undefined
  const isRestored = restored !== undefined && (restored.target ?? '/') === '/'
  const advice = restored === undefined ? nextSteps : [restoredText(restored.target), ...nextSteps.slice(1)]
  // Hide the suggested `ack` and `ignore` commands if the user can click a button instead.
  const steps = canAct() && (canAcknowledge(finding) || canIgnore) ? advice.slice(0, 1) : advice
  const subject = isShared ? destination : service.name
  return (
    <li id={`finding-${id}`} class={tone}>
      <State tone={tone}>
        {namesService && subject !== undefined && (
          <>
            <a href={`${servicePath(service.name)}#finding-${id}`}>{subject}</a>:{' '}
          </>
        )}
        {namesService ? withoutLabel(message, subject) : message}
      </State>
      {merged !== undefined && (
        <p class="detail">
          Affected: <ServiceLinks names={[props, ...merged].map((open) => open.service.name)} />
        </p>
      )}
      {held !== undefined && (
        <p class="detail">
          The backup from <b>{clock.dateAndAge(held.time)}</b> has the data from before this change.{' '}
          {holdExpiresAt === undefined
            ? 'The backup is kept while this finding is open.'
            : `The backup is kept until ${clock.text(Date.parse(holdExpiresAt))}.`}
        </p>
      )}
      {steps.map((step) => (
        <p class="detail">
          <Text text={step} />
        </p>
      ))}
      <p class="actions">
        {canAct() && isRestored && (
          <a class={isPrimary ? 'primary' : undefined} href={actionUrl(service.name, 'backup')}>
            Back up now
          </a>
        )}
        {/* A restore of missing files may have covered only some of them. */}
        {canAct() && held !== undefined && restored?.target !== '/' && (
          <>
            <a
              class={isPrimary && !isRestored ? 'primary' : undefined}
              href={actionUrl(service.name, 'restore', {backup: held.id, ...service.restoreFields.get(id)})}
            >
              Restore the held backup
            </a>
            {hasFiles && <a href={filesUrl(service.name, held.id)}>Browse its files</a>}
          </>
        )}
        {canAct() && canAcknowledge(finding) && (
          <a href={actionUrl(service.name, 'acknowledge', {finding: id})}>Acknowledge</a>
        )}
        {canAct() && canIgnore && <a href={actionUrl(service.name, 'ignore', {finding: id})}>Ignore</a>}
        <small>
          {isDataLoss(finding) ? 'possible data loss' : severity} · finding {id} · opened{' '}
          <Ago at={openedAt} clock={clock} />
        </small>
      </p>
    </li>
  )
}

/**
 * Shows what the newest backup left out, and its warnings. They stay visible even after the user has acknowledged them.
 */
export function BackupGaps({service: {leftOut = [], warnings = []}}: {readonly service: ServiceRow}) {
  const lines = [...leftOut.map((component) => leftOutText(component)), ...warnings.map((text) => `Warning: ${text}`)]
  if (lines.length === 0) return <></>
  return (
    <ul class="gaps" aria-label="Backup warnings and data that is not backed up">
      {lines.map((line) => (
        <li>
          <State tone="warn">
            <Text text={line} />
          </State>
        </li>
      ))}
    </ul>
  )
}
