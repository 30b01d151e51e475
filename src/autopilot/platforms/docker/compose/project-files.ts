import {posix} from 'node:path'
import {ok, safeTry, type ResultAsync} from 'neverthrow'
import {failure, type Failure} from '../../../../domain/failure.js'
import {prose} from '../../../../domain/text/advice.js'
import type {RemoteHost} from '../../../core/programs/remote-host.js'
import {runOnHost} from '../../../core/programs/sudo.js'
import type {Docker} from '../backup/definitions.js'
import {LABEL} from '../containers.js'
import {parseComposeFile} from './config.js'
import {filesToRead} from './invocations.js'
import {traceRoutes, type Route, type WritableMount} from './routes.js'
import type {ComposeInvocation} from './types.js'

/** Returns a `refused` failure if a container can write to one of the routes from `traceProject`. */
export function distrustOf(routes: readonly Route[], host: RemoteHost | undefined): Failure | undefined {
  const mount = routes.find(({writer}) => writer !== undefined)?.writer
  if (mount === undefined) return undefined

  const message = `the container ${mount.name} can change its own Compose project, because it can write to ${mount.source}`
  return failure('refused', message, {
    hint: prose`Check the Compose and env files for changes that are not yours. Keep them outside of that mount, or make it read-only. Then run ${runOnHost(host)`docker compose up -d`}`,
  })
}

/** True if Docker itself ties a volume to a project, whatever the Compose files say. */
export function isOwnVolume(
  {labels, name}: {readonly name: string; readonly labels: Readonly<Record<string, string>>},
  project: string | undefined,
  containers: readonly {readonly mounts: readonly {readonly volume?: string | undefined}[]}[],
): boolean {
  const isMounted = containers.some(({mounts}) => mounts.some(({volume}) => volume === name))
  return isMounted || (project !== undefined && labels[`${LABEL}.project`] === project)
}

/** Maximum depth to which Compose files that include other files are followed. */
const ROUNDS = 5

/** Shell script that prints the name and contents of each existing file, each followed by a NUL. */
const PRINT = `for file; do [ -f "$file" ] && printf '%s\\0' "$file" && head -c 1000000 -- "$file" && printf '\\0'; done; true`

/**
 * Returns the routes to a Compose project's folder and to the files that define it: Compose files, included files and
 * env files, which need not exist. Compose has no command that lists them. A file that can be changed through `mounts`
 * is listed, but not the files that it names. Fails like `Programs.run`.
 */
export function traceProject(
  invocation: ComposeInvocation,
  mounts: readonly WritableMount[],
  daemon: Docker,
): ResultAsync<Route[], Failure> {
  const {envFiles, folder} = invocation
  return safeTry(async function* () {
    let next = filesToRead(invocation).files
    const routes = yield* traceRoutes([folder, ...next, posix.join(folder, '.env'), ...envFiles], mounts, daemon)
    for (let round = 0; round < ROUNDS && next.length > 0; round++) {
      const safe = next.filter((file) => routes.some(({path, writer}) => path === file && writer === undefined))
      const printed = await daemon.programs.run({command: 'sh', args: ['-c', PRINT, 'sh', ...safe], host: daemon.host})
      const words = printed.unwrapOr('').split('\0')
      const named = new Set<string>()
      for (let index = 0; index + 1 < words.length; index += 2) {
        const [file = '', text = ''] = words.slice(index)
        // Relative paths in a top-level Compose file start at the project folder; those in an included file start at
        // that file's folder.
        const base = round === 0 ? folder : posix.dirname(file)
        for (const name of await namedIn(text)) named.add(posix.resolve(base, name))
      }

      next = [...named].filter((name) => !routes.some(({path}) => path === name))
      routes.push(...(yield* traceRoutes(next, mounts, daemon)))
    }

    return ok(routes)
  })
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
