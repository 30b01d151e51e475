import {compact} from '../../../domain/compact.js'
import {homelab, prose, type Prose} from '../../../domain/text/advice.js'
import {counted} from '../../../domain/text/lines.js'
import {DAY_MS} from '../../../domain/time/duration.js'
import {isWithin, overlaps} from '../../core/programs/paths.js'
import type {Component} from '../../core/settings/component.js'
import {isAboutHiddenFiles, isAboutTornCopy} from '../../core/settings/stored-messages.js'
import type {
  FileEntry,
  StoredFinding,
  FindingDraft,
  Hold,
  IgnoreRule,
  Receipt,
} from '../../core/state/catalog-records.js'
import {browserProfileOf} from '../../core/stores.js'
import {type Comparison, hasContents, isLossOfFile} from './compare.js'
import type {InspectionContext} from './context.js'
import {departureOf, newDepartures} from './departures.js'
import {countFiles, EXCLUDED_FILES, isIncludedAgain} from './exclusions.js'
import type {Loss} from './loss.js'
import {isLeftBehind} from './moves.js'
import {isWithinAny} from './paths.js'
import {hasLostRows} from './rows.js'
import {holdOf, pathOfSubject, quoted, quotedPath, heldRestoreCommand, subjectSince} from './wording.js'

interface ComponentContext extends InspectionContext {
  /** True if the user has removed this path from the service's `backup_paths` setting, or excluded it. */
  readonly wasRemoved: (path: string) => boolean
  /** The service's `not_backed_up` setting. */
  readonly notBackedUp: readonly string[]
  /** True if the audit judges what is left out. A finding is then needed only to hold a backup. */
  readonly isAudited: boolean
  /** True if a `pre` hook runs before each backup. It may recreate a directory, with new files under the old names. */
  readonly hasPreHook: boolean
}

export function pathsOf({name, paths}: Component): readonly string[] {
  return paths ?? [name]
}

/** Marks a component as left out on purpose if the setting `not_backed_up` names it. */
export function withIntention(component: Component, notBackedUp: readonly string[]): Component {
  const {problem, ...rest} = component
  const leftOut = component.leftOut ?? problem
  return leftOut !== undefined && notBackedUp.includes(component.name)
    ? {...rest, leftOut, isIntended: true}
    : component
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
export function componentOf({code, subject, holds = []}: FindingDraft): string | undefined {
  if (!code.startsWith('component-')) return undefined

  const hasRun = code === 'component-missing' || (code === 'component-empty' && holds.length > 0)
  return hasRun ? pathOfSubject(subject) : subject
}

export function holdsData({holds = []}: FindingDraft): boolean {
  return holds.length > 0
}

/**
 * Reports the disks, volumes, paths and databases of a service that are missing, excluded, empty or faulty in the new
 * backup.
 */
export function inspectComponents(context: ComponentContext): FindingDraft[] {
  const {components, open, previous} = context
  const lasting = compact(open.map((finding) => continued(finding, context)))
  const isReported = (name: string) => lasting.some((finding) => componentOf(finding) === name)
  const present = components.map((component) => {
    if (component.problem !== undefined) return problemFinding(component, context)
    if (isReported(component.name)) return undefined

    return (component.leftOut === undefined ? emptyFinding : excludedFinding)(component, context)
  })
  const departed = newDepartures(context).filter((name) => !isReported(name))
  const missing = (previous?.components ?? [])
    .filter(({name}) => !components.some((component) => component.name === name) && !isReported(name))
    .filter((component) => !departed.includes(component.name) && isMissing(component, context))
    .map(({name}) => missingFinding(name, previous!, context))
  return [
    ...lasting,
    ...compact(present),
    ...missing,
    ...departed.map((name) => removedNotice(name, previous!, context)),
  ]
}

/** Returns what becomes of a recorded finding about a component. Undefined if it has ended. */
function continued(finding: StoredFinding, context: ComponentContext): FindingDraft | undefined {
  const {components, earlier, isRestored, isSkipped, notBackedUp, previous, wasRemoved} = context
  const name = componentOf(finding)
  if (name === undefined) return undefined

  const component = components.find((candidate) => candidate.name === name)
  const [hold] = finding.holds ?? []
  if (component === undefined && hold !== undefined) {
    if (name === EXCLUDED_FILES) return isIncludedAgain(hold, context) ? undefined : finding

    const isMounted = components.some(({mounts = []}) => mounts.some(({path}) => path === name))
    // A bind mount inside another component is back in use. Its notice would hide new losses.
    if (finding.severity === 'notice' && isMounted) return undefined

    const mayHaveDeparted = finding.severity === 'problem' && finding.code !== 'component-problem'
    if (mayHaveDeparted && departureOf(name, hold, context) !== undefined) return removedNotice(name, hold, context)
  }

  if (finding.code === 'component-problem') return afterProblem(finding, name, context)
  if (finding.code === 'component-empty' && notBackedUp.includes(finding.subject)) return undefined
  if (finding.code === 'component-excluded') {
    return component?.leftOut !== undefined && !component.isIntended ? finding : undefined
  }

  if (component === undefined || component.leftOut !== undefined) {
    if (hold === undefined) return undefined
    if (finding.severity === 'notice') return finding

    const isIntended = component?.isIntended === true || notBackedUp.includes(name) || wasRemoved(name)
    return isIntended ? removedNotice(name, hold, context) : finding
  }

  if (finding.code === 'component-missing' && finding.severity === 'notice') return undefined
  if (hold === undefined) {
    return component.files === 0 && !component.mayBeEmpty && !isSkipped(name) ? finding : undefined
  }

  // A later backup has the problem itself, so restoring it repairs nothing.
  const wentBack = isRestored && previous !== undefined && previous.time <= hold.time
  const reference = wentBack ? previous : earlier.find(({run}) => run === hold.run)
  if (reference === undefined) return component.files === 0 ? finding : undefined
  return isReplaced(component, reference, context) ? replacedFinding(component, reference, context, finding) : undefined
}

/** Returns what remains of a component's problem. If the problem lasts, the new backup reports it again. */
function afterProblem(finding: StoredFinding, name: string, context: ComponentContext): FindingDraft | undefined {
  const {components} = context
  const component = components.find((candidate) => candidate.name === name)
  if (finding.severity === 'notice') return finding
  if (isAboutHiddenFiles(finding) && component?.problem === undefined) return hiddenFilesNotice(finding)

  // A folder that was unreadable is a component of its own only while it has the problem.
  const [hold] = finding.holds ?? []
  const hasVanished = component === undefined && !isWithinAny(name, includedPaths(components))
  if (!hasVanished || hold === undefined || hasMoved(name, hold, context)) return undefined
  return missingFinding(name, hold, context)
}

/** True if a folder's files are still in the backup, such as under the target of a link that is now allowed. */
function hasMoved(name: string, hold: Hold, context: ComponentContext): boolean {
  const held = context.earlier.find(({run}) => run === hold.run)
  const before = componentIn(held, name)
  const comparison = context.comparisonWith(hold)
  if (before === undefined || before.database !== undefined || comparison === undefined) return false
  return !hasLostMost(before, comparison, ({kind}) => kind === 'deleted', context)
}

/** A reboot or a backup may have restarted the container before anybody saved its files. */
function hiddenFilesNotice({advice, code, subject}: StoredFinding): FindingDraft {
  const message = `files that were written before ${quotedPath(subject)} was mounted are hidden below it, and in no backup`
  return {code, subject, severity: 'notice', message, advice: prose`Unless you have done so: ${advice}`}
}

function problemFinding(component: Component, context: ComponentContext): FindingDraft {
  const {database, name, problem = '', remedy} = component
  return {
    code: 'component-problem',
    subject: name,
    severity: 'problem',
    message: `${quotedPath(name)} is not protected: ${quoted(problem)}`,
    advice: retryStep(remedy ?? 'Fix the cause', context),
    holds: lastHolds(name, context),
    ...(database === undefined && {ignore: waiverOf(component)}),
  }
}

function waiverOf({name, problem = ''}: Component): IgnoreRule {
  if (!isAboutTornCopy(problem)) return {setting: 'not_backed_up', subject: name}
  return {setting: 'volatile', subject: browserProfileOf(name) ?? name}
}

function excludedFinding(component: Component, context: ComponentContext): FindingDraft | undefined {
  const {name, leftOut = '', remedy, isIntended, mayBeEmpty} = component
  // Such a component, for example a Docker image, holds no data that earlier backups had. `status` lists it.
  if (mayBeEmpty) return undefined

  const {previous} = context
  const isGuest = context.files === undefined
  // A backup lists no components if Proxmox made it, or if its summary is unreadable. For a guest, assume that all
  // disks were included. For other services, the contents are unknown.
  if (isIntended || previous === undefined || (previous.components === undefined && !isGuest)) return undefined
  if (componentIn(previous, name)?.leftOut !== undefined) return undefined

  const holds = lastHolds(name, context)
  if (context.isAudited && holds.length === 0) return undefined
  return {
    code: 'component-excluded',
    subject: name,
    severity: 'problem',
    message: `${quotedPath(name)} is not in the backup: ${quoted(leftOut)}`,
    advice: retryStep(remedy === undefined ? 'Include it' : prose`To include it in the backup: ${remedy}`, context),
    holds,
    ignore: {setting: 'not_backed_up', subject: name},
  }
}

function emptyFinding(component: Component, context: ComponentContext): FindingDraft | undefined {
  const {name, files, mayBeEmpty} = component
  const {isSkipped, notBackedUp, open, previous} = context
  if (files === undefined) return undefined
  // The directory has just come back, so it rightly differs from the previous backup.
  if (open.some((finding) => finding.code === 'component-empty' && componentOf(finding) === name)) return undefined

  const before = componentIn(previous, name)
  if (previous !== undefined && before !== undefined && before.leftOut === undefined && before.problem === undefined) {
    return isReplaced(component, previous, context) ? replacedFinding(component, previous, context) : undefined
  }

  if (notBackedUp.includes(name)) return undefined
  if (files > 0 || mayBeEmpty || isSkipped(name) || (previous !== undefined && previous.components === undefined)) {
    return undefined
  }

  return {
    code: 'component-empty',
    subject: name,
    severity: 'problem',
    message: `${quotedPath(name)} is empty`,
    advice: retryStep('Check that its disk is mounted', context),
    ignore: {setting: 'volatile', subject: name},
  }
}

/**
 * True if a directory is not the one that an earlier backup read, and has other contents. Its disk is not mounted, or
 * its volume was deleted, and the application may have written new default files. Also true if all its files are excluded.
 */
function isReplaced(component: Component, reference: Receipt, context: ComponentContext): boolean {
  const {name, files = 0, identity, mayBeEmpty} = component
  const before = componentIn(reference, name)
  if (before === undefined) return false
  if (isLeftBehind(component, reference, context) || isEmptiedByExclude(component, reference, context)) return true

  const isComparable = identity !== undefined && before.identity !== undefined
  if (isComparable ? identity === before.identity : files > 0 || mayBeEmpty) return false

  const isRestored = context.isRestored && !isWithinAny(name, context.restores[0]?.kept ?? [])
  if (hasLostRows(pathsOf(component), reference, {...context, isRestored})) return true

  const comparison = context.comparisonWith(reference)
  // The files of a volatile directory are not compared, but its disk can be unmounted like any other.
  if (comparison === undefined || context.isSkipped(name)) return !mayBeEmpty && files * 2 < (before.files ?? 0)

  // A database in use changes all the time, so only its rows tell whether it is still the same.
  const databases = context.components.filter(({database}) => database?.rows !== undefined).map((other) => other.name)
  const isRewritten = ({modifiedAt = 0, path}: FileEntry) =>
    databases.includes(path) || ((isRestored || context.hasPreHook) && reference.time - modifiedAt * 1000 < DAY_MS)
  const isOther = (loss: Loss) => isLossOfFile(loss) || !isRewritten(loss.file)
  // A newly created store must not pass for one that has tidied up.
  const ownPaths = [...context.refilled, ...context.restores.map(({path}) => path).filter((path) => path !== '/')]
  const isOwn = isRestored || ownPaths.some((path) => overlaps(name, path))
  const losses = isOwn ? comparison.losses : comparison.lossesWithTidied
  return hasLostMost(before, {...comparison, losses}, isOther, context)
}

function isEmptiedByExclude(component: Component, reference: Receipt, context: ComponentContext): boolean {
  if (component.files !== 0 || component.mayBeEmpty) return false

  const isExcluded = (path: string) => isWithinAny(path, pathsOf(component)) && context.isExcluded(path)
  return countFiles(reference, isExcluded, context) > 0
}

/** @param recorded the finding about the same component that this one continues */
function replacedFinding(
  component: Component,
  reference: Receipt,
  context: ComponentContext,
  recorded?: StoredFinding,
): FindingDraft {
  if (recorded?.code === 'component-empty') return recorded

  const {files, name} = component
  const filesBefore = componentIn(reference, name)?.files ?? 0
  const isEmpty = files === 0 && filesBefore > 0
  const what = isEmpty
    ? `is empty (it had ${counted(filesBefore, 'file')} before). Its disk may not be mounted`
    : 'is a new directory with other contents. Its disk may not be mounted, or its volume was deleted'
  const finding: FindingDraft = {
    code: 'component-empty',
    subject: subjectSince(name, reference),
    severity: 'problem',
    message: `${quotedPath(name)} ${what}`,
    advice: retryStep('Mount its disk, or restore its data', context),
    holds: [holdOf(reference)],
    // The entry names this event, so that it cannot hide an unmounted disk later.
    ignore: {setting: 'not_backed_up', subject: subjectSince(name, reference)},
  }
  if (isEmptiedByExclude(component, reference, context)) {
    return {
      ...finding,
      message: `the exclude setting leaves no files of ${quotedPath(name)} in the backup`,
      advice: retryStep('Correct the exclude setting', context),
    }
  }

  if (!isLeftBehind(component, reference, context)) return finding
  return {
    ...finding,
    message: `${quotedPath(name)} is stopped, and a new server lacks its rows`,
    advice: retryStep('Load its data into the new server, or start the old one', context),
  }
}

function isMissing(before: Component, context: ComponentContext): boolean {
  const {comparisonWith, components, notBackedUp, previous} = context
  const {name, leftOut, mayBeEmpty, files, problem} = before
  if (leftOut !== undefined || problem !== undefined || mayBeEmpty || files === 0 || notBackedUp.includes(name)) {
    return false
  }

  // Parts of a server's dump can reappear unchanged in the dump of an incomplete copy.
  if (before.database?.method === 'dump' && (before.database.rows ?? 0) > 0) return true

  const latest = comparisonWith(previous!)
  if (latest !== undefined) return hasLostMost(before, latest, ({kind}) => kind === 'deleted', context)
  return !isWithinAny(name, includedPaths(components))
}

function includedPaths(components: readonly Component[]): string[] {
  return components.flatMap((component) => (component.leftOut === undefined ? pathsOf(component) : []))
}

function missingFinding(name: string, before: Hold, context: ComponentContext): FindingDraft {
  const isIntended = context.wasRemoved(name) || departureOf(name, before, context) !== undefined
  if (context.files === undefined || isIntended) return removedNotice(name, before, context)
  return {
    ...removedNotice(name, before, context),
    severity: 'problem',
    message: `${quotedPath(name)} is missing from the backup`,
    ignore: {setting: 'not_backed_up', subject: name},
  }
}

function removedNotice(name: string, before: Hold, context: ComponentContext): FindingDraft {
  const reason = departureOf(name, before, context) ?? 'was removed and is no longer backed up'
  return {
    code: 'component-missing',
    subject: subjectSince(name, before),
    severity: 'notice',
    message: `${quotedPath(name)} ${reason}`,
    advice: prose`To restore the missing data, run: ${heldRestoreCommand(context, before, context.files !== undefined)}`,
    holds: [holdOf(before)],
  }
}

/** True if most of a component's files are among the selected losses, or most of its bytes are gone. */
function hasLostMost(
  component: Component,
  {earlier, losses}: Comparison,
  isSelected: (loss: Loss) => boolean,
  {isSkipped}: ComponentContext,
): boolean {
  const paths = pathsOf(component)
  const lost = losses.filter((loss) => isSelected(loss) && isWithinAny(loss.file.path, paths))
  if (lost.length === 0) return false

  const files = earlier.files.filter(
    (file) => hasContents(file) && isWithinAny(file.path, paths) && !isSkipped(file.path),
  )
  const gone = lost.filter((loss) => isLossOfFile(loss)).map(({file}) => file)
  return lost.length * 2 > files.length || bytesOf(gone) * 2 > bytesOf(files)
}

function bytesOf(files: Iterable<FileEntry>): number {
  let bytes = 0
  for (const {sizeBytes = 0} of files) bytes += sizeBytes
  return bytes
}

function componentIn(receipt: Receipt | undefined, name: string): Component | undefined {
  return receipt?.components?.find((component) => component.name === name)
}

/** Returns the last backup that still contained a disk, path or database, so that it can be kept from deletion. */
function lastHolds(name: string, context: ComponentContext): readonly Hold[] {
  const {comparisonWith, components, files, open, previous} = context
  const recorded = open.find((finding) => componentOf(finding) === name)
  if (recorded !== undefined || previous === undefined) return recorded?.holds ?? []

  const before = componentIn(previous, name)
  if (before !== undefined) return (before.leftOut ?? before.problem) === undefined ? [holdOf(previous)] : []

  // If a Proxmox job made the previous backup, there is no record of which disks it contains.
  const included = previous.components?.filter(({leftOut}) => leftOut === undefined)
  const isUnknown = included === undefined || (files === undefined && included.length === 0)
  const isInside = components.some((other) => other.name !== name && isWithinAny(name, pathsOf(other)))
  if (!isUnknown && !isInside) return []

  // A new file that cannot be read is in no backup, so it must not send a restore back.
  const earlier = comparisonWith(previous)?.earlier.files
  const wasBackedUp = earlier?.values().some((file) => file.type !== 'directory' && isWithin(file.path, name))
  return wasBackedUp === false ? [] : [holdOf(previous)]
}

function retryStep(action: Prose, {service}: ComponentContext): Prose {
  return prose`${action}. Then run: ${homelab`autopilot backup run ${service}`}`
}
