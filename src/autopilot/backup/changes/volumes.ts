/**
 * Lets the comparison follow a replaced Docker volume. Earlier backups are rewritten to the volume's current path, so
 * that no other rule needs to know about it. A stored finding keeps the path that its held backup has.
 */

import {compact} from '../../../domain/compact.js'
import {defined} from '../../../domain/defined.js'
import {literalPattern, unescaped} from '../../core/programs/exclude-patterns.js'
import {isWithin} from '../../core/programs/paths.js'
import type {Component, ComposeMount} from '../../core/settings/component.js'
import {includedMounts, isAnonymousVolumePath, replacedVolumes} from '../../core/settings/volumes.js'
import type {FileEntry, FindingDraft, IgnoreRule, Receipt} from '../../core/state/catalog-records.js'
import {FileTable} from './file-table.js'
import type {InspectionInput} from './input.js'
import {isStoredIn} from './rows.js'
import {pathOfSubject} from './wording.js'

/** Maps folders to their new paths. */
type Renames = ReadonlyMap<string, string>

/** Returns the input as if each replaced volume had always had its current path. */
export function withCurrentVolumes(input: InspectionInput): InspectionInput {
  const {current, earlier, earlierFiles = [], findings, previous, restores = [], service} = input
  const mounts = includedMounts(current.components)
  if (current.files === undefined || mounts.length === 0) return input

  const files = FileTable.from(current.files)
  const modified = new Map(current.modified)
  const renames = renamesByRun(input)

  function rewriteFiles(run: string, list: Iterable<FileEntry>): Iterable<FileEntry> {
    if (!renames.has(run)) return list

    const table = new FileTable(files.store)
    const changed = new Set(modified.get(run))
    for (const {modifiedAt, path: stored, sha256, sizeBytes, type} of list) {
      const path = renamed(stored, renames.get(run))
      table.add({path, type, ...defined({modifiedAt, sha256, sizeBytes})})
      // restic compares the contents only of files that have the same path.
      if (path !== stored && files.get(path)?.modifiedAt !== modifiedAt) changed.add(path)
    }

    if (modified.has(run)) modified.set(run, changed)
    return table
  }

  function rewriteReceipt(receipt: Receipt): Receipt {
    const own = renames.get(receipt.run)
    const components = own && receipt.components?.map((old) => rewriteComponent(old, own, current.components))
    return {...receipt, ...defined({components})}
  }

  // An old volume that still exists on the host is no gap in the backup.
  const isSuperseded = ({leftOut, name}: Component) =>
    leftOut !== undefined && [...renames.values()].some((own) => own.has(name))
  const previousFiles = previous?.files && rewriteFiles(previous.receipt.run, previous.files)
  return {
    ...input,
    service: {...service, volatile: (service.volatile ?? []).map((pattern) => withHostPath(pattern, mounts))},
    current: {...current, files, modified, components: current.components.filter((other) => !isSuperseded(other))},
    ...(previous && {previous: {receipt: rewriteReceipt(previous.receipt), ...defined({files: previousFiles})}}),
    earlier: earlier.map((receipt) => rewriteReceipt(receipt)),
    earlierFiles: new Map([...earlierFiles].map(([run, list]) => [run, rewriteFiles(run, list)])),
    restores: restores.map((restore) => ({...restore, path: renamed(restore.path, renames.get(restore.run))})),
    findings: findings.map((finding) => withSubject(finding, renames.get(finding.holds?.[0]?.run ?? ''))),
  }
}

/**
 * Returns findings as they are stored, with the paths of their held backups.
 * @param input the argument of `withCurrentVolumes`
 */
export function withStoredVolumes(findings: readonly FindingDraft[], input: InspectionInput): FindingDraft[] {
  const renames = renamesByRun(input)
  const anonymous = includedMounts(input.current.components).filter(({path}) => isAnonymousVolumePath(path))
  const labels = new Map(anonymous.map((mount) => [mount.path, labelOf(mount)]))
  return findings.map((finding) => {
    const own = [...(renames.get(finding.holds?.[0]?.run ?? '') ?? [])]
    const stored = withSubject(finding, new Map(own.map(([old, path]) => [path, old])))
    let {message} = finding
    for (const [path, label] of labels) message = message.replaceAll(path, () => label)
    return {...stored, message, ...defined({ignore: lastingRule(finding, labels, input)})}
  })
}

/**
 * Returns the replaced volumes of each earlier backup that has some. Volumes with a database are left out, unless they
 * are `volatile`, because `moves.ts` has stricter rules for a database in a new place.
 */
function renamesByRun({current, earlier, service}: InspectionInput): Map<string, Renames> {
  const now = includedMounts(current.components)
  const labels = (service.volatile ?? []).map((entry) => unescaped(entry))
  const entries = earlier.map(({components = [], run}) => {
    const before = includedMounts(components)
    const isVolatile = (path: string) => before.some((mount) => mount.path === path && labels.includes(labelOf(mount)))
    const followed = [...replacedVolumes(before, now)].filter(([path]) =>
      enginesIn(path, components).every((engine) => engine === 'sqlite' && isVolatile(path)),
    )
    return [run, new Map(followed)] as const
  })
  return new Map(entries.filter(([, renames]) => renames.size > 0))
}

function rewriteComponent(old: Component, renames: Renames, current: readonly Component[]): Component {
  const component = {...old, name: renamed(old.name, renames)}
  if (!renames.has(old.name) || !isAnonymousVolumePath(old.name)) return component

  // Compose replaces anonymous volumes in normal use. So they count as the same directory, and only lost files matter.
  const identity = current.find(({name}) => name === component.name)?.identity
  return {...component, mayBeEmpty: true, ...defined({identity})}
}

/** Names an anonymous volume by its label, so that the entry in the config file also covers its successors. */
function lastingRule({holds, ignore}: FindingDraft, labels: Renames, input: InspectionInput): IgnoreRule | undefined {
  if (ignore === undefined) return undefined

  const {setting, subject} = ignore
  const {components = []} = input.earlier.find(({run}) => run === holds?.[0]?.run) ?? {}
  const replaced = replacedVolumes(includedMounts(components), includedMounts(input.current.components))
  if (setting === 'volatile') {
    // The next replacement may delete other folders of the volume.
    const parent = [...replaced.values()].find((path) => labels.has(path) && isWithin(subject, path)) ?? ignore.parent
    const wider = parent === undefined || parent === subject ? undefined : renamed(parent, labels)
    return {setting, subject: renamed(subject, labels), ...defined({parent: wider})}
  }

  // A cache may keep an SQLite database. The loss of a database server must be accepted each time.
  const label = labels.get(replaced.get(subject) ?? '')
  const hasServer = enginesIn(subject, components).some((engine) => engine !== 'sqlite')
  return label === undefined || hasServer ? ignore : {setting: 'volatile', subject: label}
}

function enginesIn(volume: string, components: readonly Component[]): string[] {
  return compact(components.filter((other) => isStoredIn(other, [volume])).map(({database}) => database?.engine))
}

/** Returns the name of a mount in the config file, such as `redis:/data`. */
function labelOf({destination, service}: ComposeMount): string {
  return `${service}:${destination}`
}

/** Replaces the label of a mount at the start of a `volatile` entry with its path. The label may have escapes. */
function withHostPath(entry: string, mounts: readonly ComposeMount[]): string {
  const names = entry.split('/')
  for (let count = names.length; count > 0; count--) {
    const label = unescaped(names.slice(0, count).join('/'))
    const mount = mounts.findLast((candidate) => labelOf(candidate) === label)
    if (mount !== undefined) return [literalPattern(mount.path), ...names.slice(count)].join('/')
  }

  return entry
}

function withSubject<T extends FindingDraft>(finding: T, renames: Renames | undefined): T {
  const path = pathOfSubject(finding.subject)
  return {...finding, subject: renamed(path, renames) + finding.subject.slice(path.length)}
}

/** Replaces the innermost of the renamed folders that contains a path. */
function renamed(path: string, renames: Renames = new Map()): string {
  let folder = ''
  for (const other of renames.keys()) if (isWithin(path, other) && other.length > folder.length) folder = other
  return (renames.get(folder) ?? '') + path.slice(folder.length)
}
