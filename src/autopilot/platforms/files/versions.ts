/** Finds the different versions of a file or folder in the backups of a service. Reads only their file lists. */

import {createHash} from 'node:crypto'
import {ok, safeTry, type ResultAsync} from 'neverthrow'
import type {Failure} from '../../../domain/failure.js'
import {shortBackupId} from '../../backup/catalog/selection.js'
import {gapWarning, searchBackups} from '../../backup/lookup.js'
import type {Autopilot} from '../../core/autopilot.js'
import {isWithin} from '../../core/programs/paths.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import type {Backup} from '../../core/state/catalog-records.js'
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

/**
 * Lists the versions of an absolute path. Returns the failures of `searchBackups`.
 * @param isLast ends the search early, because each backup takes a request
 */
export function findVersions(
  autopilot: Autopilot,
  service: ServiceSettings,
  path: string,
  isLast: (version: Version) => boolean = () => false,
): ResultAsync<Versions, Failure> {
  return safeTry(async function* () {
    const {found, newest, unsearched} = yield* searchBackups(autopilot, service)
    const isAsTrusted = ({from, isUnauthenticated, state}: Backup): boolean =>
      state !== 'damaged' && from === newest.from && isUnauthenticated === newest.isUnauthenticated
    const searched = new Set<string>()
    const versions: Version[] = []
    const warnings = unsearched.map(gapWarning)
    for (const backup of found.filter(isAsTrusted).sort((a, b) => b.time - a.time)) {
      if (searched.has(backup.run)) continue

      const read = await versionIn(autopilot, service, backup, path)
      if (read.isErr()) {
        warnings.push(`cannot search the backup ${shortBackupId(backup.id)}: ${read.error.message}`)
        continue
      }

      searched.add(backup.run)
      const version = read.value
      if (version === undefined || versions.some(({fingerprint}) => fingerprint === version.fingerprint)) continue

      versions.push(version)
      if (isLast(version)) break
    }

    return ok({versions, warnings})
  })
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
