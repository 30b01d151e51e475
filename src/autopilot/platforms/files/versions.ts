/** Finds the different versions of a file or folder in the backups of a service. Reads only their file lists. */

import {createHash} from 'node:crypto'
import {err, ok, safeTry, type ResultAsync} from 'neverthrow'
import type {Failure} from '../../../domain/failure.js'
import {bestReplicas, shortBackupId} from '../../backup/catalog/selection.js'
import {isExternalBackup} from '../../backup/external.js'
import {gapWarning, listBackups, reachableBackups, searchBackups} from '../../backup/lookup.js'
import type {Autopilot} from '../../core/autopilot.js'
import {isWithin} from '../../core/programs/paths.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import {targetsOf} from '../../core/settings/target.js'
import type {Backup} from '../../core/state/catalog-records.js'
import {anyReplica} from './replicas.js'
import {listFiles} from './restore-part.js'

export interface Version {
  /** The newest backup that has this version. */
  readonly backup: Backup
  readonly sizeBytes: number
  readonly isFolder: boolean
  /** Equal for equal contents. Based on sizes and modification times if the file list has no checksums. */
  readonly fingerprint: string
}

export interface Versions {
  /** Newest first. */
  readonly versions: readonly Version[]
  /** One for each backup that could not be searched. */
  readonly warnings: readonly string[]
}

interface VersionOptions {
  /** Ends the search early, because each backup takes a request. */
  readonly isLast?: (version: Version) => boolean
  /** True to continue with the snapshots that the owner made with restic itself. */
  readonly withExternal?: boolean
}

/** Lists the versions of an absolute path. Returns the failures of `searchBackups`, unless the owner has snapshots. */
export function findVersions(
  autopilot: Autopilot,
  service: ServiceSettings,
  path: string,
  {isLast, withExternal}: VersionOptions = {},
): ResultAsync<Versions, Failure> {
  return safeTry(async function* () {
    const snapshots = withExternal ? await ownersSnapshots(autopilot, service) : []
    const {backups, warnings} = yield* trustedBackups(autopilot, service).orElse((failed) =>
      failed.kind === 'not-found' && snapshots.length > 0 ? ok({backups: [], warnings: [] as string[]}) : err(failed),
    )
    const readReplica = anyReplica(autopilot, service, (text) => warnings.push(text))
    const versions: Version[] = []
    for (const backup of [...backups, ...snapshots]) {
      const read = await readReplica(backup, (replica) => versionIn(autopilot, service, replica, path))
      if (read.isErr()) {
        warnings.push(`cannot search the backup ${shortBackupId(backup.id)}: ${read.error.message}`)
        continue
      }

      const version = read.value
      if (version === undefined || versions.some(({fingerprint}) => fingerprint === version.fingerprint)) continue

      versions.push(version)
      if (isLast?.(version)) break
    }

    return ok({versions, warnings})
  })
}

/** Returns the backups that can be trusted as much as the one that a restore would use, newest first. */
function trustedBackups(autopilot: Autopilot, service: ServiceSettings) {
  return searchBackups(autopilot, service).map(({found, newest, unsearched}) => {
    const isAsTrusted = ({from, isUnauthenticated, state}: Backup): boolean =>
      state !== 'damaged' && from === newest.from && isUnauthenticated === newest.isUnauthenticated
    const backups = reachableBackups(autopilot, service, found).filter(isAsTrusted)
    return {backups, warnings: unsearched.map(gapWarning)}
  })
}

async function ownersSnapshots(autopilot: Autopilot, service: ServiceSettings): Promise<Backup[]> {
  const found: Backup[] = []
  for (const target of targetsOf(autopilot.settings, service)) {
    if (target.destination.backup.repository === undefined) continue

    found.push(...(await listBackups(autopilot, target, {withExternal: true}).unwrapOr([])))
  }

  return bestReplicas(found.filter(isExternalBackup))
}

/** Returns the version of a path in one backup, or undefined if it has no files there. Fails like `listFiles`. */
export function versionIn(
  autopilot: Autopilot,
  service: ServiceSettings,
  backup: Backup,
  path: string,
): ResultAsync<Version | undefined, Failure> {
  return listFiles(autopilot, service, backup, {paths: [path]}).map((listed) => {
    const files = listed.filter((file) => file.type !== 'directory' && isWithin(file.path, path))
    if (files.length === 0) return undefined

    const lines = files.map((file) =>
      JSON.stringify([file.path, file.link, file.sizeBytes, file.sha256 ?? file.modifiedAt]),
    )
    return {
      backup,
      sizeBytes: files.reduce((sum, file) => sum + (file.sizeBytes ?? 0), 0),
      isFolder: files[0]!.path !== path,
      fingerprint: createHash('sha256').update(lines.sort().join('\n')).digest('hex'),
    }
  })
}
