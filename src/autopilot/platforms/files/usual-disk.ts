/** Keeps a restore from writing below the mount point of a disk that is not mounted, also if /etc/fstab lacks it. */

import {ok, okAsync, type ResultAsync} from 'neverthrow'
import {fail, type Failure} from '../../../domain/failure.js'
import {homelab, inSequence, prose, type Advice} from '../../../domain/text/advice.js'
import {shortBackupId} from '../../backup/catalog/selection.js'
import {problemOf} from '../../backup/catalog/verdict.js'
import {quotedPath} from '../../backup/changes/wording.js'
import {knownBackups} from '../../backup/lookup.js'
import type {Autopilot} from '../../core/autopilot.js'
import type {RestoreRequest} from '../../core/drivers/restorer.js'
import {HOST_PROCESS, mountOf, parseMounts} from '../../core/programs/mountinfo.js'
import {isWithin, overlaps} from '../../core/programs/paths.js'
import type {Programs} from '../../core/programs/program.js'
import {queryPaths, type PathQuery} from '../../core/programs/queries.js'
import type {RemoteHost} from '../../core/programs/remote-host.js'
import type {Component} from '../../core/settings/component.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import {primaryTarget} from '../../core/settings/target.js'
import type {Context} from './in-place/steps.js'

/** Prints the real paths, and then the mount table. Entering each path first triggers an automount. */
const LOCATE = `for path; do (cd -- "$path"); printf '%s\\0' "$(readlink -m -- "$path")"; done 2>/dev/null
cat ${HOST_PROCESS}/mounts 2>/dev/null; printf '\\0'`

interface Location {
  readonly realPath: string
  /** Absent on the root filesystem, and if the host has no mount table. */
  readonly mountPoint: string | undefined
}

/** The filesystem of each path, which need not exist. */
export const LOCATIONS: PathQuery<ReadonlyMap<string, Location>> = {
  script: LOCATE,
  parse(records, paths) {
    const mounts = parseMounts(records.at(-1) ?? '').filter(({point}) => point !== '/')
    const entries = paths.map((path, index): [string, Location] => {
      const realPath = records[index] || path
      return [path, {realPath, mountPoint: mountOf(realPath, mounts)?.point}]
    })
    return new Map(entries)
  },
}

/** Asks a host for `LOCATIONS`. Passes on the failures of `Programs.run`. */
export function locateMounts(
  paths: readonly string[],
  host: RemoteHost | undefined,
  programs: Programs,
): ResultAsync<ReadonlyMap<string, Location>, Failure> {
  return queryPaths([LOCATIONS], paths, host, programs).map(([locations]) => locations)
}

/**
 * Fails with `refused` if a restore would write to a folder whose filesystem is no longer mounted. The last backup
 * without a problem tells where it was mounted. A new disk on the same mount point is accepted.
 * @param roots the current folders of the service; empty if they are unknown
 */
export function checkUsualDisks(
  {autopilot, service}: Context,
  request: RestoreRequest,
  roots: readonly string[],
): ResultAsync<void, Failure> {
  const {allowsOtherDisk, backup, missing, part, undo} = request
  if (allowsOtherDisk || undo !== undefined) return okAsync()

  const chosen = missing ?? [part?.path ?? '/']
  const isWritten = ({name}: Component): boolean =>
    (roots.length === 0 || roots.some((root) => isWithin(name, root))) && chosen.some((path) => overlaps(path, name))
  return findMissingDisk(autopilot, service, isWritten, backup).andThen((found) => {
    if (found === undefined) return ok()

    const {disk, mountPoint, name} = found
    return fail('refused', `cannot restore ${quotedPath(name)}: its disk is not mounted on ${quotedPath(disk)}`, {
      hint: prose`Mount the disk. If it is gone for good, and the files belong on the filesystem of ${quotedPath(mountPoint)}: ${overrideCommand(service.name, request)}`,
    })
  })
}

/**
 * Finds a source that is on `mountPoint` instead of its usual `disk`. Passes on the failures of `Programs.run`.
 * @param fallback tells the usual disks if every known backup has a problem. Default: the newest backup.
 */
export function findMissingDisk(
  autopilot: Autopilot,
  service: ServiceSettings,
  isSelected: (component: Component) => boolean = () => true,
  fallback?: RestoreRequest['backup'],
): ResultAsync<{name: string; disk: string; mountPoint: string} | undefined, Failure> {
  const known = knownBackups(autopilot, primaryTarget(autopilot.settings, service))
  const usual = known.find((other) => problemOf(other) === undefined) ?? fallback ?? known[0]
  const mounted =
    usual?.components?.filter((component) => component.mountPoint !== undefined && isSelected(component)) ?? []
  if (mounted.length === 0) return okAsync(undefined)

  const names = mounted.map(({name}) => name)
  return locateMounts(names, service.host, autopilot.programs).map((locations) => {
    for (const {mountPoint: disk = '/', name} of mounted) {
      const {mountPoint = '/', realPath} = locations.get(name)!
      if (isWithin(realPath, disk) && !isWithin(mountPoint, disk)) return {name, disk, mountPoint}
    }

    return undefined
  })
}

function overrideCommand(service: string, {backup, inPlace, missing, part}: RestoreRequest): Advice {
  const mode = inPlace ? ['--in-place'] : []
  const paths = missing ?? [part?.path ?? '/']
  const [first, ...others] = paths.map((path) => {
    const selection = path === '/' ? [] : ['--path', path]
    return homelab`autopilot restore ${service} --backup ${shortBackupId(backup.id)} ${mode} ${selection} --allow-other-disk`
  })
  return inSequence(first!, ...others)
}
