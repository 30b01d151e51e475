import fs from 'node:fs'
import path from 'node:path'
import {err, ok, safeTry, type Result, type ResultAsync} from 'neverthrow'
import {approvedProject, changedSinceApproval} from '../../config/approved-copy.js'
import {digestOf, isFile} from '../../config/autopilot-files.js'
import {withFileLock} from '../../config/file-lock.js'
import {secretsFolder, type AppEnvironment} from '../../config/locations.js'
import {approve} from '../../config/project-approval.js'
import {replaceFile} from '../../config/replace-file.js'
import {fail, failure, type Failure} from '../../domain/failure.js'
import {homelab, prose} from '../../domain/text/advice.js'
import {decodeText} from '../../domain/text/decode.js'
import {definesService, insertSetting, valuesOf, type Insertion} from './insert.js'
import {existingText, serviceFiles, type AutopilotOptions} from './load.js'
import {holdsPlainSecret} from './settings.js'

/**
 * Runs `change` to edit a config file or its `services.d` folder under a lock. Files that were approved with `homelab
 * config trust` stay approved.
 * Fails with `locked` if another command holds the lock, with `config-invalid` if writing fails, or with the failure of
 * `change`.
 */
export function changeConfig<T>(
  file: string,
  environment: AppEnvironment,
  change: () => PromiseLike<Result<T, Failure>> | Result<T, Failure>,
): ResultAsync<T, Failure> {
  fs.mkdirSync(path.dirname(file), {recursive: true, mode: 0o700})
  return withFileLock(`${file}.lock`, async () => {
    const wasApproved = approvedProject(file, environment)?.isCurrent === true
    try {
      const changed = await change()
      if (changed.isErr() || !wasApproved) return changed
      return (await approve(file, digestOf(file), environment)).map(() => changed.value)
    } catch (error) {
      if ((error as NodeJS.ErrnoException).syscall === undefined) throw error
      return err(unwritable(file, error))
    }
  })
}

/**
 * Returns the text of a config file that is about to be changed. Fails with `not-found` if the file is missing, with
 * `refused` if it has changes that the user has not approved, and with `config-invalid` if this user cannot replace it.
 * Passes on any failure of `decodeText`.
 */
export function checkEditable(file: string, environment: AppEnvironment): Result<string, Failure> {
  if (!isFile(file)) {
    return fail('not-found', `${file} does not exist`, {hint: prose`To create it: ${homelab`autopilot init`}`})
  }

  try {
    if (approvedProject(file, environment)?.isCurrent === false) return err(changedSinceApproval(file))

    fs.accessSync(path.dirname(fs.realpathSync(file)), fs.constants.W_OK)
    return decodeText(fs.readFileSync(file), file)
  } catch (error) {
    return err(unwritable(file, error))
  }
}

/**
 * Returns the file that defines a service: the config file, or a file in `services.d`. Returns undefined if the service
 * is not defined.
 */
export function fileWithService(configFile: string, name: string | undefined): string | undefined {
  if (name === undefined) return undefined
  return [configFile, ...serviceFiles(configFile)].find((file) => definesService(existingText(file) ?? '', name))
}

/** The new text of the config file, or of a file in `services.d`. */
export interface EditedFile {
  readonly file: string
  readonly text: string
  /** The options with which `loadAutopilot` validates the new text. */
  readonly unsaved: Pick<AutopilotOptions, 'serviceTexts' | 'text'>
}

/**
 * Adds settings to the text of the file that defines their service, without saving it. Fails like `insertSetting`.
 * @param initial the text to start from if the file does not exist
 */
export function withInsertions(
  configFile: string,
  insertions: readonly Insertion[],
  initial = '',
): Result<EditedFile, Failure> {
  return safeTry(function* () {
    const file = fileWithService(configFile, insertions[0]?.service) ?? configFile
    let text = existingText(file) ?? initial
    for (const insertion of insertions) text = yield* insertSetting(text, insertion)
    return ok({file, text, unsaved: file === configFile ? {text} : {serviceTexts: new Map([[file, text]])}})
  })
}

function unwritable(file: string, error: unknown): Failure {
  return failure('config-invalid', `cannot write ${file}: ${(error as Error).message}`, {
    hint: 'Check the free space, and run the command as the owner of the config folder',
  })
}

/**
 * Replaces the text of a config file, and returns the path of a copy of the old version. Fails with `conflict` if the
 * file no longer has the `expected` text. Also returns the failures of `changeConfig`.
 * @param expected undefined if the file must not exist
 * @param now ms since the epoch
 */
export function replaceConfig(
  file: string,
  {expected, text}: {readonly expected: string | undefined; readonly text: string},
  now: number,
  environment: AppEnvironment,
): ResultAsync<string | undefined, Failure> {
  return changeConfig(file, environment, () => {
    if (existingText(file) !== expected) {
      return fail('conflict', `${file} was changed in the meantime, so nothing was saved`, {
        hint: 'Run the command again',
      })
    }

    if (expected === undefined) replaceFile(file, text, environment.unique())
    if (expected === undefined || expected === text) return ok(undefined)

    const time = new Date(now).toISOString().slice(0, 19).replaceAll(':', '-')
    const backupFile = `${file}.${time}Z.bak`
    fs.copyFileSync(file, backupFile)
    fs.chmodSync(backupFile, 0o600)
    overwriteConfig(file, text, environment)
    return ok(backupFile)
  })
}

/**
 * Overwrites an existing config file, following symlinks. Keeps the owner and read permissions, because the daemon
 * might run as another user. If the new text contains a secret, only the owner gets access.
 */
export function overwriteConfig(file: string, text: string, {unique}: AppEnvironment): void {
  const {gid, mode, uid} = fs.statSync(file)
  const allowed = holdsPlainSecret(valuesOf(text)) ? 0o600 : 0o644
  replaceFile(fs.realpathSync(file), text, unique(), {uid, gid, mode: mode & allowed})
}

/**
 * Returns an unused file path in the secrets folder. Existing secret files are never overwritten, because another
 * config file may need them.
 */
export function unusedSecretFile(name: string, environment: AppEnvironment): string {
  const plain = path.join(secretsFolder(environment), name.replaceAll(/[^\w.-]/g, '-'))
  let file = plain
  for (let count = 2; fs.existsSync(file); count++) file = `${plain}-${count}`
  return file
}

/** Writes a secret to a file that only its owner can read. */
export function writeSecret(file: string, value: string, environment: AppEnvironment): void {
  fs.mkdirSync(path.dirname(file), {mode: 0o700, recursive: true})
  replaceFile(file, `${value}\n`, environment.unique())
}
