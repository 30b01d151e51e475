import fs from 'node:fs'
import path from 'node:path'
import {ok, safeTry, type ResultAsync} from 'neverthrow'
import {defined} from '../../../domain/defined.js'
import type {Failure} from '../../../domain/failure.js'
import {utf8Text} from '../../../domain/text/bytes.js'
import type {Autopilot} from '../../core/autopilot.js'
import {rcloneConfig, RcloneRemotes} from '../../core/programs/rclone.js'
import {repositoryAddress} from '../../core/settings/location.js'
import type {DestinationSettings} from '../../core/settings/settings.js'
import {repositoryLogin, type ResticLogin} from '../../destinations/restic/login.js'
import type {KitAccess} from './file.js'

const MAX_BYTES = 16_384

type Variables = Pick<KitAccess, 'files' | 'variables'>

/**
 * The address and credentials needed to access a destination from another machine. Either `folder` or `repository` is
 * set.
 */
type Access = Pick<KitAccess, 'folder' | 'password' | 'repository'> & Variables

/**
 * Returns the address and credentials of a destination. Omits the generated password of a local restic repository,
 * which is kept in a file beside that repository. Fails if a secret cannot be read.
 */
export function accessTo(autopilot: Autopilot, destination: DestinationSettings): ResultAsync<Access, Failure> {
  return safeTry(async function* () {
    const {backup} = destination
    const isRepository = repositoryAddress(backup) !== undefined
    const {repository = '', root = ''} = backup
    const address = isRepository && repository !== '' ? {repository} : {folder: root}
    const isRemote = isRepository && repository !== '' && !path.isAbsolute(repository)
    if (!isRepository || (!isRemote && backup.repositoryPassword === undefined)) return ok(address)

    const {RESTIC_PASSWORD: password, RESTIC_REPOSITORY: _, ...login} = yield* repositoryLogin(autopilot, destination)
    const file = repository.startsWith('rclone:') ? (await rcloneConfig(login, autopilot.programs)).file : undefined
    const variables = {...(file && {RCLONE_CONFIG: file}), ...login}
    return ok({...address, ...defined({password}), ...(isRemote && portableVariables(repository, variables))})
  })
}

/**
 * Exports a repository's environment variables for use on another machine. If a variable points to a small file, the
 * file is exported too. Unused remotes are removed from rclone's config file.
 */
export function portableVariables(repository: string, login: ResticLogin): Variables {
  const portable = withFiles(login)
  const config = portable.files?.['RCLONE_CONFIG']
  if (config === undefined) return portable

  const remotes = new RcloneRemotes(repository, login, config)
  return remotes.areKnown ? {...portable, files: {...portable.files, RCLONE_CONFIG: remotes.ownConfig()}} : portable
}

/**
 * Splits environment variables into plain values and files. If a variable holds the path of a small file, the file's
 * contents are returned instead of the path.
 */
function withFiles(login: ResticLogin): Variables {
  const entries = Object.entries(login).toSorted(([a], [b]) => a.localeCompare(b, 'en'))
  const files = entries.flatMap(([name, value]) => {
    const text = smallText(value)
    return text === undefined ? [] : [[name, text] as const]
  })
  const variables = entries.filter(([name]) => !files.some(([other]) => other === name))
  return {
    ...(variables.length > 0 && {variables: Object.fromEntries(variables)}),
    ...(files.length > 0 && {files: Object.fromEntries(files)}),
  }
}

/**
 * Returns the path and text of an env file that sets these variables on another machine. If a variable points to a
 * file, as `RCLONE_CONFIG` does, a copy of that file is returned too.
 */
export function environmentFiles(
  file: string,
  {files = {}, variables = {}}: Variables,
): {path: string; text: string}[] {
  const named = Object.keys(files).map((name) => [name, `./${path.basename(file)}-${name}`] as const)
  const lines = [...Object.entries(variables), ...named].map(([name, value]) => `${name}=${quoted(value)}\n`)
  return [
    {path: file, text: lines.join('')},
    ...Object.entries(files).map(([name, text]) => ({path: `${file}-${name}`, text})),
  ]
}

/**
 * Quotes a value for an environment file. That format has no escapes, so this picks a quote character that does not
 * occur in the value.
 */
function quoted(value: string): string {
  const quote = ["'", '`', '"'].find((candidate) => !value.includes(candidate)) ?? ''
  return `${quote}${value}${quote}`
}

/** Reads a certificate, key or other small file. Returns undefined for large files, such as the system's CA bundle. */
export function smallText(file: string | undefined): string | undefined {
  if (file === undefined || !path.isAbsolute(file)) return undefined

  try {
    const stats = fs.statSync(file)
    return stats.isFile() && stats.size <= MAX_BYTES ? utf8Text(fs.readFileSync(file)) : undefined
  } catch {
    return undefined
  }
}
