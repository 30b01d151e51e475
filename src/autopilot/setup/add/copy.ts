import {createHash, randomBytes} from 'node:crypto'
import fs from 'node:fs'
import path from 'node:path'
import {ok, safeTry, type Result} from 'neverthrow'
import {secretsFolder, type AppEnvironment} from '../../../config/locations.js'
import {fail, type Failure} from '../../../domain/failure.js'
import {Secret} from '../../../domain/text/secret.js'
import type {Autopilot} from '../../core/autopilot.js'
import {GUESTS_IN_RESTIC} from '../../backup/catalog/forecast.js'
import type {Async} from '../../core/drivers/payload.js'
import {adoptCommand, openMarkedFolder} from '../../destinations/marker.js'
import {ensureRepository, findRepository, locate} from '../../destinations/restic/open.js'
import {existingText} from '../../config/load.js'
import {writeSecret} from '../../config/save.js'
import {AutopilotInventory} from '../../platforms/proxmox/discovery.js'
import {validName} from '../../core/settings/known-guest.js'
import {hasPasswordInUrl, repositoryAddress} from '../../core/settings/location.js'
import type {AutopilotSettings, BackupSettings, DestinationSettings} from '../../core/settings/settings.js'
import {copyTargets, destinationsOf, isInCluster} from '../../core/settings/target.js'
import {backupFolders} from '../../platforms/files/backup-folders.js'
import {isFolderResponsive, isSameAddress} from '../../core/backup-folder.js'
import {checkSeparate, checkWritable, isSameDisk, localPath} from './folders.js'
import {checkGuestCopies} from './guest-copies.js'

/**
 * How old the newest backup on a removable disk may be before it counts as overdue. It assumes that the disk is
 * connected about once a week.
 */
export const REMOVABLE_MAX_AGE = '10d'

const EXISTING_REPOSITORY = 'The destination already has a restic repository. Pass its password with --password-file'

/** The address of a destination for backup copies. `key` is the config key that the address is written under. */
export interface CopyAddress {
  readonly key: 'repository' | 'root' | 'storage'
  readonly address: string
}

/**
 * Decides whether a destination entered by the user is a restic URL, a folder or a Proxmox VE storage. Fails with
 * `usage` if a URL contains a password.
 */
export function parseDestination(typed: string, environment: AppEnvironment): Result<CopyAddress, Failure> {
  if (hasPasswordInUrl(typed)) {
    return fail(
      'usage',
      'the URL of the destination contains a password, which other users could see in the process list',
      {
        hint: 'Put RESTIC_REST_USERNAME and RESTIC_REST_PASSWORD in a file, and use: homelab autopilot add copy URL --environment-file FILE',
      },
    )
  }

  if (/^[a-z\d]+:/.test(typed)) return ok({key: 'repository', address: typed})
  if (/^[A-Za-z][\w.-]*$/.test(typed)) return ok({key: 'storage', address: typed})
  return ok({key: 'root', address: localPath(typed, environment)})
}

/**
 * Returns the default name for a new destination: the name of its folder or storage, or the repository type, such as
 * `sftp`.
 */
export function destinationName({address, key}: CopyAddress): string {
  return validName(key === 'repository' ? address.split(':')[0]! : path.basename(address), 'copy')
}

export function newRepositoryPassword(): Secret {
  return new Secret(randomBytes(24).toString('base64url'))
}

/**
 * The generated password for a backup destination that is still being added. It is saved for retries, because a failed
 * attempt may already have created the repository with this password.
 */
export class PendingPassword {
  readonly value: Secret
  readonly #file: string

  constructor(
    address: string,
    private readonly environment: AppEnvironment,
  ) {
    const id = createHash('sha256').update(address).digest('hex').slice(0, 16)
    this.#file = path.join(secretsFolder(environment), `autopilot-pending-${id}`)
    const earlier = existingText(this.#file)?.trim()
    this.value = earlier ? new Secret(earlier) : newRepositoryPassword()
  }

  save(): void {
    writeSecret(this.#file, this.value.reveal(), this.environment)
  }

  remove(): void {
    fs.rmSync(this.#file, {force: true})
  }
}

/** Fails with `already-exists` if the config file has a destination at this address. */
export function checkNewAddress(settings: AutopilotSettings, {address}: CopyAddress): Result<void, Failure> {
  const same = destinationsOf(settings).find(({backup}) =>
    [backup.root, repositoryAddress(backup), backup.storage].some((other) => isSameAddress(address, other)),
  )
  if (same === undefined) return ok()
  const use = same.isPrimary ? 'holds the primary backups' : `is the destination ${same.name}`
  return fail('already-exists', `${address} already ${use}`, {hint: 'Choose another disk, server or storage'})
}

/** Returns a warning if a folder for backup copies is on the system disk, or shares a disk with another destination. */
export async function sharedDiskWarning(
  folder: string,
  name: string,
  settings: AutopilotSettings,
): Promise<string | undefined> {
  const others = destinationsOf(settings).filter((other) => other.name !== name)
  const disks = others.map((other) => ({
    folder: folderOf(other.backup),
    label: `the same disk as ${other.isPrimary ? 'the primary backups' : other.name}`,
  }))
  for (const disk of [...disks, {folder: '/', label: 'the system disk'}]) {
    if (disk.folder === undefined || !(await isFolderResponsive(disk.folder)) || !isSameDisk(folder, disk.folder))
      continue
    return `${folder} is on ${disk.label}, so the copies would be lost too if that disk fails. If you meant to use a different disk, mount it there and run: ${adoptCommand({name})}`
  }

  return undefined
}

/**
 * Checks that a destination can store backup copies, and initializes it unless the autopilot is in read-only mode.
 * Fails with:
 * - `not-found` if the folder or storage is missing
 * - `permission` if the folder is read-only
 * - `refused` if the disk is not mounted
 * - the failures of `checkSeparate` and restic
 */
export function prepareDestination(autopilot: Autopilot, destination: DestinationSettings): Async<void> {
  const {backup} = destination
  const create = autopilot.installation.folderUse === 'create'
  const folder = folderOf(backup)
  const repository = repositoryAddress(backup)
  return safeTry(async function* () {
    if (backup.storage !== undefined) {
      const cluster = await autopilot.cluster()
      const found = await cluster.asyncAndThen((pve) => pve.service(AutopilotInventory).draft(backup.storage))
      const asFolder = `If you meant a folder, use ./${backup.storage}`
      yield* found.mapErr((failed) => ({...failed, hint: [asFolder, failed.hint].filter(Boolean).join('. ')}))
    }

    if (repository !== undefined) yield* await autopilot.programs.run({command: 'restic', args: ['version']})
    if (folder !== undefined) {
      yield* openMarkedFolder(folder, destination, autopilot, {create: false})
      yield* checkConnected(folder)
      yield* checkWritable(folder)
      const folders = await backupFolders({backup, copies: []})
      for (const service of autopilot.settings.services) yield* await checkSeparate(service, folders, autopilot)
      yield* openMarkedFolder(folder, destination, autopilot, {create})
    }

    if (repository !== undefined) {
      const site = yield* locate(autopilot, destination, repository, create)
      const opened = yield* create ? ensureRepository(autopilot, site) : findRepository(autopilot, site)
      // If the restic repository already exists, read from it to check that the password is right.
      if (opened !== undefined) yield* opened.repository.identify()
    }

    return ok()
  }).mapErr((failed) => (failed.message.includes('wrong password') ? {...failed, hint: EXISTING_REPOSITORY} : failed))
}

/**
 * Fails with `not-found` if a destination folder is missing and would be created on the system disk. That usually means
 * that the intended disk is not mounted.
 */
function checkConnected(folder: string): Result<void, Failure> {
  if (fs.existsSync(folder) || !isSameDisk(folder, '/')) return ok()
  return fail('not-found', `${folder} does not exist`, {hint: 'Mount its disk or create the folder, and try again'})
}

function folderOf({repository, root}: BackupSettings): string | undefined {
  return repository !== undefined && path.isAbsolute(repository) ? repository : root
}

/**
 * Tests and prepares a new backup destination, and returns a success message. Passes on the failures of
 * `checkGuestCopies` and `prepareDestination`.
 */
export function testCopy(
  command: {warning(text: string): Promise<void>},
  autopilot: Autopilot,
  {address, isDeployed, key, name}: CopyAddress & {readonly name: string; readonly isDeployed: boolean},
  isDryRun: boolean,
): Async<string> {
  const destination = autopilot.settings.copies.find((candidate) => candidate.name === name)!
  return safeTry(async function* () {
    const guests = autopilot.settings.services.filter((service) => service.backup && isInCluster(service))
    const isRestic = key !== 'storage' && destination.backup.backend === 'restic'
    if (isRestic && copyTargets({copies: [destination]}, guests).length > 0) await command.warning(GUESTS_IN_RESTIC)
    // Check that this machine can read the guest backups that are to be copied. That is irrelevant if the autopilot is
    // deployed in a container, because the container makes the copies.
    if (!isDeployed) yield* checkGuestCopies(autopilot, destination)
    yield* prepareDestination(autopilot, destination)
    const warning = key === 'root' ? await sharedDiskWarning(address, name, autopilot.settings) : undefined
    if (warning !== undefined) await command.warning(warning)
    return ok(`${address} is ${isDryRun ? 'reachable' : 'ready for copies'}`)
  })
}
