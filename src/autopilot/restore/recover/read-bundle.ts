import fs from 'node:fs'
import path from 'node:path'
import {err, ok, Result, safeTry, type ResultAsync} from 'neverthrow'
import type {AppEnvironment} from '../../../config/locations.js'
import {defined} from '../../../domain/defined.js'
import {fail, failure, type Failure} from '../../../domain/failure.js'
import {localZone} from '../../../domain/time/zone.js'
import {selectBackup} from '../../backup/catalog/selection.js'
import {listBackups} from '../../backup/lookup.js'
import {loadAutopilot} from '../../config/load.js'
import type {Autopilot} from '../../core/autopilot.js'
import {DISK_FOLDER} from '../../core/backup-folder.js'
import {DESTINATION_MARKER} from '../../core/drivers/metadata.js'
import {programEnvironment, storageVariables} from '../../core/programs/environment.js'
import {Programs} from '../../core/programs/program.js'
import {REPOSITORY_URL, repositoryAddress, withoutLogin} from '../../core/settings/location.js'
import type {AutopilotSettings} from '../../core/settings/settings.js'
import {destinationsOf, type BackupTarget} from '../../core/settings/target.js'
import {passwordFile, variablesFromShell} from '../../destinations/restic/login.js'
import {readTexts} from '../browse/exports.js'
import {BUNDLE_FOLDER, BUNDLE_INDEX, parseIndex, type BundleIndex} from '../bundle/bundle-index.js'
import {portableVariables} from '../kit/access.js'
import type {KitContent} from '../kit/file.js'
import {hasSigningKey} from './backups.js'
import {resticPassword} from './restic-password.js'
import {destinationConfig} from './working-config.js'

/** The flags and callbacks that a command passes to `openRecovery`. */
export interface RecoveryHost {
  readonly environment: AppEnvironment
  readonly signal: AbortSignal
  /** The path of the config file, from the `--file` flag. */
  readonly file?: string | undefined
  /** The name of the saved cluster connection, from the `--context` flag. */
  readonly context?: string | undefined
  /** Returns the name of the given or else the current context; undefined if there is no saved one. */
  contextName(typed: string | undefined): Promise<string | undefined>
  /** Creates a read-only `Autopilot` instance with the given settings. */
  open(settings: AutopilotSettings): Promise<Autopilot>
  /**
   * Asks the user whether to use a recovery bundle that cannot be verified. `--yes` must not answer this prompt.
   * Without this callback, such a bundle is refused.
   */
  readonly trust?: ((question: string) => Promise<boolean>) | undefined
}

export interface StoredBundle {
  /** When the recovery bundle was created, in ms since 1970. */
  readonly time: number
  readonly index: BundleIndex
  readonly exportFiles: ReadonlyMap<string, string>
  /** Describes newer recovery bundles that were skipped as unusable. */
  readonly skipped: readonly string[]
}

export function loadConfig(
  {environment, signal}: RecoveryHost,
  file: string | undefined,
): ResultAsync<AutopilotSettings, Failure> {
  return loadAutopilot(environment, {file, timeZone: localZone(), signal, onUnapproved() {}})
}

/**
 * Returns the location and credentials of the backup folder or restic repository named by the `--from` flag.
 * Credentials come from restic's environment variables. Fails with `not-found` if there is no such folder and the value
 * is not a repository address.
 * @param existing the config on this machine, used for the error hint
 */
export async function accessFrom(
  from: string,
  {environment, signal}: RecoveryHost,
  existing: Result<AutopilotSettings, Failure>,
): Promise<Result<KitContent, Failure>> {
  const {cwd, env} = environment
  const typed = path.resolve(cwd, from)
  const isRemote = REPOSITORY_URL.test(from)
  if (!isRemote && !fs.existsSync(typed)) {
    const names = existing.map((settings) => destinationsOf(settings).map(({name}) => name)).unwrapOr([])
    const sources = ['a folder', 'a restic repository such as s3:https://host/bucket', ...names]
    const hint = `Use ${sources.join(', ')}, or --kit FILE`
    return fail('not-found', `--from: destination ${from} not found`, {hint})
  }

  const folder = backupFolderIn(typed)
  const found = await resticPassword(environment, signal)
  if (found.isErr()) return err(found.error)

  const password = found.value
  if (!isRemote && (password !== undefined || !needsPassword(folder))) return ok({folder, ...defined({password})})
  if (password !== undefined) {
    const programs = new Programs(programEnvironment(env), {signal})
    const variables = await variablesFromShell(from, storageVariables(env), programs)
    return ok({repository: from, password, ...portableVariables(from, variables)})
  }

  return fail('config-invalid', `missing password for the repository ${withoutLogin(from)}`, {
    hint: 'Set RESTIC_PASSWORD or RESTIC_PASSWORD_FILE, or use --kit FILE',
  })
}

/** Returns the only backup folder directly below a folder, such as the top of a USB disk, or else the folder itself. */
export function backupFolderIn(folder: string): string {
  const names = Result.fromThrowable(() => fs.readdirSync(folder))().unwrapOr([])
  const [first, other] = names.map((name) => path.join(folder, name)).filter((inner) => isBackupFolder(inner))
  return first === undefined || other !== undefined || isBackupFolder(folder) ? folder : first
}

/** True if a folder has a marker file. The private folder of another user hides it, and counts if it has the usual name. */
export function isBackupFolder(folder: string): boolean {
  try {
    fs.accessSync(path.join(folder, DESTINATION_MARKER))
    return true
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'EACCES' && path.basename(folder) === DISK_FOLDER
  }
}

/** True if a folder holds a restic repository whose password is not stored next to it. */
function needsPassword(folder: string): boolean {
  const {backend, repository = path.join(folder, 'restic')} = destinationConfig({folder}).keys
  return backend === 'restic' && !fs.existsSync(passwordFile(repository))
}

/**
 * Reads a destination's newest intact recovery bundle, preferring signed ones. An unsigned bundle could make the
 * autopilot run an attacker's commands, so it is used only if the user agrees. Encryption proves nothing here, because
 * the storage may have known a generated password.
 */
export function readBundle(
  host: RecoveryHost,
  autopilot: Autopilot,
  target: BackupTarget,
): ResultAsync<StoredBundle, Failure> {
  const {backup: settings} = target.destination
  const address = withoutLogin(repositoryAddress(settings) ?? settings.root ?? '')
  return safeTry(async function* () {
    const all = yield* listBackups(autopilot, target)
    let problem = noBundle(address)
    for (let left = all; ;) {
      const backup = selectBackup(left, {}, autopilot.timing.now())
      if (backup === undefined) return err(problem)

      left = left.filter((other) => other !== backup)
      const files = await readTexts(autopilot, target.service, backup)
      if (files.isErr() && files.error.kind !== 'check-failed') return err(files.error)
      if (files.isErr()) problem = files.error

      const index = files.isOk() ? parseIndex(files.value.get(BUNDLE_INDEX)) : undefined
      if (files.isErr() || index === undefined) continue

      if (backup.isUnauthenticated) yield* await requireTrust(host, address, hasSigningKey(autopilot))

      const exportFiles = new Map([...files.value].filter(([file]) => !file.startsWith(`${BUNDLE_FOLDER}/`)))
      const hasNewer = all.some(({time}) => time > backup.time)
      const skipped = hasNewer
        ? [
            'the latest config changes. A newer config backup was skipped because it is damaged or has no valid signature',
          ]
        : []
      return ok({time: backup.time, index, exportFiles, skipped})
    }
  })
}

function noBundle(address: string): Failure {
  return failure('not-found', `no recovery bundle (config backup) found in ${address}`, {
    hint: 'Check that the address is correct and the backup disk is mounted. A destination has no recovery bundle until the first backup has run',
  })
}

/** @param hasKey true if a signing key is known. The bundle then failed a check, instead of just lacking one. */
async function requireTrust({trust}: RecoveryHost, address: string, hasKey: boolean): Promise<Result<void, Failure>> {
  const risk = 'can run commands on this machine'
  const question = hasKey
    ? `The backups in ${address} do not match your signing key. Someone may have changed them, and their settings ${risk}. Use them anyway?`
    : `Without your recovery kit, homelab cannot check who wrote the backups in ${address}. Their settings ${risk}. Have only people you trust been able to write there?`
  if (await trust?.(question)) return ok()
  return fail('refused', `cannot verify the signature of the recovery bundle (config backup) in ${address}`, {
    hint: `Its settings ${risk}. Add --kit FILE, and check the kit's signing_key for typing errors. Without a kit, run the command in a terminal, and confirm that you trust these backups`,
  })
}
