import fs from 'node:fs'
import path from 'node:path'
import type {ResultAsync} from 'neverthrow'
import {isAlive} from '../../../config/process/identity.js'
import type {Failure} from '../../../domain/failure.js'
import {ignoreFailure} from '../../../domain/minor-failure.js'
import type {Programs} from '../../core/programs/program.js'
import type {AutopilotState} from '../../core/state/state.js'
import {tryFiles} from './unpack.js'

/** Folder for temporary files. /tmp may be in memory, and too small for them. */
export const TEMPORARY = '/var/tmp'

const UNLOCK_MS = 600_000

/** Returns the temporary folder of a service during a run. `removeLeftovers` recognizes it by its name. */
export function temporaryFolder(run: string, service: string): string {
  return `${TEMPORARY}/homelab-${run}-${service}`
}

/**
 * Returns the cache folder for local copies of services' files, from which restic reads them. It is never backed up.
 */
export function mirrorFolder(cacheFolder: string | undefined): string | undefined {
  return cacheFolder === undefined ? undefined : path.join(cacheFolder, 'mirrors')
}

/** Creates the temporary folder of a service, empty and private. Fails with `no-capacity` or `task-failed`. */
export function emptyFolder(run: string, service: string, programs: Programs): ResultAsync<string, Failure> {
  const folder = temporaryFolder(run, service)
  return tryFiles(`create ${folder}`, async () => {
    await removeFolder(folder, programs)
    fs.mkdirSync(folder, {mode: 0o700})
    return folder
  })
}

/**
 * Creates a private temporary folder for this process. `removeLeftovers` does not delete it while the process is alive.
 * @throws errors of the filesystem
 */
export function processFolder({holder}: Pick<AutopilotState, 'holder'>): string {
  return fs.mkdtempSync(`${TEMPORARY}/homelab-process-${holder.replaceAll(' ', '_')}-`)
}

/** Lets the current user read and delete restored files, whose original permissions might not allow that. */
export async function unlockFiles(folder: string, programs: Programs): Promise<void> {
  if (!fs.existsSync(folder)) return

  const unlock = {command: 'chmod', args: ['-R', 'u+rwX', '--', folder]}
  const unlocked = await programs.uninterruptible().within(UNLOCK_MS, (limited) => limited.run(unlock))
  ignoreFailure(unlocked, 'a file that stays locked fails the step that reads or deletes it')
}

/**
 * Deletes a folder, even if it contains read-only folders.
 * @throws errors of the filesystem
 */
export async function removeFolder(folder: string, programs: Programs): Promise<void> {
  await unlockFiles(folder, programs)
  fs.rmSync(folder, {force: true, recursive: true})
}

/** Like `removeFolder`, but ignores errors, so that a failed cleanup does not fail the operation. */
export async function discardFolder(folder: string, programs: Programs): Promise<void> {
  await removeFolder(folder, programs).catch(() => {})
}

/** Deletes leftover temporary folders of killed backups on this machine. Never fails. */
export async function removeLeftovers(state: Pick<AutopilotState, 'activeRuns' | 'runs'>): Promise<void> {
  for (const name of await fs.promises.readdir(TEMPORARY).catch(() => [])) {
    const run = /^homelab-(\d{8}-\d{6}-[0-9a-z]{4})-/.exec(name)?.[1]
    const holder = /^homelab-process-(.+)-\w+$/.exec(name)?.[1]?.replaceAll('_', ' ')
    const isRunOver = run !== undefined && state.runs(1, run).length > 0 && !state.activeRuns().has(run)
    if (!isRunOver && (holder === undefined || isAlive(holder))) continue

    const folder = path.join(TEMPORARY, name)
    // eslint-disable-next-line no-restricted-globals -- os.userInfo() throws for a user without a passwd entry
    const isOurs = fs.lstatSync(folder, {throwIfNoEntry: false})?.uid === process.geteuid?.()
    // Ignore errors, because files that a plugin wrote as another user cannot be deleted.
    if (isOurs) await fs.promises.rm(folder, {force: true, recursive: true}).catch(() => {})
  }
}
