import {ok, safeTry} from 'neverthrow'
import {homelab, prose, type Prose} from '../../../../domain/text/advice.js'
import {formatSize} from '../../../../domain/text/size.js'
import {formatTimeWithZone} from '../../../../domain/time/format.js'
import {shortBackupId} from '../../../backup/catalog/selection.js'
import {quotedPath} from '../../../backup/changes/wording.js'
import type {RestoreRequest} from '../../../core/drivers/restorer.js'
import {findVersions, versionIn, type Version} from '../versions.js'
import type {Context} from './steps.js'

/**
 * Returns advice for a restore of one path that changed nothing: the newest backup in which the path differs, with the
 * command. Returns no lines if the search fails, because the restore itself has succeeded.
 */
export function otherVersionLines({autopilot, service}: Context, request: RestoreRequest): Promise<Prose[]> {
  const {backup, inPlace, missing, part} = request
  const [path = '/', ...others] = missing ?? [part?.path]
  if (path === '/' || others.length > 0) return Promise.resolve([])
  return safeTry(async function* () {
    const current = yield* versionIn(autopilot, service, backup, path)
    // Someone who looks for missing files in a folder does not want to replace the whole folder.
    if (current === undefined || (current.isFolder && !inPlace)) return ok([])

    const differs = ({fingerprint}: Version): boolean => fingerprint !== current.fingerprint
    const {versions, warnings} = yield* findVersions(autopilot, service, path, {isLast: differs})
    const other = versions.find(differs)
    if (other === undefined) return ok([...warnings, `found no other version of ${quotedPath(path)}`])

    const {id, time} = other.backup
    const details = `${formatTimeWithZone(time)}, ${formatSize(other.sizeBytes)}`
    const command = homelab`autopilot restore ${service.name} --in-place --backup ${shortBackupId(id)} --path ${path}`
    return ok([
      ...warnings,
      `the newest backup with another version is ${shortBackupId(id)} (${details})`,
      prose`to restore that version: ${command}`,
    ])
  }).unwrapOr([])
}
