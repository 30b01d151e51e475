import fs from 'node:fs'
import path from 'node:path'
import {ok, safeTry, type ResultAsync} from 'neverthrow'
import type {Failure} from '../../../domain/failure.js'
import {isWithin} from '../../core/programs/paths.js'
import type {Programs} from '../../core/programs/program.js'
import {tryFiles} from '../../platforms/files/unpack.js'
import type {TestMount} from './isolated-project.js'
import type {RecordedService} from './recorded-services.js'

/** The temporary folders of a restore test. Their paths contain no symbolic links. */
export interface TestFolders {
  /** The folder with the restored files. */
  readonly root: string
  /** The folder for the restore test's own temporary files. It is on the same filesystem as the restored files. */
  readonly scratch: string
  /** Maps the data directory of each original database to the directory into which its dump was loaded for the test. */
  readonly databases: ReadonlyMap<string, string>
}

/** Time zone files, which containers often mount but work without. */
export const TIME_ZONE_FILES = ['/etc/localtime', '/etc/timezone']

/**
 * Returns the mounts for each test container, redirected to the restored files. A mount is left out with a warning if
 * the backup does not have it as a regular file or directory. Fails with `task-failed` if the scratch folder cannot be
 * written.
 */
export function prepareMounts(
  services: readonly RecordedService[],
  folders: TestFolders,
  programs: Programs,
  warn: (text: string) => void,
): ResultAsync<TestMount[][], Failure> {
  return safeTry(async function* () {
    const folder = yield* tryFiles('create a folder', () => fs.mkdtempSync(path.join(folders.scratch, 'mounts-')))
    const mounts = yield* tryFiles('prepare the mounts', () =>
      services.map((service) => [...restoredMounts(service, folders, warn), ...inlineFiles(service, folder)]),
    )

    // Suppose that both /a and /a/b are mounted. A test container could replace /a/b with a symbolic link, and Docker
    // would then mount the link's target from the host. To prevent this, mount a copy of /a/b that is stored outside
    // /a.
    const writable = mounts.flat().filter(({isReadOnly}) => !isReadOnly)
    const copies = new Map<string, string>()
    for (const source of new Set(mounts.flat().map((mount) => mount.source))) {
      if (!writable.some((outer) => outer.source !== source && isWithin(source, outer.source))) continue

      const copy = path.join(folder, `nested-${copies.size}`)
      yield* await programs.run({command: 'cp', args: ['--archive', '--link', '--', source, copy]})
      copies.set(source, copy)
    }

    return ok(mounts.map((own) => own.map((mount) => ({...mount, source: copies.get(mount.source) ?? mount.source}))))
  })
}

function restoredMounts(service: RecordedService, folders: TestFolders, warn: (text: string) => void): TestMount[] {
  const mounts = service.mounts.filter(({source}) => !TIME_ZONE_FILES.includes(source))
  return mounts.flatMap(({destination, isReadOnly, source}) => {
    const databases = [...folders.databases]
    const [original, loaded] = databases.find(([directory]) => isWithin(source, directory)) ?? ['/', folders.root]
    const restored = path.join(loaded, path.relative(original, source))
    const below = databases
      .filter(([directory]) => directory !== source && isWithin(directory, source))
      .map(([directory, created]) => ({
        source: created,
        destination: path.join(destination, path.relative(source, directory)),
        isReadOnly,
      }))
      // Skip a database directory that a nested mount hides. For example, a mount at `/data/db` hides the `db` folder
      // of the mount at `/data`.
      .filter((mount) => !mounts.some((other) => isBetween(destination, other.destination, mount.destination)))
    const found = [{source: restored, destination, isReadOnly}, ...below].filter((mount) => isPlain(mount.source))
    if (found.length === 0) warn(`${service.name} is tested without ${source}, which is not in the backup`)
    return found
  })
}

function isBetween(outer: string, middle: string, inner: string): boolean {
  return middle !== outer && isWithin(middle, outer) && isWithin(inner, middle)
}

/**
 * True for a regular file or directory with no symbolic link in its path. Only such paths are safe to mount in a test
 * container.
 */
function isPlain(file: string): boolean {
  if (!fs.existsSync(file) || fs.realpathSync(file) !== file) return false

  const stats = fs.lstatSync(file)
  return stats.isFile() || stats.isDirectory()
}

/** Writes the Compose `configs` entries that have inline content to temporary files, and returns mounts for them. */
function inlineFiles({files}: RecordedService, folder: string): TestMount[] {
  return files.map(({content = '', destination}) => {
    const source = path.join(fs.mkdtempSync(path.join(folder, 'config-')), 'content')
    fs.writeFileSync(source, content)
    fs.chmodSync(source, 0o444)
    return {source, destination, isReadOnly: true}
  })
}
