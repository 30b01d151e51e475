/** Tells an owner's data from the files that an image or a package brings back. Backups and updates share this rule. */

import {posix} from 'node:path'
import {LIMITS} from '../../../../domain/limits.js'
import {formatSize} from '../../../../domain/text/size.js'
import {findStores} from '../../../core/stores.js'
import {titleOf} from '../../databases/list.js'
import {databasesAmong} from '../../databases/listed.js'
import {ancestorsOf, isDisposable, isWorthSaving, SOFTWARE, type LayerChanges} from './changes.js'
import {isBinary, isProgram, isUpload, personalData} from './contents.js'
import type {ContainerFile} from './files.js'
import type {ImageFiles} from './origins.js'
import {groupByFolder, placed, type LayerData, type Layout} from './places.js'

/** How long a start, or the installation of a package, may keep writing files. */
export const SETUP_MS = 10 * 60_000
const MANY_FILES = 25
const SAVED_TYPES = ['file', 'link', 'symlink']
const SESSION = /[/._-]sessions?\/|\/sess_[^/]*$/i
/** Programs write these for themselves. Laravel, for example, compiles each page into a PHP file at its first use. */
const BY_PRODUCT = /(?:\.(?:lock|log(?:\.\d+)?|php|pid|pyc)|_history|-(?:journal|shm|wal))$/

/** What a container has written outside its mounts. Times are in ms since 1970. */
export interface LayerFacts {
  readonly changes: LayerChanges
  /** The added and changed files, without the waived ones. */
  readonly files: readonly ContainerFile[]
  /** Without it, only the image's files that are older than the container count as unchanged. */
  readonly image?: ImageFiles | undefined
  readonly createdAt: number
  /** When the container has begun to set itself up: its known starts, and the installations of packages. */
  readonly setups: readonly number[]
  /** `LayerVerdict.used` of the last reading. A start that writes such a file again does not make it the image's. */
  readonly used?: readonly string[] | undefined
  readonly mountPoints: readonly string[]
  /** True if the container has mounts for data, and all of them are empty. */
  readonly hasOnlyEmptyMounts: boolean
}

export interface LayerVerdict {
  /** The files and links that nothing brings back, and that are worth saving. */
  readonly own: readonly ContainerFile[]
  /** The paths of those that were written during use. */
  readonly used: readonly string[]
  /** What needs a mount: databases, stores, personal files, and files that were written during use. */
  readonly data: readonly LayerData[]
  /** If `own` is too large to save, the folder that holds most of it. */
  readonly oversized: readonly LayerData[]
}

export function judgeLayer(facts: LayerFacts): LayerVerdict {
  const files = facts.files.toSorted((a, b) => (a.path < b.path ? -1 : 1))
  const digests = new Set<string | undefined>(facts.image?.digests)
  const isCopy = (file: ContainerFile) => (facts.image ? digests.has(file.digest) : seemsUntouched(file, facts))
  const rest = files.filter((file) => SAVED_TYPES.includes(file.type) && !isCopy(file) && !isInstalled(file, facts))
  const own = rest.filter(({path}) => isWorthSaving(path))
  const candidates = own.filter(({path}) => !isDisposable(path))
  const late = lateFiles(candidates, facts)
  const layout = layoutOf(facts, late)

  // SQLite may write only its log for a long time.
  const written = new Set(
    rest
      .filter(({bytes, path}) => bytes > 0 || !path.endsWith('-wal'))
      .flatMap(({path}) => [...ancestorsOf(path), path.replace(/-wal$/, ''), path]),
  )
  const databases = databasesIn(files, facts.changes).filter(({path}) => written.has(path))
  const known = placed([...databases, ...personalData(candidates)], layout)
  const covered = new Set(known.map(({mountPoint}) => mountPoint))
  const others = [...late].filter(({path}) => ![...ancestorsOf(path), path].some((part) => covered.has(part)))
  const grouped = groupByFolder(others, layout)
    .filter((group) => facts.hasOnlyEmptyMounts || group.files.length >= MANY_FILES)
    .map(({files: [first], mountPoint, path}) => ({path, mountPoint, title: `files such as ${first!.path}`}))
  const used = [...late].map(({path}) => path)
  return {
    own,
    used,
    data: placed([...known, ...grouped], layout),
    oversized: placed(oversizedData(own, layout), layout),
  }
}

/** True if the image's files may change the outcome. A few copies in the archive of an update are not worth reading them. */
export function needsImage({data, oversized, own}: LayerVerdict, facts: LayerFacts, isUpdate: boolean): boolean {
  if (!isUpdate || data.length > 0) return data.length > 0
  return oversized.length > 0 || own.length >= MANY_FILES || facts.files.some((file) => seemsUntouched(file, facts))
}

/** True if a file has not been written since a time. The times of files have whole seconds. */
function isOlder({modifiedAt}: ContainerFile, time: number): boolean {
  return modifiedAt + 1000 < time
}

/** True for a file of the image that probably only got another owner, as many images arrange at each start. */
function seemsUntouched(file: ContainerFile, {changes, createdAt}: LayerFacts): boolean {
  return changes.get(file.path) === false && isOlder(file, createdAt)
}

function isInstalled(file: ContainerFile, {createdAt}: LayerFacts): boolean {
  // A file keeps the time at which its package was built, and that may be after the container's creation.
  const isPackaged = file.installedAt !== undefined && file.modifiedAt <= file.installedAt
  return SOFTWARE.test(file.path) && (isPackaged || ((isBinary(file) || isOlder(file, createdAt)) && !isUpload(file)))
}

/** Returns the files that were written during use, and not by a start or an installation. */
function lateFiles(candidates: readonly ContainerFile[], facts: LayerFacts): Set<ContainerFile> {
  const {createdAt, files, setups} = facts
  const used = new Set(facts.used)
  const programs = files.filter((file) => SOFTWARE.test(file.path) && isBinary(file))
  const installed = new Map(programs.map(({modifiedAt, path}) => [posix.dirname(path), modifiedAt]))
  const isSetup = (file: ContainerFile): boolean =>
    file.modifiedAt <= createdAt + SETUP_MS ||
    setups.some((time) => !isOlder(file, time) && file.modifiedAt <= time + SETUP_MS) ||
    ancestorsOf(file.path).some((folder) => Math.abs(file.modifiedAt - (installed.get(folder) ?? 0)) <= SETUP_MS)

  const kept = candidates.filter(({bytes, path}) => bytes > 0 && !SESSION.test(path) && !BY_PRODUCT.test(path))
  return new Set(kept.filter((file) => used.has(file.path) || !isSetup(file)))
}

/** @param late a script among these is the owner's */
function layoutOf({changes, files, image, mountPoints}: LayerFacts, late: ReadonlySet<ContainerFile>): Layout {
  const programs = files.filter((file) => (late.has(file) ? isBinary(file) : isProgram(file)))
  const folders = new Set([...(image?.programFolders ?? []), ...programs.map(({path}) => posix.dirname(path))])
  const programFolders = new Set(['/', ...folders, ...[...folders].flatMap((folder) => ancestorsOf(folder))])
  return {changes, mountPoints, programFolders}
}

/** Finds the databases and stores, written or not. Git does not count, because images clone their plugins. */
export function databasesIn(files: readonly ContainerFile[], changes: LayerChanges): LayerData[] {
  const folders = new Set([...changes.keys()].map((path) => posix.dirname(path)))
  const entries = [...files, ...[...folders].map((path) => ({path, type: 'directory', head: ''}))].filter(
    ({path}) => !isDisposable(path),
  )
  const stores = [...findStores(entries)]
    .filter(([, {standsAlone}]) => standsAlone !== true)
    .map(([path, {title}]) => ({path, title: `the ${title} in ${path}`, mountPoint: path}))
  const databases = databasesAmong(entries).map(({engine, path}) => {
    const folder = posix.dirname(path)
    const mountPoint = engine === 'sqlite' && folder !== '/' ? folder : path
    return {path, title: titleOf({engine, name: path, path}), mountPoint}
  })
  return [...databases, ...stores].sort((a, b) => (a.path < b.path ? -1 : 1))
}

/** If the files are too large to save, returns the folder with the largest share of them. */
function oversizedData(files: readonly ContainerFile[], layout: Layout): LayerData[] {
  const sizeOf = (some: readonly ContainerFile[]): number => some.reduce((sum, {bytes}) => sum + bytes, 0)
  if (sizeOf(files) <= LIMITS.replacedFileBytes) return []

  const [largest] = groupByFolder(files, layout).sort((a, b) => sizeOf(b.files) - sizeOf(a.files))
  const {mountPoint, path} = largest!
  return [{path, mountPoint, title: `more than ${formatSize(LIMITS.replacedFileBytes)} of files`}]
}
