import path from 'node:path'
import {ok, safeTry, type ResultAsync} from 'neverthrow'
import type {Failure} from '../../../domain/failure.js'
import {isWithin} from '../../core/programs/paths.js'
import type {Programs} from '../../core/programs/program.js'
import type {RemoteHost} from '../../core/programs/remote-host.js'
import {plainPaths} from '../../platforms/databases/plain-paths.js'
import {Shell} from '../../platforms/databases/shell.js'
import type {TestMount} from './isolated-project.js'
import type {RecordedService} from './recorded-services.js'

/** The temporary folders of a restore test. Their paths contain no symbolic links. */
export interface TestFolders {
  /** The host that has the folders, and runs the containers. Default: this machine. */
  readonly host?: RemoteHost | undefined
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
  const shell = new Shell(programs, folders.host, undefined)
  const folder = path.join(folders.scratch, 'mounts')
  return safeTry(async function* () {
    yield* shell.run('mkdir -p -- "$1"', {args: [folder]})
    const mounts: TestMount[][] = []
    for (const service of services) {
      const restored = yield* restoredMounts(service, folders, shell, warn)
      const inline = yield* inlineFiles(service, path.join(folder, `config-${mounts.length}`), shell)
      mounts.push([...restored, ...inline])
    }

    // Suppose that both /a and /a/b are mounted. A test container could replace /a/b with a symbolic link, and Docker
    // would then mount the link's target from the host. To prevent this, mount a copy of /a/b that is stored outside
    // /a.
    const writable = mounts.flat().filter(({isReadOnly}) => !isReadOnly)
    const copies = new Map<string, string>()
    for (const source of new Set(mounts.flat().map((mount) => mount.source))) {
      if (!writable.some((outer) => outer.source !== source && isWithin(source, outer.source))) continue

      const copy = path.join(folder, `nested-${copies.size}`)
      yield* await programs.run({command: 'cp', args: ['--archive', '--link', '--', source, copy], host: folders.host})
      copies.set(source, copy)
    }

    return ok(mounts.map((own) => own.map((mount) => ({...mount, source: copies.get(mount.source) ?? mount.source}))))
  })
}

function restoredMounts(
  service: RecordedService,
  folders: TestFolders,
  shell: Shell,
  warn: (text: string) => void,
): ResultAsync<TestMount[], Failure> {
  const mounts = service.mounts.filter(({source}) => !TIME_ZONE_FILES.includes(source))
  const redirected = mounts.map(({destination, isReadOnly, source}) => {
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
    return {source, candidates: [{source: restored, destination, isReadOnly}, ...below]}
  })
  const paths = redirected.flatMap(({candidates}) => candidates.map(({source}) => source))
  return plainPaths(paths, shell).map((plain) =>
    redirected.flatMap(({candidates, source}) => {
      const found = candidates.filter((mount) => plain.has(mount.source))
      if (found.length === 0) warn(`${service.name} is tested without ${source}, which is not in the backup`)
      return found
    }),
  )
}

function isBetween(outer: string, middle: string, inner: string): boolean {
  return middle !== outer && isWithin(middle, outer) && isWithin(inner, middle)
}

/** Writes the Compose `configs` entries that have inline content to temporary files, and returns mounts for them. */
function inlineFiles({files}: RecordedService, prefix: string, shell: Shell): ResultAsync<TestMount[], Failure> {
  return safeTry(async function* () {
    const mounts: TestMount[] = []
    for (const {content = '', destination} of files) {
      const source = `${prefix}-${mounts.length}`
      yield* shell.run('cat >"$1" && chmod 444 "$1"', {args: [source], input: content})
      mounts.push({source, destination, isReadOnly: true})
    }

    return ok(mounts)
  })
}
