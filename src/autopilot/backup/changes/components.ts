import {counted} from '../../../domain/text/lines.js'
import type {Component} from '../../core/settings/component.js'
import type {FileEntry, Finding, FindingDraft, Hold, Receipt} from '../../core/state/catalog-records.js'
import {type Comparison, hasContents} from './compare.js'
import {isWithinAny} from './paths.js'
import {
  holdOf,
  isOpen,
  pathOfSubject,
  quoted,
  quotedPath,
  restoreCommand,
  subjectSince,
  unchangedDraft,
} from './wording.js'

export interface ComponentContext {
  readonly service: string
  readonly isGuest: boolean
  /** The disks, volumes, paths and databases in the new backup, with their file counts and sizes. */
  readonly components: readonly Component[]
  readonly previous: Receipt | undefined
  readonly findings: readonly Finding[]
  /**
   * The differences between the new backup and the previous one, ignoring files that are expected to come and go.
   * Absent if either backup has no file list.
   */
  readonly latest: Comparison | undefined
  readonly comparisonWith: (hold: Hold) => Comparison | undefined
  readonly isVolatile: (path: string) => boolean
  /** True if the user has removed this path from the service's `backup_paths` setting. */
  readonly wasRemoved: (path: string) => boolean
}

export function pathsOf({name, paths}: Component): readonly string[] {
  return paths ?? [name]
}

export function withCounts(component: Component, entries: Iterable<FileEntry>): Component {
  if (component.leftOut !== undefined) return component
  const paths = pathsOf(component)
  let files = 0
  let sizeBytes = 0
  for (const entry of entries) {
    if (entry.type === 'directory' || !isWithinAny(entry.path, paths)) continue
    // Do not count the symlink itself as a file, so that a backed-up path that links to an empty directory is reported
    // as empty.
    if (entry.type === 'symlink' && paths.length > 1 && paths.includes(entry.path)) continue
    files++
    sizeBytes += entry.sizeBytes ?? 0
  }
  return {...component, files, sizeBytes}
}

/**
 * Returns the name of the disk, volume, path or database that a reported problem is about. Undefined if the problem is
 * about something else.
 */
export function componentOf({kind, subject, holds = []}: FindingDraft): string | undefined {
  if (!kind.startsWith('component-')) return undefined
  const hasRun = kind === 'component-missing' || (kind === 'component-empty' && holds.length > 0)
  return hasRun ? pathOfSubject(subject) : subject
}

/**
 * Reports the disks, volumes, paths and databases of a service that are missing, excluded, empty or faulty in the new
 * backup.
 */
export function inspectComponents(context: ComponentContext): FindingDraft[] {
  const {components, findings, previous} = context
  const lasting = findings.filter((finding) => isOpen(finding) && stillApplies(finding, context))
  const isReported = (name: string) => lasting.some((finding) => componentOf(finding) === name)
  const present = components.flatMap((component) => {
    if (component.problem !== undefined) return problemFinding(component, context)
    if (isReported(component.name)) return []
    return (component.leftOut === undefined ? emptyFinding : excludedFinding)(component, context) ?? []
  })
  const missing = (previous?.components ?? [])
    .filter(({name}) => !components.some((component) => component.name === name) && !isReported(name))
    .flatMap((component) => missingFinding(component, context) ?? [])
  return [...lasting.map((finding) => unchangedDraft(finding)), ...present, ...missing]
}

function stillApplies(finding: Finding, {components, comparisonWith}: ComponentContext): boolean {
  const component = components.find(({name}) => name === componentOf(finding))
  const [hold] = finding.holds ?? []
  if (finding.kind === 'component-missing') return component === undefined || component.leftOut !== undefined
  if (finding.kind === 'component-excluded') return component?.leftOut !== undefined && component.isIntended !== true
  if (finding.kind !== 'component-empty') return false
  if (hold === undefined) return component?.files === 0 && component.mayBeEmpty !== true
  if (component === undefined || component.files === 0) return true
  // A folder that was reported as empty has files again. These may be just a few new files, written while its disk is
  // unmounted. Keep the problem open if most of the old files are still missing.
  const comparison = comparisonWith(hold)
  return comparison === undefined || hasLostMostFiles(component, comparison)
}

function problemFinding(component: Component, context: ComponentContext): FindingDraft {
  const {name, problem = '', remedy} = component
  const recorded = context.findings.find(({kind, subject}) => kind === 'component-problem' && subject === name)
  return {
    kind: 'component-problem',
    subject: name,
    severity: 'problem',
    message: `${quotedPath(name)} is not protected: ${quoted(problem)}`,
    nextStep: retryStep(remedy ?? 'Fix the cause', context),
    holds: recorded?.holds ?? lastHolds(name, context),
  }
}

function excludedFinding(component: Component, context: ComponentContext): FindingDraft | undefined {
  const {name, leftOut = '', remedy, isIntended} = component
  const {previous, isGuest} = context
  // A backup lists no components if Proxmox made it, or if its summary is unreadable. For a guest, assume that all
  // disks were included. For other services, the contents are unknown.
  if (isIntended || previous === undefined || (previous.components === undefined && !isGuest)) return undefined
  if (earlierComponent(name, context)?.leftOut !== undefined) return undefined
  return {
    kind: 'component-excluded',
    subject: name,
    severity: 'problem',
    message: `${quotedPath(name)} is not in the backup: ${quoted(leftOut)}`,
    nextStep: retryStep(remedy === undefined ? 'Include it' : `To include it in the backup: ${remedy}`, context),
    holds: lastHolds(name, context),
  }
}

function emptyFinding(component: Component, context: ComponentContext): FindingDraft | undefined {
  const {name, files, identity, mayBeEmpty} = component
  const {previous, latest} = context
  if (files === undefined || mayBeEmpty || context.isVolatile(name)) return undefined
  const before = earlierComponent(name, context)
  const nextStep = retryStep('Check that its disk is mounted', context)
  if (previous === undefined || before === undefined || before.leftOut !== undefined) {
    if (files > 0 || (previous !== undefined && previous.components === undefined)) return undefined
    return {
      kind: 'component-empty',
      subject: name,
      severity: 'problem',
      message: `${quotedPath(name)} is empty`,
      nextStep,
    }
  }
  const {files: filesBefore = 0} = before
  const isComparable = identity !== undefined && before.identity !== undefined
  const mayBeOtherDisk = isComparable ? identity !== before.identity : files === 0
  const isLost = latest === undefined ? files * 2 < filesBefore : hasLostMostFiles(before, latest)
  if (!mayBeOtherDisk || !isLost) return undefined
  const dataLoss = files === 0 ? `${quotedPath(name)} is empty` : `${quotedPath(name)} lost most of its files`
  return {
    kind: 'component-empty',
    subject: subjectSince(name, previous),
    severity: 'problem',
    message: `${dataLoss} (it had ${counted(filesBefore, 'file')} before). Its disk may not be mounted`,
    nextStep,
    holds: [holdOf(previous)],
  }
}

function missingFinding(before: Component, context: ComponentContext): FindingDraft | undefined {
  const {service, previous, latest, isGuest, components} = context
  const {name, leftOut, mayBeEmpty, files} = before
  if (previous === undefined || leftOut !== undefined || mayBeEmpty || files === 0) return undefined
  const includedPaths = components.flatMap((other) => (other.leftOut === undefined ? pathsOf(other) : []))
  const isLost = latest === undefined ? !isWithinAny(name, includedPaths) : hasLostMostFiles(before, latest)
  if (!isLost) return undefined
  const isDeliberate = isGuest || context.wasRemoved(name)
  return {
    kind: 'component-missing',
    subject: subjectSince(name, previous),
    severity: isDeliberate ? 'notice' : 'problem',
    message: `${quotedPath(name)} ${isDeliberate ? 'was removed and is no longer backed up' : 'is missing from the backup'}`,
    nextStep: `To restore the missing data, run: ${restoreCommand(service, previous, isGuest)}`,
    holds: [holdOf(previous)],
  }
}

function hasLostMostFiles(component: Component, {earlier, losses}: Comparison): boolean {
  const paths = pathsOf(component)
  const deleted = losses.filter(({file, kind}) => kind === 'deleted' && isWithinAny(file.path, paths)).length
  if (deleted === 0) return false
  const files = earlier.files.filter((file) => hasContents(file) && isWithinAny(file.path, paths))
  return deleted * 2 > files.length
}

function earlierComponent(name: string, {previous}: ComponentContext): Component | undefined {
  return previous?.components?.find((component) => component.name === name)
}

/** Returns the last backup that still contained a disk, path or database, so that it can be kept from deletion. */
function lastHolds(name: string, context: ComponentContext): readonly Hold[] {
  const {previous, findings, isGuest} = context
  const inherited = findings.find((finding) => isOpen(finding) && componentOf(finding) === name)?.holds ?? []
  if (previous === undefined || inherited.length > 0) return inherited
  const before = earlierComponent(name, context)
  // If a Proxmox job made the previous backup, there is no record of which disks it contains.
  const included = previous.components?.filter(({leftOut}) => leftOut === undefined)
  const isUnknown = included === undefined || (isGuest && included.length === 0)
  const hadIt = before === undefined ? isUnknown : before.leftOut === undefined
  return hadIt ? [holdOf(previous)] : []
}

function retryStep(action: string, {service}: ComponentContext): string {
  return `${action}. Then run: homelab autopilot backup run ${service}`
}
