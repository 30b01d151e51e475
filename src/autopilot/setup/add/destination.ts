import fs from 'node:fs'
import path from 'node:path'
import {ok, type Result} from 'neverthrow'
import type {AppEnvironment} from '../../../config/locations.js'
import {fail, type Failure} from '../../../domain/failure.js'
import {homelab, prose} from '../../../domain/text/advice.js'
import {isResticFolder} from '../../core/backup-folder.js'
import {localPath} from '../../core/programs/paths.js'
import {hasPasswordInUrl, REPOSITORY_URL} from '../../core/settings/location.js'
import {generatedPasswordFiles} from '../../destinations/restic/login.js'

/** A destination that the user has entered. */
export interface DestinationAddress {
  /** A restic URL, a folder on this machine, or a Proxmox VE storage. */
  readonly key: 'repository' | 'root' | 'storage'
  readonly address: string
  /** The restic repository that needs the user's password: the URL, or one that exists in the folder. */
  readonly repository?: string
}

const STORAGE_NAME = /^[A-Za-z][\w.-]*$/
/** Matches `HOST:` or `SCHEME:`, but not the drive of a Windows path. */
const REMOTE_PREFIX = /^(?![A-Za-z]:[/\\])[^./\\~][^/\\]*:/

/** True if `parseDestination` takes the text for a folder on this machine. */
export function namesFolder(typed: string | undefined): boolean {
  return typed !== undefined && typed !== '' && !REMOTE_PREFIX.test(typed) && !STORAGE_NAME.test(typed)
}

/**
 * Decides whether a destination is a restic URL, a folder or a Proxmox VE storage, and finds an existing repository in
 * a folder. Fails with `usage` for a URL with a password, and for an address that restic does not understand.
 */
export function parseDestination(typed: string, environment: AppEnvironment): Result<DestinationAddress, Failure> {
  if (hasPasswordInUrl(typed)) {
    return fail(
      'usage',
      'the URL of the destination contains a password, which other users could see in the process list',
      {
        hint: prose`Put RESTIC_REST_USERNAME and RESTIC_REST_PASSWORD in a file, and pass it with --environment-file, as in: ${homelab`autopilot add copy URL --environment-file FILE`}`,
      },
    )
  }

  if (REPOSITORY_URL.test(typed)) return ok({key: 'repository', address: typed, repository: typed})
  if (STORAGE_NAME.test(typed)) return ok({key: 'storage', address: typed})
  if (REMOTE_PREFIX.test(typed)) {
    const url = `${/^https?:/.test(typed) ? 'rest' : 'sftp'}:${typed.replace(/^ssh:/, '')}`
    return fail('usage', `the destination ${typed} is neither a folder nor a restic URL`, {
      hint: `For a server, write e.g. ${url}. For a folder with that name, write ./${typed}`,
    })
  }

  return ok(folderDestination(localPath(typed, environment)))
}

/** Like `parseDestination`, for `--root`. A storage cannot hold file backups, so a plain name is a folder. */
export function parseRoot(typed: string, environment: AppEnvironment): Result<DestinationAddress, Failure> {
  return parseDestination(STORAGE_NAME.test(typed) ? `./${typed}` : typed, environment)
}

/** Returns the config key for the primary destination. `root` stands for the repository in its subfolder `restic`. */
export function rootSetting({address, repository}: DestinationAddress): {root: string} | {repository: string} {
  return repository === address ? {repository} : {root: address}
}

function folderDestination(address: string): DestinationAddress {
  const inner = path.join(address, 'restic')
  if (!isResticFolder(inner)) return {key: 'root', address, ...(isResticFolder(address) && {repository: address})}

  const hasGeneratedPassword = generatedPasswordFiles(inner).some((file) => fs.existsSync(file))
  return {key: 'root', address, ...(!hasGeneratedPassword && {repository: inner})}
}
