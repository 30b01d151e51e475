import {ok, safeTry} from 'neverthrow'
import {shellWord} from '../../../domain/text/shell-words.js'
import type {Async} from '../../core/drivers/payload.js'
import {isWithin, query} from '../../core/programs/paths.js'
import type {Programs} from '../../core/programs/program.js'
import type {Component} from '../../core/settings/component.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import {disksOf} from './mounts.js'
import type {Selection} from './selection.js'
import {locateMounts} from './usual-disk.js'

/**
 * Shell script that prints three records for each path:
 * 1. its real path
 * 2. its inode and birth time, if it is a directory
 * 3. the name of one file in it, if it is a Docker volume
 * The device number is left out, because it can change with every boot.
 */
const DESCRIBE = `for path; do
printf '%s\\0' "$(readlink -f -- "$path")" "$([ -d "$path" ] && stat -L -c '%i:%W' -- "$path")"
printf '%s\\0' "$(case $path in */volumes/*/_data) find "$path" ! -type d -print -quit ;; esac)"
done 2>/dev/null`

const VOLUME = /\/volumes\/[^/]+\/_data$/

interface Description {
  readonly realPath: string
  /** Identifies a directory by its inode and creation time. Absent for a file. */
  readonly identity?: string
  readonly isEmptyVolume: boolean
}

export interface Roots {
  readonly components: readonly Component[]
  /** The backed-up paths, with symbolic links resolved. */
  readonly realPaths: readonly string[]
}

/**
 * Returns one backup component (a separately tracked part of the backup) for each backed-up path. A disk that is
 * mounted below such a path gets its own component, because it can go missing on its own. Passes on the failures of
 * `Programs.run`.
 * @param previous the components of the previous backup
 */
export function rootComponents(
  service: ServiceSettings,
  {exclude, excludedPaths, paths}: Selection,
  previous: readonly Component[],
  programs: Programs,
): Async<Roots> {
  return safeTry(async function* () {
    const isInner = (file: string): boolean =>
      !paths.includes(file) &&
      paths.some((root) => isWithin(file, root)) &&
      ![...excludedPaths, ...exclude].some((excluded) => isWithin(file, excluded))
    const disks = yield* disksOf(service.host, paths, programs)
    const mountPoints = [...disks.mounted, ...disks.missing].filter((disk) => isInner(disk))
    // A disk that is not in /etc/fstab leaves only an empty directory behind when it is unmounted.
    const former = previous.map(({name}) => name).filter((name) => isInner(name) && wasUsed(name, previous))
    const inner = [...new Set([...mountPoints, ...former])]
    const described = yield* describe([...paths, ...inner], service, programs)
    const realPathOf = (name: string): string => described.get(name)?.realPath ?? name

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
      const disk = disks.missing.find((mountPoint) => isWithin(name, mountPoint))
      const onMountPoint = disk === name ? 'there' : `on ${disk}`
      return {
        name,
        ...(isLink && {paths: [name, target]}),
        ...(identity !== undefined && {identity}),
        ...(usualDisk !== undefined && {mountPoint: usualDisk}),
        ...((isLinkTarget || isUnused) && {mayBeEmpty: true}),
        ...(disk !== undefined && {
          problem: `no disk is mounted ${onMountPoint}, although /etc/fstab has one`,
          remedy: `mount ${shellWord(disk)}`,
        }),
      }
    }

    const locations = yield* locateMounts([...described.keys()], service.host, programs)
    const directories = inner.filter(
      (name) => mountPoints.includes(name) || described.get(name)?.identity !== undefined,
    )
    return ok({
      components: [...paths, ...directories].map((name) => componentOf(name)),
      realPaths: paths.map((root) => realPathOf(root)),
    })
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

function describe(
  paths: readonly string[],
  {host}: ServiceSettings,
  programs: Programs,
): Async<ReadonlyMap<string, Description>> {
  return query(DESCRIBE, ['sh', ...paths], host, programs).map((records) => {
    const entries = paths.map((name, index): [string, Description] => {
      const [realPath = '', identity = '', anyFile = ''] = records.slice(3 * index, 3 * index + 3)
      const description = {
        realPath: realPath === '' ? name : realPath,
        isEmptyVolume: VOLUME.test(name) && anyFile === '',
      }
      return [name, identity === '' ? description : {...description, identity}]
    })
    return new Map(entries)
  })
}
