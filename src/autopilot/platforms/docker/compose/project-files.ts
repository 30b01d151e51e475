import {posix} from 'node:path'
import {ok, safeTry, type ResultAsync} from 'neverthrow'
import {fail, type Failure} from '../../../../domain/failure.js'
import {prose, runOn} from '../../../../domain/text/advice.js'
import {isWithin} from '../../../core/programs/paths.js'
import type {Programs, RemoteHost} from '../../../core/programs/program.js'
import {upwardsFrom} from '../../files/in-place/tree.js'
import {realPaths} from '../backup/describe.js'
import {parseComposeFile} from './config.js'
import {DEFAULT_FILES, filesToRead} from './invocations.js'
import type {ComposeInvocation} from './types.js'

interface MountingContainer {
  readonly name: string
  readonly mounts: readonly {readonly source: string; readonly isReadOnly: boolean}[]
}

/**
 * Returns the files that define a Compose project. Fails with `refused` if one of its containers can write to any of
 * them, or else like `realPaths`. Compose obeys those files as root, so that container could give itself the host.
 * Checking their contents would not help, because they can change again before Compose reads them.
 */
export function protectedFiles(
  {host, invocation}: {readonly host?: RemoteHost | undefined; readonly invocation: ComposeInvocation},
  containers: readonly MountingContainer[],
  programs: Programs,
): ResultAsync<readonly string[], Failure> {
  const writable = containers
    .filter((container) => !controlsDocker(container))
    .flatMap(({mounts, name}) => mounts.map((mount) => ({...mount, name})))
    .filter(({isReadOnly, source}) => !isReadOnly && source.startsWith('/'))
  return safeTry(async function* () {
    const found = await filesOfProject(invocation, host, programs)
    if (writable.length === 0) return ok(found)

    // A container can replace any folder on the way to a file with a link that leads out of its mount.
    const files = [...filesToRead(invocation).files, ...found]
    const routes = [...new Set(files.flatMap((file) => [...upwardsFrom(posix.resolve('/', file))]))]
    const real = yield* realPaths([...routes, ...writable.map(({source}) => source)], {host, programs})
    const mount = writable.find(({source}) => routes.some((step) => isWithin(real.get(step)!, real.get(source)!)))
    if (mount === undefined) return ok(found)

    const message = `the container ${mount.name} can change its own Compose project, because it can write to ${mount.source}`
    return fail('refused', message, {
      hint: prose`Check the Compose and env files for changes that are not yours. Keep them outside of that mount, or make it read-only. Then run ${runOn('host')`docker compose up -d`}`,
    })
  })
}

/** Such a container, like Portainer or Dockge, has root on its host already. */
function controlsDocker({mounts}: MountingContainer): boolean {
  return mounts.some(({source}) => posix.basename(source) === 'docker.sock')
}

/** Maximum depth to which Compose files that include other files are followed. */
const ROUNDS = 5

/** Shell script that prints the name and contents of each existing file, each followed by a NUL. */
const PRINT = `for file; do [ -f "$file" ] && printf '%s\\0' "$file" && head -c 1000000 -- "$file" && printf '\\0'; done; true`

/**
 * Returns all files that define a Compose project, wherever they are: Compose files, included files and env files.
 * Compose has no command that lists them. A file that another one names need not exist.
 */
async function filesOfProject(
  {envFiles, files, folder}: ComposeInvocation,
  host: RemoteHost | undefined,
  programs: Programs,
): Promise<readonly string[]> {
  const found = new Set([posix.join(folder, '.env'), ...envFiles])
  let next = files.length === 0 ? DEFAULT_FILES.map((name) => posix.join(folder, name)) : files
  for (let round = 0; round < ROUNDS && next.length > 0; round++) {
    const printed = await programs.run({command: 'sh', args: ['-c', PRINT, 'sh', ...next], host})
    const words = printed.unwrapOr('').split('\0')
    const named: string[] = []
    for (let index = 0; index + 1 < words.length; index += 2) {
      const [file = '', text = ''] = words.slice(index)
      found.add(file)
      // Relative paths in a top-level Compose file start at the project folder; those in an included file start at that
      // file's folder.
      const base = round === 0 ? folder : posix.dirname(file)
      named.push(...(await namedIn(text)).map((name) => posix.resolve(base, name)))
    }

    next = named.filter((name) => !found.has(name))
    for (const name of next) found.add(name)
  }

  return [...found]
}

/** Returns the paths of the files that a Compose file refers to. Returns none for text that is not a Compose file. */
async function namedIn(text: string): Promise<string[]> {
  const {include, services} = await parseComposeFile(text)
  const ofServices = [...services.values()].flatMap(({env_file: variables, extends: base, label_file: labels}) => [
    variables,
    labels,
    (Object(base) as {readonly file?: unknown}).file,
  ])
  const entries = [include, ...ofServices].flat().flatMap((entry) => {
    const {env_file: variables, path} = Object(entry) as Record<string, unknown>
    return [entry, path, variables].flat()
  })
  return entries.filter((entry) => typeof entry === 'string' && !entry.includes('$')) as string[]
}
