import fs from 'node:fs'
import path from 'node:path'
import {err, ok, safeTry, type Result, type ResultAsync} from 'neverthrow'
import {approvedProject, changedSinceApproval} from '../../config/approved-copy.js'
import {digestOf, isFile} from '../../config/autopilot-files.js'
import {withFileLock} from '../../config/file-lock.js'
import {secretsFolder, type AppEnvironment} from '../../config/locations.js'
import {approve} from '../../config/project-approval.js'
import {readText} from '../../config/read-text.js'
import {replaceFile} from '../../config/replace-file.js'
import {defined} from '../../domain/defined.js'
import {fail, failure, type Failure} from '../../domain/failure.js'
import {homelab, prose} from '../../domain/text/advice.js'
import {localZone} from '../../domain/time/zone.js'
import type {AutopilotSettings} from '../core/settings/settings.js'
import {definesService, insertSetting, yamlValues, type Insertion} from './insert.js'
import {existingText, loadAutopilot, serviceFiles, type AutopilotOptions} from './load.js'
import {holdsPlainSecret} from './settings.js'

/** A change to the config file, or to a file in `services.d`. An undefined text means that the file does not exist. */
export interface ConfigFileChange {
  readonly file: string
  readonly before: string | undefined
  readonly after: string | undefined
}

/** The config file that changes belong to, and what its validation needs. */
export interface ConfigTarget extends Pick<AutopilotOptions, 'guests' | 'signal'> {
  readonly environment: AppEnvironment
  readonly file: string
}

/** Returns the changes to save. It runs under the lock, so no other command changes the files that it reads. */
type ChangePlan = () => Result<readonly ConfigFileChange[], Failure> | ResultAsync<readonly ConfigFileChange[], Failure>

/**
 * Validates changes to a config file and its `services.d` folder, and then saves them. Files that were approved with
 * `homelab config trust` stay approved. Fails with `refused` if the result would be invalid, with `conflict` if a file
 * no longer has its `before` text, with `locked` if another command holds the lock, with `config-invalid` if writing
 * fails, or with the failure of `plan`.
 * @param backupTime ms since the epoch; if given, the previous config file is kept as a copy with that time in its name
 * @returns the path of that copy, if one was made
 */
export function saveConfig(
  target: ConfigTarget,
  plan: ChangePlan,
  backupTime?: number,
): ResultAsync<string | undefined, Failure> {
  const {environment, file} = target
  const save = () =>
    safeTry(async function* () {
      const wasApproved = approvedProject(file, environment)?.isCurrent === true
      const changes = yield* plan()
      yield* checkUnchanged(changes)
      yield* checkChanges(target, changes)

      const changed = changes.filter(({after, before}) => after !== before)
      const isReplaced = changed.some((change) => change.file === file && change.before !== undefined)
      const backupFile = isReplaced && backupTime !== undefined ? keepCopy(file, backupTime) : undefined
      for (const change of changed) write(change, environment)

      if (wasApproved) yield* await approve(file, digestOf(file), environment)
      return ok(backupFile)
    })

  fs.mkdirSync(path.dirname(file), {recursive: true, mode: 0o700})
  return withFileLock(`${file}.lock`, async () => {
    try {
      return await save()
    } catch (error) {
      if ((error as NodeJS.ErrnoException).syscall === undefined) throw error
      return err(unwritable(file, error))
    }
  })
}

/** Returns the settings as they would be after the changes, and saves nothing. Fails like `loadAutopilot`. */
export function settingsAfter(
  {environment, ...options}: ConfigTarget,
  changes: readonly ConfigFileChange[],
): ResultAsync<AutopilotSettings, Failure> {
  const serviceTexts = new Map(changes.map(({after, file}) => [file, after]))
  const unsaved = {...defined({text: serviceTexts.get(options.file)}), serviceTexts}
  return loadAutopilot(environment, {...options, ...unsaved, timeZone: localZone(), onUnapproved() {}})
}

/** Fails with `refused` if the changes would make the config file invalid. */
export function checkChanges(
  target: ConfigTarget,
  changes: readonly ConfigFileChange[],
): ResultAsync<unknown, Failure> {
  return settingsAfter(target, changes).mapErr((invalid) =>
    failure('refused', `nothing was changed, because the result would be invalid: ${invalid.message}`, {
      hint: prose`Change those settings first: ${homelab`autopilot edit`}`,
    }),
  )
}

function checkUnchanged(changes: readonly ConfigFileChange[]): Result<void, Failure> {
  const changed = changes.find(({before, file}) => existingText(file) !== before)
  if (changed === undefined) return ok()
  return fail('conflict', `${changed.file} was changed in the meantime, so nothing was saved`, {
    hint: 'Run the command again',
  })
}

function keepCopy(file: string, now: number): string {
  const time = new Date(now).toISOString().slice(0, 19).replaceAll(':', '-')
  const backupFile = `${file}.${time}Z.bak`
  fs.copyFileSync(file, backupFile)
  fs.chmodSync(backupFile, 0o600)
  return backupFile
}

/**
 * An existing file is written through its symlinks. It keeps its owner and read permissions, because the daemon might
 * run as another user. If the new text contains a secret, only the owner gets access.
 */
function write({after, before, file}: ConfigFileChange, {unique}: AppEnvironment): void {
  if (after === undefined) return fs.rmSync(file)
  if (before === undefined) return replaceFile(file, after, unique())

  const {gid, mode, uid} = fs.statSync(file)
  const allowed = holdsPlainSecret(yamlValues(after)) ? 0o600 : 0o644
  replaceFile(fs.realpathSync(file), after, unique(), {uid, gid, mode: mode & allowed})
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
    return readText(file)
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

/**
 * Adds settings to the text of the file that defines their service, without saving it. Fails like `insertSetting`.
 * @param initial the text to start from if the file does not exist
 */
export function withInsertions(
  configFile: string,
  insertions: readonly Insertion[],
  initial = '',
): Result<ConfigFileChange, Failure> {
  return safeTry(function* () {
    const file = fileWithService(configFile, insertions[0]?.service) ?? configFile
    const before = existingText(file)
    let after = before ?? initial
    for (const insertion of insertions) after = yield* insertSetting(after, insertion)
    return ok({file, before, after})
  })
}

function unwritable(file: string, error: unknown): Failure {
  return failure('config-invalid', `cannot write ${file}: ${(error as Error).message}`, {
    hint: 'Check the free space, and run the command as the owner of the config folder',
  })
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
