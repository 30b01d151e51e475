import {posix} from 'node:path'
import {err, ok, safeTry, type ResultAsync} from 'neverthrow'
import {compact} from '../../../../domain/compact.js'
import {failure, type Failure} from '../../../../domain/failure.js'
import {prose} from '../../../../domain/text/advice.js'
import {query} from '../../../core/programs/paths.js'
import type {RemoteHost} from '../../../core/programs/remote-host.js'
import {runOnHost} from '../../../core/programs/sudo.js'
import type {Docker} from '../backup/definitions.js'
import {LABEL} from '../containers.js'
import {expandNames, UNREADABLE, type ComposeHost} from './command.js'
import {parseComposeFile} from './config.js'
import {filesToRead} from './invocations.js'
import {traceRoutes, type Route, type WritableMount} from './routes.js'
import type {ComposeInvocation} from './types.js'

/** Returns a `refused` failure if a container can write to one of the routes from `traceProject`, or to an unknown file. */
export function distrustOf(routes: readonly Route[], host: RemoteHost | undefined): Failure | undefined {
  const writer = routes.find((route) => route.writer !== undefined)?.writer
  if (writer !== undefined) {
    return exposedFileRefusal(
      `the container ${writer.name} can change its own Compose project, because it can write to ${writer.source}`,
      host,
    )
  }

  const {mount, reason} = routes.find(({gap}) => gap?.mount !== undefined)?.gap ?? {}
  if (mount === undefined) return undefined

  return failure('refused', `the container ${mount.name} may be able to change its own Compose project: ${reason}`, {
    hint: prose`Define each variable of a file name in .env, and correct the errors that this command shows: ${runOnHost(host)`docker compose config --quiet`}`,
  })
}

/** Returns the `refused` failure for a project that has one of its files in a writable mount. */
export function exposedFileRefusal(message: string, host: RemoteHost | undefined): Failure {
  return failure('refused', message, {
    hint: prose`Check the Compose, env, secret and build files for changes that are not yours. Keep them outside of that mount, or make it read-only. Then run ${runOnHost(host)`docker compose up -d`}`,
  })
}

/** Returns a warning for each Compose file that names unknown files. */
export function gapWarnings(routes: readonly Route[]): string[] {
  return compact(routes.map(({gap}) => gap && `the backup may lack files of the Compose project: ${gap.reason}`))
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
const MAX_DEPTH = 10
const MAX_BYTES = 1_000_000

/** Shell script that prints one record for each file: nothing if it is missing, otherwise `+` and its contents. */
const PRINT = `for file; do
  [ ! -f "$file" ] || { printf +; head -c ${MAX_BYTES} -- "$file" | tr '\\000' '\\n'; }; printf '\\0'
done`

/** Matches a file name that Compose changes before it opens the file. */
const NEEDS_EXPANSION = /^~|\$/

/** A Compose file, and the context in which Compose reads it. */
interface Source {
  readonly path: string
  /** The folder at which relative names start. */
  readonly base: string
  /** The files that define its variables. Later ones win. */
  readonly envFiles: readonly string[]
}

/** The file names in a Compose file, as they are written there. */
interface Names {
  /** Env files and label files. */
  readonly plain: readonly string[]
  readonly extended: readonly string[]
  readonly includes: readonly Readonly<Record<'envFiles' | 'files' | 'folder', readonly string[]>>[]
}

/** The files that a Compose file refers to. */
interface References {
  readonly paths: readonly string[]
  /** Those that are Compose files themselves. */
  readonly sources: readonly Source[]
  readonly gap?: Route['gap']
}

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
  const {folder} = invocation
  const {envFiles, files} = filesToRead(invocation)
  const routes = new Map<string, Route>()
  const isSafe = (path: string): boolean => routes.get(path)?.writer === undefined
  const trace = (paths: readonly string[]) =>
    traceRoutes(
      [...new Set(paths)].filter((path) => !routes.has(path)),
      mounts,
      daemon,
    ).map((found) => {
      for (const route of found) routes.set(route.path, route)
    })

  return safeTry(async function* () {
    yield* trace([folder, ...files, posix.join(folder, '.env'), ...envFiles])
    const seen = new Set<string>()
    let next: readonly Source[] = files.map((path) => ({path, base: folder, envFiles}))
    for (let depth = 0; next.length > 0; depth++) {
      const safe = next.filter(({path}) => isSafe(path))
      const texts = yield* query(PRINT, ['sh', ...safe.map(({path}) => path)], daemon.host, daemon.programs)
      const found: References[] = []
      for (const [index, source] of safe.entries()) {
        const key = JSON.stringify(source)
        if (!texts[index] || seen.has(key)) continue

        seen.add(key)
        const references =
          depth < MAX_DEPTH
            ? yield* referencesOf(source, texts[index].slice(1), isSafe, invocation, {...daemon, mounts})
            : onlyGap(`${source.path} is included through too many other files`, mounts)
        if (references.gap !== undefined) routes.set(source.path, {...routes.get(source.path)!, gap: references.gap})

        found.push(references)
      }

      yield* trace(found.flatMap(({paths}) => paths))
      next = found.flatMap(({sources}) => sources)
    }

    return ok([...routes.values()])
  })
}

function onlyGap(reason: string, [mount]: readonly WritableMount[]): References {
  return {paths: [], sources: [], gap: {reason, mount}}
}

function referencesOf(
  source: Source,
  text: string,
  isSafe: (path: string) => boolean,
  invocation: ComposeInvocation,
  site: ComposeHost,
): ResultAsync<References, Failure> {
  return safeTry(async function* () {
    const names = Buffer.byteLength(text) < MAX_BYTES ? await namedIn(text) : undefined
    if (names === undefined) return ok(onlyGap(`cannot parse ${source.path}`, site.mounts))

    const all = [...names.plain, ...names.extended, ...names.includes.flatMap((entry) => Object.values(entry).flat())]
    const open = [...new Set(all)].filter((name) => NEEDS_EXPANSION.test(name))
    if (open.length === 0) return ok(locate(names, source, new Map()))

    // Compose reads the project's .env if it is given no other file.
    const mayExpand = [...source.envFiles, posix.join(invocation.folder, '.env')].every((path) => isSafe(path))
    const expanded = mayExpand
      ? yield* expandNames(open, source.envFiles, invocation, site).orElse((failed) =>
          UNREADABLE.has(failed.kind) ? ok(new Map<string, string>()) : err(failed),
        )
      : new Map<string, string>()
    const references = locate(names, source, expanded)
    const unresolved = open.filter((name) => !expanded.has(name))
    if (unresolved.length === 0) return ok(references)

    // The route of an unsafe env file already names the mount that matters.
    const mount = mayExpand ? site.mounts[0] : undefined
    return ok({...references, gap: {reason: `cannot resolve ${unresolved.join(', ')} in ${source.path}`, mount}})
  })
}

/** Turns names into paths, by the rules of Compose. Leaves out those that need an entry in `expanded`, and have none. */
function locate(names: Names, {base, envFiles}: Source, expanded: ReadonlyMap<string, string>): References {
  const pathsOf = (written: readonly string[]): string[] =>
    compact(written.map((name) => (NEEDS_EXPANSION.test(name) ? expanded.get(name) : name)))
      .filter((name) => name !== '')
      .map((name) => posix.resolve(base, name))

  const paths = pathsOf(names.plain)
  const sources = pathsOf(names.extended).map((path) => ({path, base: posix.dirname(path), envFiles}))
  for (const include of names.includes) {
    const files = pathsOf(include.files)
    if (files[0] === undefined) continue

    const [folder = posix.dirname(files[0])] = pathsOf(include.folder)
    const own = include.envFiles.length > 0 ? pathsOf(include.envFiles) : [posix.join(folder, '.env')]
    paths.push(...own)
    // The env files of an included project can use the outer variables, but cannot override them.
    sources.push(...files.map((path) => ({path, base: folder, envFiles: [...envFiles, ...own, ...envFiles]})))
  }

  return {paths: [...paths, ...sources.map(({path}) => path)], sources}
}

/** Returns undefined for text that is not a Compose file. */
async function namedIn(text: string): Promise<Names | undefined> {
  const file = await parseComposeFile(text)
  if (file === undefined) return undefined

  const services = file.services.map(([, service]) => service)
  const plain = services.flatMap((service) => [service['env_file'], service['label_file']].flat())
  return {
    plain: plain.flatMap((entry) => strings(entry, field(entry, 'path'))),
    extended: services.flatMap((service) => strings(field(service['extends'], 'file'))),
    includes: file.includes.map((entry) => ({
      files: strings(entry, field(entry, 'path')),
      envFiles: strings(field(entry, 'env_file')),
      folder: strings(field(entry, 'project_directory')),
    })),
  }
}

function field(entry: unknown, key: string): unknown {
  return (Object(entry) as Record<string, unknown>)[key]
}

function strings(...values: readonly unknown[]): string[] {
  return values.flat().filter((value) => typeof value === 'string')
}
