/** The `HOST:DIR` form of `restore --to`. */

import path from 'node:path'
import {ok, type Result} from 'neverthrow'
import {fail, type Failure} from '../../../domain/failure.js'
import {bracketedDestination, parseSshAddress} from '../../../domain/shell/ssh-address.js'
import type {RestoreCapabilities} from '../drivers/restorer.js'
import {isWithin, outermost} from '../programs/paths.js'
import type {RemoteHost} from '../programs/remote-host.js'
import type {ServiceSettings} from './settings.js'

/** As for scp, a colon after a slash belongs to a local path. A single letter is a Windows drive. */
const HOST_FOLDER = /^(?:sudo:\/\/)?((?:[^/\\:]+@)?\[[^/\]]+\]|[^/\\:]{2,}):(.*)$/s

/** Splits `HOST:DIR`. A relative folder starts in the home folder of the SSH login. Undefined for a local path. */
export function parseHostFolder(text: string): {readonly host: string; readonly folder: string} | undefined {
  const [, host, folder = ''] = HOST_FOLDER.exec(text) ?? []
  return host === undefined ? undefined : {host, folder: folder.replace(/^~(?=\/|$)/, '.') || '.'}
}

/** True if the value of `--to` names a folder on another machine. */
export function isHostFolder(text: string | undefined): boolean {
  return text !== undefined && HOST_FOLDER.test(text)
}

/** Returns the other machine on which the backups of a service can be restored to a folder, if there is one. */
export function folderHost({host}: ServiceSettings, {hasFiles, toFolder}: RestoreCapabilities): RemoteHost | undefined {
  return hasFiles && toFolder ? host : undefined
}

/**
 * Converts the value of `--to` to `RestoreTarget.target`. Fails with `usage` for any host but the service's own.
 * @param own see `folderHost`
 */
export function resolveTarget(typed: string, own: RemoteHost | undefined, cwd: string): Result<string, Failure> {
  const parsed = parseHostFolder(typed)
  if (parsed === undefined) return ok(path.resolve(cwd, typed))

  const localHint = 'For a local folder with a colon in its name, start the path with ./'
  if (own === undefined) {
    const reason = 'HOST:DIR needs a service whose files are backed up over SSH'
    return fail('usage', `cannot restore to ${parsed.host}: ${reason}`, {hint: localHint})
  }

  const address = parseSshAddress(own.destination)
  const name = bracketedDestination(address)
  const withoutUser = bracketedDestination({host: address.host})
  if (parsed.host === name || parsed.host === withoutUser) return ok(typed)
  return fail('usage', `cannot restore to ${parsed.host}: it is not the host of this service`, {
    hint: `Use ${name}:DIR. ${localHint}`,
  })
}

/**
 * Returns the value of `--to` to suggest for a new folder. The files of another machine go back to that machine,
 * preferably beside the originals, because the autopilot's own disk may be small and out of the user's reach.
 */
export function suggestedFolder(host: RemoteHost | undefined, paths: readonly string[], name: string): string {
  if (host === undefined) return `./${name}`

  const parent = path.posix.dirname(outermost(paths)[0] ?? '/')
  const isSystemFolder = parent === '/' || isWithin(parent, '/etc')
  const address = parseSshAddress(host.destination)
  // Another login may be able to write only to its home folder.
  const isRoot = host.sudo === true || address.user === 'root'
  const folder = isRoot && !isSystemFolder ? path.posix.join(parent, name) : name
  return `${bracketedDestination(address)}:${folder}`
}
