import fs from 'node:fs'
import path from 'node:path'
import {err, ok, type Result} from 'neverthrow'
import {failure, type Failure} from '../../domain/failure.js'
import type {Autopilot} from '../autopilot.js'
import {isWithin} from '../programs/compose-project.js'
import {TarListing} from '../programs/tar.js'
import {addressOf, type Programs} from '../programs/program.js'
import {mountedShare} from '../settings/location.js'
import type {ServiceBackup} from '../settings/run.js'
import type {AutopilotSettings, BackupSettings, ServiceSettings} from '../settings/settings.js'
import {filesOf, isGuestService} from '../services/list.js'
import {withoutLogin} from './restic/repository.js'

/** Returns the folders and files that a restore in place may write to. */
export function restorableRoots(
  service: ServiceSettings,
  programs: Programs,
): Promise<Result<readonly string[], Failure>> {
  const files = filesOf(service)
  return files.restorable?.(service, programs) ?? files.paths(service, programs)
}

/** Returns where backups of files are stored: a folder, or the address of a repository. */
export function addressOfFiles({backend, repository, root}: BackupSettings): string | undefined {
  if (backend === 'files') return root
  return repository ?? (root === undefined ? undefined : path.join(root, 'restic'))
}

/** Returns the folders of this computer with backups and copies of files. */
export function backupFolders({backup, copies}: Pick<AutopilotSettings, 'backup' | 'copies'>): string[] {
  return [backup, ...copies.map((copy) => copy.backup)].flatMap((one) => {
    const address = addressOfFiles(one)
    return address !== undefined && path.isAbsolute(address) ? address : []
  })
}

/** True if backups of files are stored in the same folder or repository, also through symbolic links. */
export function isSamePlace(one: BackupSettings, other: BackupSettings): boolean {
  const [first, second] = [addressOfFiles(one), addressOfFiles(other)]
  if (one.backend !== other.backend || first === undefined || second === undefined) return false
  // A folder on a dead server does not answer, and must not hold up those that do.
  const areNear = path.isAbsolute(first) && path.isAbsolute(second) && shareOf(first) === shareOf(second)
  return first === second || (areNear && fileOf(first) !== undefined && fileOf(first) === fileOf(second))
}

function fileOf(name: string): string | undefined {
  const found = fs.statSync(name, {throwIfNoEntry: false})
  return found && `${found.dev} ${found.ino}`
}

/** Returns the network share that a folder is on at present, e.g. `nas.lan:/backups`. */
export function shareOf(folder: string): string | undefined {
  try {
    return mountedShare(folder, fs.readFileSync('/proc/self/mounts', 'utf8'))
  } catch {
    return undefined
  }
}

/** Returns the folder or repository for backups of files, without a password in its URL; undefined for guests. */
export function placeOfFiles(
  {backend, repository, root}: BackupSettings,
  service: Pick<ServiceSettings, 'name' | 'type'>,
): string | undefined {
  if (isGuestService(service)) return undefined
  return backend === 'files'
    ? `${root}/${service.name}`
    : repository === undefined
      ? `${root}/restic`
      : withoutLogin(repository)
}

/**
 * True if a backup in the place of a service belongs to another one with the same name. Guests are the same for all computers, so
 * only the backup of another guest is foreign.
 */
export function isForeign(autopilot: Known, service: ServiceSettings, backup: ServiceBackup): boolean {
  if (isGuestService(service)) return backup.isOfOtherGuest === true
  return autopilot.state.isForeign(service, backup) || isOfOtherFile(autopilot, service, backup)
}

type Known = Pick<Autopilot, 'settings' | 'state'>

/** True if another autopilot file of this computer has made a run. A file that was moved does not exist any more. */
export function isRunOfOtherFile({settings, state}: Known, run: string): boolean {
  const [{file} = {file: undefined}] = state.runs(1, run)
  return file !== undefined && file !== settings.file && fs.existsSync(file)
}

/** True if a backup was made by another autopilot file, whose service of this name has other files. */
export function isOfOtherFile(autopilot: Known, service: ServiceSettings, {parts = [], run}: ServiceBackup): boolean {
  const names = parts.map(({name}) => name)
  const own = foldersOf(service)
  return names.length > 0 && own.length > 0 && !overlap(names, own) && isRunOfOtherFile(autopilot, run)
}

/** Returns the folders of a service, as far as the autopilot file names them. */
function foldersOf({compose, paths}: ServiceSettings): readonly string[] {
  return compose === undefined ? paths : [...paths, compose]
}

function overlap(some: readonly string[], others: readonly string[]): boolean {
  return some.some((one) => isBelow(one, others)) || others.some((one) => isBelow(one, some))
}

/** Returns the other services that have files in common with this one, as far as the autopilot file says. */
export function sharingFiles(service: ServiceSettings, services: readonly ServiceSettings[]): ServiceSettings[] {
  return services.filter(
    (other) =>
      other.name !== service.name &&
      addressOf(other.host) === addressOf(service.host) &&
      overlap(foldersOf(other), foldersOf(service)),
  )
}

export function isBelow(file: string, roots: readonly string[]): boolean {
  return roots.some((root) => isWithin(file, root))
}

export function foreignFile(service: ServiceSettings, file: string): Failure {
  return failure('check-failed', `the backup has ${file}, which is outside of the folders of ${service.name}`, {
    hint:
      filesOf(service).foreignHint?.(service) ??
      'The backup may have been tampered with, or backup_paths were different then. To look at it: --to DIR',
    details: {reason: 'foreign-file'},
  })
}

/** Reads an archive before it is restored in place. */
export class PlaceGuard {
  #outside: string | undefined

  private constructor(
    private readonly service: ServiceSettings,
    private readonly roots: readonly string[],
  ) {}

  static async of(service: ServiceSettings, programs: Programs): Promise<Result<PlaceGuard, Failure>> {
    return (await restorableRoots(service, programs)).map((roots) => new PlaceGuard(service, roots))
  }

  get result(): Result<void, Failure> {
    return this.#outside === undefined ? ok(undefined) : err(foreignFile(this.service, this.#outside))
  }

  async read(tar: AsyncIterable<Uint8Array>): Promise<void> {
    const listing = new TarListing(({link, path: file, type}) => {
      const isHardLink = type === 'link' && link !== undefined
      // tar follows `..`, and links to files outside could be written through.
      const names = isHardLink ? [file, `/${link.replace(/^\.?\//, '')}`] : [file]
      for (const name of names) {
        const isSafe = !name.split('/').includes('..') && (type === 'directory' || isBelow(name, this.roots))
        if (!isSafe) this.#outside ??= name
      }
    })
    for await (const _ of listing.through(tar));
    await listing.end()
  }
}
