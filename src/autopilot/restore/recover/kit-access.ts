/** Opens the destinations of a recovery kit, and applies its passwords to the recovered config. */

import fs from 'node:fs'
import path from 'node:path'
import {err, ok, safeTry, type Result, type ResultAsync} from 'neverthrow'
import {AUTOPILOT_FILE} from '../../../config/autopilot-files.js'
import {fail, type Failure} from '../../../domain/failure.js'
import {withoutLogin} from '../../core/settings/location.js'
import type {AutopilotSettings} from '../../core/settings/settings.js'
import {bundleTargets, destinationsOf} from '../../core/settings/target.js'
import type {ConfigFile} from '../bundle/portable-config.js'
import type {KitAccess, KitContent} from '../kit/file.js'
import type {Note} from './cluster/types.js'
import {loadConfig, readBundle, type RecoveryHost, type StoredBundle} from './read-bundle.js'
import {
  destinationConfig,
  resticConfig,
  tryWriting,
  writeFiles,
  type DestinationConfig,
  type PlacedConfig,
} from './working-config.js'

/** The user stopped the recovery, or declined to trust a bundle. */
const FINAL_FAILURES: readonly Failure['kind'][] = ['interrupted', 'terminated', 'refused']

interface OpenedDestination {
  readonly stored: StoredBundle
  readonly access: DestinationConfig
  /** One warning for each earlier destination that could not be opened. */
  readonly warnings: readonly Note[]
}

/**
 * Returns the destinations that a kit can open, in the order in which to try them.
 * @param folder where the user has mounted the backups. It may belong to any destination, so each password is tried.
 */
export function accessesIn(kit: KitContent, folder?: string): KitAccess[] {
  const first = (kit.repository ?? kit.folder ?? folder) === undefined ? [] : [kit]
  const accesses = [...first, ...(kit.others ?? []).filter(({password}) => password !== undefined)]
  return folder === undefined ? accesses : accesses.map((access) => ({...access, repository: undefined, folder}))
}

/**
 * Reads the recovery bundle from the first destination that opens. If none does, returns the failure of the first one,
 * and names the others' in its message. Fails with `not-found` if the list is empty.
 * @param folder the recovery's working folder
 * @param keyFiles the signing key, if it is known
 */
export async function readFirstBundle(
  host: RecoveryHost,
  folder: string,
  accesses: readonly KitAccess[],
  keyFiles: readonly ConfigFile[],
): Promise<Result<OpenedDestination, Failure>> {
  const failed: {readonly tried: KitAccess; readonly error: Failure}[] = []
  for (const [index, tried] of accesses.entries()) {
    const access = destinationConfig(tried)
    const read = await readFrom(host, `${folder}-bundle${index || ''}`, access, keyFiles)
    if (read.isOk()) {
      const skipped = failed.filter((earlier) => addressOf(earlier.tried) !== addressOf(tried))
      const warnings = skipped.map((earlier) => ({
        subject: 'autopilot',
        message: `the config comes from ${tried.destination}, because ${reasonOf(earlier)}`,
      }))
      return ok({stored: read.value, access, warnings})
    }

    if (FINAL_FAILURES.includes(read.error.kind)) return err(read.error)

    failed.push({tried, error: read.error})
  }

  const [first, ...later] = failed
  if (first === undefined) return noDestination()
  return err({...first.error, message: [first.error.message, ...later.map(reasonOf)].join('; ')})
}

/**
 * Returns the kit's logins for those destinations whose secrets the bundle lacks. A bundle that has them is newer than
 * the kit. A destination that has moved since the kit was printed gets none.
 */
export function printedLogins(kit: KitContent, saved: AutopilotSettings, lacks: readonly string[]): PlacedConfig[] {
  return destinationsOf(saved).flatMap(({backup, name}, position) => {
    const printed = kit.others?.find(({destination}) => destination === name)
    if (printed?.password === undefined || !lacks.some((lack) => isLoginOf(position, lack))) return []
    if (addressOf(printed) !== addressOf({repository: backup.repository, folder: backup.root})) return []
    return [{...resticConfig(printed, `kit-${position}`), position}]
  })
}

/** True if an item that a bundle lacks is a secret of the destination at this position (0 for the primary one). */
export function isLoginOf(position: number, lack: string): boolean {
  const section = position === 0 ? 'backup' : `backup.copies.${position - 1}`
  return lack.includes(`${section}.repository`) || lack.includes(`${section}.environment_file`)
}

function addressOf({folder = '', repository = folder}: KitAccess): string {
  return withoutLogin(repository)
}

function reasonOf({error, tried}: {readonly tried: KitAccess; readonly error: Failure}): string {
  return `${tried.destination ?? addressOf(tried)} could not be opened: ${error.message}`
}

function noDestination(): Result<never, Failure> {
  return fail('not-found', 'the recovery kit names no destination to restore from')
}

/**
 * Reads the recovery bundle from a backup destination. Uses a temporary config file that names only that destination,
 * and a separate state database.
 */
function readFrom(
  host: RecoveryHost,
  folder: string,
  access: DestinationConfig,
  keyFiles: readonly ConfigFile[],
): ResultAsync<StoredBundle, Failure> {
  return safeTry(async function* () {
    const text = JSON.stringify({state_dir: path.join(folder, 'state'), backup: access.keys})
    yield* tryWriting(folder, () => fs.rmSync(folder, {recursive: true, force: true}))
    yield* writeFiles(folder, [{path: AUTOPILOT_FILE, text}, ...access.files, ...keyFiles], 'replace', host.environment)
    const settings = yield* loadConfig(host, path.join(folder, AUTOPILOT_FILE))
    const [target] = bundleTargets(settings)
    if (target === undefined) return noDestination()

    const stored = await readBundle(host, await host.open(settings), target)
    yield* tryWriting(folder, () => fs.rmSync(path.join(folder, 'secrets'), {recursive: true, force: true}))
    return stored
  })
}
