import {createHash, randomBytes} from 'node:crypto'
import fs from 'node:fs'
import path from 'node:path'
import {ok, type Result} from 'neverthrow'
import {secretsFolder, type AppEnvironment} from '../../../config/locations.js'
import {KEEP_RULES, keepsAll, type Retention} from '../../../domain/backup/retention.js'
import {defined} from '../../../domain/defined.js'
import {fail, type Failure} from '../../../domain/failure.js'
import {homelab, prose, type Advice} from '../../../domain/text/advice.js'
import {Secret} from '../../../domain/text/secret.js'
import {existingText} from '../../config/load.js'
import {writeSecret} from '../../config/save.js'
import type {Autopilot} from '../../core/autopilot.js'
import {DISK_FOLDER, isResticFolder, isSameAddress} from '../../core/backup-folder.js'
import {validName} from '../../core/settings/known-guest.js'
import {repositoryAddress} from '../../core/settings/location.js'
import type {AutopilotSettings, ServiceSettings} from '../../core/settings/settings.js'
import {destinationsOf, isEncrypted} from '../../core/settings/target.js'
import {hasArchives} from '../../platforms/files/backup-folders.js'
import type {DestinationAddress} from './destination.js'

/**
 * How old the newest backup on a removable disk may be before it counts as overdue. It assumes that the disk is
 * connected about once a week.
 */
export const REMOVABLE_MAX_AGE = '10d'

/**
 * Returns the default name for a new destination: the name of its folder or storage, or the repository type, such as
 * `sftp`.
 */
export function destinationName({address, key}: DestinationAddress): string {
  if (key === 'repository') return validName(address.split(':')[0]!, 'copy')

  const folder = path.basename(address) === DISK_FOLDER ? path.dirname(address) : address
  return validName(path.basename(folder), 'copy')
}

/**
 * Decides whether a new destination is encrypted. Without flags, a folder is encrypted if the backups are. Fails with
 * `usage` if the flags ask for the impossible, and with `conflict` if that default would hide readable copies.
 */
export function shouldEncrypt(
  {address, key, repository}: DestinationAddress,
  flags: {readonly encrypt?: boolean | undefined; readonly 'password-file'?: string | undefined},
  {backup}: AutopilotSettings,
): Result<boolean, Failure> {
  const hasPassword = repository !== undefined || flags['password-file'] !== undefined
  if (hasPassword && flags.encrypt === false) {
    return fail(
      'usage',
      '--no-encrypt works only for a folder without a restic repository, and not with --password-file',
    )
  }

  const isAsked = hasPassword || flags.encrypt === true
  if (key === 'storage') return isAsked ? fail('usage', `cannot encrypt the Proxmox VE storage ${address}`) : ok(false)
  if (isAsked || flags.encrypt === false || !isEncrypted(backup)) return ok(isAsked)
  if (!hasReadableCopies(address)) return ok(true)
  return fail('conflict', `the backups are encrypted, but ${address} already has unencrypted copies`, {
    hint: prose`Choose an empty folder. To go on with the unencrypted copies: ${homelab`autopilot add copy ${address} --no-encrypt`}`,
  })
}

function hasReadableCopies(folder: string): boolean {
  return isResticFolder(path.join(folder, 'restic')) || hasArchives(folder)
}

function newRepositoryPassword(): Secret {
  return new Secret(randomBytes(24).toString('base64url'))
}

/**
 * The generated password for a backup destination that is still being added. It is saved for retries, because a failed
 * attempt may already have created the repository with this password.
 */
export class PendingPassword {
  readonly value: Secret
  /** True if an earlier attempt has saved the password. */
  readonly isSaved: boolean
  private readonly file: string

  constructor(
    address: string,
    private readonly environment: AppEnvironment,
  ) {
    const id = createHash('sha256').update(address).digest('hex').slice(0, 16)
    this.file = path.join(secretsFolder(environment), `autopilot-pending-${id}`)
    const earlier = existingText(this.file)?.trim()
    this.isSaved = Boolean(earlier)
    this.value = earlier ? new Secret(earlier) : newRepositoryPassword()
  }

  save(): void {
    writeSecret(this.file, this.value.reveal(), this.environment)
  }

  remove(): void {
    fs.rmSync(this.file, {force: true})
  }
}

/** Returns a policy as the `retention` setting. A policy whose rules are all 0 keeps every copy. */
export function retentionSetting(retention: Retention): object {
  if (keepsAll(retention)) return {keep_last: 0}
  return defined(Object.fromEntries(KEEP_RULES.map((rule) => [`keep_${rule}`, retention[rule]])))
}

/** Returns a rate in KiB per second in a form that both `--rate` and the `rate` setting accept. */
export function rateText(kib: number): string {
  return kib % 1024 === 0 ? `${kib / 1024}MiB` : `${kib}KiB`
}

/** Fails with `already-exists` if the config file has a destination at this address. */
export function checkNewAddress(settings: AutopilotSettings, {address}: DestinationAddress): Result<void, Failure> {
  const same = destinationsOf(settings).find(({backup}) =>
    [backup.root, repositoryAddress(backup), backup.storage ?? backup.fallbackStorage].some((other) =>
      isSameAddress(address, other),
    ),
  )
  if (same === undefined) return ok()

  const use = same.isPrimary ? 'holds the primary backups' : `is the destination ${same.name}`
  return fail('already-exists', `${address} already ${use}`, {hint: 'Choose another disk, server or storage'})
}

/** Avoids `backup copy` where it would fail: a service has no backup yet, or the daemon is making the same copy. */
export function stepAfterCopy(
  {catalog, state}: Autopilot,
  name: string,
  services: readonly ServiceSettings[],
): readonly [purpose: string, command: Advice] {
  const hasBackups = services.length > 0 && services.every((service) => catalog.hasReplicas(service.name))
  if (!hasBackups) return ['back up and copy now', homelab`autopilot backup run`]
  if (state.daemons.find() === undefined) return ['copy your backups now', homelab`autopilot backup copy --to ${name}`]
  return ['see the copies that the daemon starts within a minute', homelab`autopilot logs`]
}
