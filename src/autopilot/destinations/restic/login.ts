import {randomUUID} from 'node:crypto'
import fs from 'node:fs'
import path from 'node:path'
import {ok, safeTry, type Result, type ResultAsync} from 'neverthrow'
import {fail, type Failure} from '../../../domain/failure.js'
import {homelab, prose} from '../../../domain/text/advice.js'
import type {Autopilot} from '../../core/autopilot.js'
import {isStorageLogin, withoutOtherStorages} from '../../core/programs/environment.js'
import type {Programs} from '../../core/programs/program.js'
import {rcloneConfig, RcloneRemotes} from '../../core/programs/rclone.js'
import {repositoryAddress, withoutLogin} from '../../core/settings/location.js'
import type {DestinationSettings} from '../../core/settings/settings.js'
import {openMarkedFolder} from '../marker.js'
import {codeOf, SharedFolder} from '../shared-folder.js'
import {RepositoryFolder} from './folder.js'

const MAX_PASSWORD_BYTES = 4096
const PASSWORD_INSIDE = 'homelab.password'
/**
 * The pack file size for remote repositories; restic's default is 16 MiB. Verification starts one restic process per
 * pack file, so fewer, larger files save CPU time.
 */
const REMOTE_PACK_MIB = 64
const DEFAULT_PACK_MIB = 16
/**
 * Limits restic's connections to S3 to save memory. restic holds one pack in memory per connection, and opens five by
 * default.
 */
export const S3_CONNECTION_LIMIT = ['-o', 's3.connections=2']

/**
 * The environment variables with which restic opens a repository. The address is passed this way too, because it may
 * contain credentials, and any local user can read command-line arguments.
 */
export type ResticLogin = Readonly<Record<string, string>>

/**
 * Returns the address and credentials of a destination's restic repository. For a local repository without a configured
 * password, one is generated and stored next to it. Anyone who has the disk can then read the backups, as with plain
 * archives.
 *
 * Fails with `config-invalid` if the destination has no repository or the password is missing. New copies of encrypted
 * backups get no generated password without `encrypt: false`.
 */
export function repositoryLogin(
  autopilot: Autopilot,
  destination: DestinationSettings,
): ResultAsync<ResticLogin, Failure> {
  return safeTry(async function* () {
    const {backup} = destination
    const address = repositoryAddress(backup)
    if (address === undefined) return fail('config-invalid', `${destination.name} has no restic repository`)

    const {installation, programs} = autopilot
    const variables =
      backup.variables === undefined
        ? await variablesFromShell(address, installation.storageVariables ?? {}, programs)
        : withoutOtherStorages(address, yield* backup.variables())
    const login = (password: string): ResticLogin => ({
      ...variables,
      RESTIC_PASSWORD: password,
      RESTIC_REPOSITORY: address,
    })
    if (backup.repositoryPassword !== undefined) return ok(login((yield* await backup.repositoryPassword()).reveal()))

    const folder = RepositoryFolder.of(backup)
    if (folder === undefined) {
      return fail('config-invalid', `missing password for the repository ${withoutLogin(address)}`, {
        hint: 'Add backup.repository_password_file or backup.repository_password_command',
      })
    }

    yield* openMarkedFolder(folder.root, destination, autopilot, {create: true})
    const hasRepository = yield* folder.hasRepository()
    if (destination.lacksEncryption && !hasRepository) {
      return fail('config-invalid', `the backups are encrypted, but new copies in ${destination.name} would not be`, {
        hint: prose`Add repository_password_file to ${destination.name} in backup.copies, or "encrypt: false" to allow readable copies: ${homelab`autopilot edit`}`,
      })
    }

    return generatedPassword(folder, address, hasRepository).map(login)
  })
}

/**
 * Selects only the environment variables that a repository needs, because the shell may also hold unrelated
 * credentials.
 * @param programs used to ask rclone where its config file is, unless a variable names it
 */
export async function variablesFromShell(
  repository: string,
  shell: ResticLogin,
  programs: Programs,
): Promise<ResticLogin> {
  const variables = withoutOtherStorages(repository, shell)
  if (!repository.startsWith('rclone:') || !Object.keys(variables).some(isStorageLogin)) return variables

  const remotes = new RcloneRemotes(repository, variables, (await rcloneConfig(variables, programs)).text)
  return Object.fromEntries(Object.entries(variables).filter(([name]) => !isStorageLogin(name) || remotes.needs(name)))
}

/**
 * Returns the typical size in bytes of the pack files that a restic command reads. For `restic copy`, these are the
 * source repository's pack files.
 */
export function packBytes({RESTIC_FROM_REPOSITORY: source, RESTIC_PACK_SIZE: size}: ResticLogin): number {
  const isFromLocal = source !== undefined && path.isAbsolute(source)
  return ((isFromLocal ? undefined : Number(size)) || DEFAULT_PACK_MIB) * 2 ** 20
}

/** Returns the path of the file with a repository's generated password, for use in messages. */
export function passwordFile(address: string): string {
  const [inside, beside] = generatedPasswordFiles(address)
  return fs.existsSync(inside) || isMountPoint(address) ? inside : beside
}

/** Returns both paths at which a local repository may have its generated password. */
export function generatedPasswordFiles(address: string): readonly [inside: string, beside: string] {
  return [path.join(address, PASSWORD_INSIDE), `${address}.password`]
}

function generatedPassword(folder: RepositoryFolder, address: string, hasRepository: boolean): Result<string, Failure> {
  const parent = path.dirname(`${address}.password`)
  const nameBeside = path.basename(`${address}.password`)
  try {
    const inside = folder.within([], (repository) => readPassword(repository, PASSWORD_INSIDE))
    if (inside !== undefined) return ok(inside)

    const beside = SharedFolder.open(parent)?.closeAfter((opened) => readPassword(opened, nameBeside))
    if (beside !== undefined) {
      if (isMountPoint(address)) copyInside(folder, beside)
      return ok(beside)
    }

    if (hasRepository) {
      return fail(
        'config-invalid',
        `the password file of the repository ${address} is missing: ${passwordFile(address)}`,
        {
          hint: 'Copy the password file from the previous location of the repository, or set repository_password_file',
        },
      )
    }

    if (isMountPoint(address)) return ok(folder.creating([], (repository) => generate(repository, PASSWORD_INSIDE)))

    fs.mkdirSync(parent, {recursive: true, mode: 0o700})
    return ok(SharedFolder.create(parent).closeAfter((created) => generate(created, nameBeside)))
  } catch (error) {
    const kind = codeOf(error) === 'ENOSPC' ? 'no-capacity' : 'refused'
    return fail(kind, `cannot access the password of ${address}: ${(error as Error).message}`)
  }
}

function readPassword(folder: SharedFolder, name: string): string | undefined {
  return folder.stat(name) && folder.readText(name, MAX_PASSWORD_BYTES).trim()
}

function generate(folder: SharedFolder, name: string): string {
  const password = randomUUID()
  folder.createText(name, `${password}\n`)
  return password
}

function copyInside(folder: RepositoryFolder, password: string): void {
  try {
    folder.within([], (repository) => repository.createText(PASSWORD_INSIDE, `${password}\n`))
  } catch {
    // Ignore write errors, because this extra copy of the repository password is optional and the disk might be full or
    // read-only.
  }
}

/** True if a folder is on a different filesystem than its parent. */
function isMountPoint(folder: string): boolean {
  const device = (name: string): number | undefined => (fs.existsSync(name) ? fs.statSync(name).dev : undefined)
  const own = device(folder)
  return own !== undefined && own !== device(path.dirname(folder))
}

/** Adds the default pack size to the environment variables for a remote repository, unless the user has set one. */
export function withDefaults(login: ResticLogin, address: string): ResticLogin {
  return path.isAbsolute(address) ? login : {RESTIC_PACK_SIZE: String(REMOTE_PACK_MIB), ...login}
}
