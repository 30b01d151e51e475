import fs from 'node:fs'
import path from 'node:path'
import {ok, type Result, type ResultAsync} from 'neverthrow'
import {compact} from '../../../domain/compact.js'
import {fail, type Failure} from '../../../domain/failure.js'
import type {Autopilot} from '../../core/autopilot.js'
import {isWithin} from '../../core/programs/paths.js'
import type {Programs} from '../../core/programs/program.js'
import type {RemoteHost} from '../../core/programs/remote-host.js'
import {ResponsiveFolders} from '../../core/responsive-folders.js'
import {repositoryAddress} from '../../core/settings/location.js'
import type {BackupSettings, ServiceSettings} from '../../core/settings/settings.js'
import {backupFolderEntries} from './marked-folders.js'

/**
 * Matches the names of further files and folders in a backup folder that are not user data. They are created by the
 * autopilot, Proxmox VE or the filesystem.
 */
const OWN_NAME = /^(?:.*\.password|dump|lost\+found|restic)$/
const MANIFEST = /^\d{4}-\d\d-\d\dT.*\.json$/

/**
 * Returns the destination folders on this machine, except for mounts of an unreachable server, where every access would
 * hang.
 */
export async function backupFolders(autopilot: Autopilot): Promise<string[]> {
  const {backup, copies} = autopilot.settings
  const addresses = compact([backup, ...copies.map((copy) => copy.backup)].map((settings) => addressOf(settings)))
  const folders = addresses.filter((address) => path.isAbsolute(address))
  const answers = await Promise.all(folders.map((folder) => autopilot.part(ResponsiveFolders).check(folder)))
  return folders.filter((_, index) => answers[index])
}

function addressOf(backup: BackupSettings): string | undefined {
  return backup.backend === 'files' ? backup.root : repositoryAddress(backup)
}

/**
 * Returns the destination folders to exclude, so that a backup never contains other backups. If a destination folder
 * also holds the service's live data, only the subfolder with the service's backups is excluded. Fails with
 * `config-invalid` if the live data is in that subfolder.
 */
export function excludedFolders(
  {name}: Pick<ServiceSettings, 'name'>,
  paths: readonly string[],
  folders: readonly string[],
): Result<readonly string[], Failure> {
  const containsFiles = (folder: string): boolean => paths.some((file) => isWithin(realPath(file), realPath(folder)))
  const excluded = folders.map((folder) => (containsFiles(folder) ? path.join(folder, name) : folder))
  const mixed = excluded.find((folder) => containsFiles(folder))
  if (mixed === undefined) return ok(excluded.flatMap((folder) => namesOf(folder, paths)))
  return fail('config-invalid', `cannot back up ${name}: its backups would be stored among its files, in ${mixed}`, {
    hint: 'Choose another backup folder in the config file',
  })
}

/**
 * Returns a local file's path and its aliases through the symlinks in `paths`. For example, if `/data` links to
 * `/mnt/a`, then `/mnt/a/x` is also `/data/x`.
 */
export function namesOf(file: string, paths: readonly string[]): string[] {
  const real = realPath(file)
  const aliases = paths
    .filter((root) => isWithin(real, realPath(root)))
    .map((root) => path.join(root, path.relative(realPath(root), real)))
  return [...new Set([file, ...aliases])]
}

/** Resolves the symbolic links in a path whose last segments may not exist yet. */
export function realPath(file: string): string {
  try {
    return fs.realpathSync(file)
  } catch {
    const parent = path.dirname(file)
    return parent === file ? file : path.join(realPath(parent), path.basename(file))
  }
}

/** Returns the real paths of the local backup folders that lie inside `paths`, and so are excluded as a whole. */
export function foldersInside(paths: readonly string[], folders: readonly string[]): string[] {
  const roots = paths.map((root) => realPath(root))
  return [...new Set(folders.map((folder) => realPath(folder)))].filter(
    (folder) => roots.some((root) => isWithin(folder, root)) && !roots.some((root) => isWithin(root, folder)),
  )
}

/** Finds user files that a backup misses because they are inside an excluded backup folder. Fails like `Programs.run`. */
export function filesBesideBackups(
  folders: readonly string[],
  services: readonly ServiceSettings[],
  host: RemoteHost | undefined,
  programs: Programs,
): ResultAsync<string[], Failure> {
  const isBackupData = (file: string): boolean =>
    OWN_NAME.test(path.basename(file)) ||
    services.some(({name}) => name === path.basename(file)) ||
    folders.some((folder) => isWithin(folder, file))
  return backupFolderEntries(folders, host, programs).map(({others}) => others.filter((file) => !isBackupData(file)))
}

/** True if a backup folder has archives of any service. */
export function hasArchives(root: string): boolean {
  return entriesOf(root).some((service) => entriesOf(path.join(root, service)).some((name) => MANIFEST.test(name)))
}

function entriesOf(folder: string): string[] {
  try {
    return fs.readdirSync(folder)
  } catch {
    return []
  }
}
