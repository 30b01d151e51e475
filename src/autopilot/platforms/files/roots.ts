import path from 'node:path'
import {ok, okAsync, safeTry, type ResultAsync} from 'neverthrow'
import {fail, type Failure} from '../../../domain/failure.js'
import {shellScript} from '../../../domain/shell/script.js'
import {homelab, prose} from '../../../domain/text/advice.js'
import {absolutePatternTest} from '../../core/programs/exclude-patterns.js'
import {isWithin} from '../../core/programs/paths.js'
import type {Programs} from '../../core/programs/program.js'
import {queryPaths, type PathQuery} from '../../core/programs/queries.js'
import {runOnHost} from '../../core/programs/sudo.js'
import type {Component} from '../../core/settings/component.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import {isVolumePath} from '../../core/settings/volumes.js'
import describeRoots from './describe-roots.sh'
import {HAS_DATA} from './has-data.js'
import {disksIn, MOUNT_TABLES} from './mounts.js'
import {checkNoneMissing, PRESENCE} from './paths.js'
import type {FileSelection} from './selection.js'
import {LOCATIONS} from './usual-disk.js'

interface Description {
  readonly realPath: string
  /** Identifies a directory by its inode and creation time. Absent for a file. */
  readonly identity?: string
  readonly isEmptyVolume: boolean
  /** The device number and exact creation time of a directory. Comparable only within one backup. */
  readonly origin: string
}

const DESCRIPTIONS: PathQuery<ReadonlyMap<string, Description>> = {
  script: shellScript([HAS_DATA, describeRoots]),
  parse: parseDescriptions,
}

export interface Roots {
  readonly components: readonly Component[]
  /** The backed-up paths, with symbolic links resolved. */
  readonly realPaths: readonly string[]
  /**
   * Call this after the files were read. Fails with `not-found` if a directory among the components is no longer the
   * same. The files of an unmounted disk look deleted to tar and restic, and its mount point still exists.
   * @param required the paths that must still exist
   */
  readonly checkUnchanged: (required?: readonly string[]) => ResultAsync<void, Failure>
}

/**
 * Returns one backup component (a separately tracked part of the backup) for each backed-up path. A disk that is
 * mounted below such a path gets its own component, because it can go missing on its own. Passes on the failures of
 * `Programs.run`.
 * @param previous the components of the previous backup
 */
export function rootComponents(
  service: ServiceSettings,
  {exclude, excludedPaths, paths}: FileSelection,
  previous: readonly Component[],
  programs: Programs,
): ResultAsync<Roots, Failure> {
  return safeTry(async function* () {
    const isExcluded = absolutePatternTest(exclude)
    const isInner = (file: string): boolean =>
      !paths.includes(file) &&
      paths.some((root) => isWithin(file, root)) &&
      !isExcluded(file) &&
      !excludedPaths.some((excluded) => isWithin(file, excluded))
    const {host} = service
    const [roots, tables, rootLocations] = yield* queryPaths(
      [DESCRIPTIONS, MOUNT_TABLES, LOCATIONS],
      paths,
      host,
      programs,
    )
    const realPathOf = (name: string): string => roots.get(name)?.realPath ?? name
    const realPaths = paths.map((root) => realPathOf(root))
    // Mount tables have real paths, but the backup names files after the configured path, which may lead through a link.
    const behindLinks = paths.filter((root) => !paths.includes(realPathOf(root)))
    function namesOf(disk: string): string[] {
      const above = behindLinks.filter((root) => isWithin(disk, realPathOf(root)))
      const below = behindLinks.filter((root) => isWithin(realPathOf(root), disk))
      return [disk, ...below, ...above.map((root) => path.posix.join(root, disk.slice(realPathOf(root).length)))]
    }

    const disks = disksIn(tables, [...paths, ...realPaths])
    const mountPoints = [...disks.mounted, ...disks.missing]
      .flatMap((disk) => namesOf(disk))
      .filter((name) => isInner(name))
    // A disk that is not in /etc/fstab leaves only an empty directory behind when it is unmounted.
    const former = previous.map(({name}) => name).filter((name) => isInner(name) && wasUsed(name, previous))
    const inner = [...new Set([...mountPoints, ...former])]
    const [innerRoots = [], innerLocations = []] =
      inner.length === 0 ? [] : yield* queryPaths([DESCRIPTIONS, LOCATIONS], inner, host, programs)
    const described = new Map([...roots, ...innerRoots])
    const locations = new Map([...rootLocations, ...innerLocations])

    function componentOf(name: string): Component {
      const {identity, isEmptyVolume} = described.get(name) ?? {}
      const usualDisk = locations.get(name)?.mountPoint
      const target = realPathOf(name)
      const isLink = target !== name && paths.includes(target)
      // Some paths are backed up only because a symbolic link points to them. The user may point the link elsewhere, so
      // such a path may disappear from later backups without an alert.
      const isLinkTarget =
        !service.paths.includes(name) && paths.some((root) => root !== name && realPathOf(root) === name)
      const isUnused = (isEmptyVolume === true || isInner(name)) && !wasUsed(name, previous)
      const disk = disks.missing.find((mountPoint) => namesOf(mountPoint).some((top) => isWithin(name, top)))
      const onMountPoint = disk === name ? 'there' : `on ${disk}`
      return {
        name,
        ...(isLink && {paths: [name, target]}),
        ...(identity !== undefined && {identity}),
        ...(usualDisk !== undefined && {mountPoint: usualDisk}),
        ...((isLinkTarget || isUnused) && {mayBeEmpty: true}),
        ...(disk !== undefined && {
          problem: `no disk is mounted ${onMountPoint}, although /etc/fstab has one`,
          remedy: runOnHost(host)`mount ${disk}`,
        }),
      }
    }

    const directories = inner.filter(
      (name) => mountPoints.includes(name) || described.get(name)?.identity !== undefined,
    )
    return ok({
      components: [...paths, ...directories].map((name) => componentOf(name)),
      realPaths,
      checkUnchanged: (required: readonly string[] = []) => checkUnchanged(described, required, service, programs),
    })
  })
}

function checkUnchanged(
  before: ReadonlyMap<string, Description>,
  required: readonly string[],
  service: ServiceSettings,
  programs: Programs,
): ResultAsync<void, Failure> {
  const directories = [...before].filter(([, {identity}]) => identity !== undefined)
  const names = [...new Set([...required, ...directories.map(([name]) => name)])]
  if (names.length === 0) return okAsync()

  return safeTry(async function* () {
    const [{missing}, after] = yield* queryPaths([PRESENCE, DESCRIPTIONS], names, service.host, programs)
    yield* checkNoneMissing(
      service.name,
      missing.filter((name) => required.includes(name)),
    )

    // Both must differ: FAT and SMB may renumber inodes, and an idle automount may return with a new device number.
    const replaced = directories.find(
      ([name, {identity, origin}]) => after.get(name)?.identity !== identity && after.get(name)?.origin !== origin,
    )
    if (replaced === undefined) return ok()
    return fail(
      'not-found',
      `cannot back up ${service.name}: ${replaced[0]} was unmounted or replaced during the backup`,
      {
        hint: prose`Check whether its disk is mounted. Then run: ${homelab`autopilot backup run ${service.name}`}`,
      },
    )
  })
}

/**
 * True if a backed-up path has contained files in an earlier backup. If such a path becomes empty, every later backup
 * reports it as a problem.
 */
export function wasUsed(name: string, previous: readonly Component[]): boolean {
  const component = previous.find((candidate) => candidate.name === name && candidate.leftOut === undefined)
  return component !== undefined && ((component.files ?? 0) > 0 || component.mayBeEmpty !== true)
}

/** Returns the present `identity` of each path that is a directory. Passes on the failures of `Programs.run`. */
export function identitiesOf(
  paths: readonly string[],
  service: ServiceSettings,
  programs: Programs,
): ResultAsync<(string | undefined)[], Failure> {
  if (paths.length === 0) return okAsync([])

  return queryPaths([DESCRIPTIONS], paths, service.host, programs).map(([described]) =>
    paths.map((name) => described.get(name)?.identity),
  )
}

function parseDescriptions(records: readonly string[], paths: readonly string[]): Map<string, Description> {
  const entries = paths.map((name, index): [string, Description] => {
    const [realPath = '', identity = '', data = '', origin = ''] = records.slice(4 * index, 4 * index + 4)
    const description = {
      realPath: realPath === '' ? name : realPath,
      isEmptyVolume: isVolumePath(name) && data === '',
      origin,
    }
    return [name, identity === '' ? description : {...description, identity}]
  })
  return new Map(entries)
}
