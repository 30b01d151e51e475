import {posix} from 'node:path'
import {ok, safeTry, type ResultAsync} from 'neverthrow'
import {fail, type Failure} from '../../../domain/failure.js'
import {isWithin, outermost, query} from '../paths.js'
import type {Programs, RemoteHost} from '../program.js'
import {readVolumes, type Application} from './application.js'
import {parseComposeFile} from './compose-config.js'
import {isSystemPath, type ComposeInvocation, type ComposeService} from './compose-project.js'
import {DEFAULT_FILES} from './invocations.js'

const NOT_EMPTY = `[ -z "$(ls -A -- "$1" 2>/dev/null)" ] || printf '%s\\0' "$1"`
const UNMOUNTED = 'for path; do mountpoint -q -- "$path" || printf "%s\\n" "$path"; done'

/** Prints the type and the real path for each path. */
const LOCATE = `for path; do
if [ -d "$path" ] || [ -f "$path" ]; then echo "file $(readlink -f -- "$path")"
elif [ -e "$path" ]; then echo other; else echo missing; fi
done`

/**
 * Returns the paths of an application that contain data: its project folder and files, bind mounts and volumes, without those of the
 * host system. Fails with `not-found` if one of them is missing.
 */
export function applicationPaths(
  application: Application,
  {exclude, excludedMounts = []}: {readonly exclude: readonly string[]; readonly excludedMounts?: readonly string[]},
  programs: Programs,
): ResultAsync<readonly string[], Failure> {
  return safeTry(async function* () {
    const {containers, host, project} = application
    const invocation = project?.invocation ?? application.unreadable?.invocation
    const isExcluded = (path: string): boolean =>
      isSystemPath(path) ||
      excludedMounts.includes(posix.resolve(path)) ||
      exclude.some((pattern) => pattern.startsWith('/') && isWithin(path, pattern))
    // Containers know their mounts better than the Compose files, which may have changed or depend on shell variables.
    const notCreated = (project?.services ?? []).filter(({name}) => !containers.some(({service}) => service === name))
    const required = notCreated.filter(({isOptional}) => !isOptional)
    const volumes = yield* volumePaths(application, required, isExcluded, programs)
    const secrets = project?.files.filter((file) => file.startsWith('/') && !isWithin(file, project.folder)) ?? []
    const needed = [
      ...(project === undefined ? [] : [project.folder]),
      ...required.flatMap(({binds}) => binds),
      ...containers.flatMap(({mounts}) => mounts.filter(({type}) => type === 'bind').map(({source}) => source)),
      ...volumes,
      ...secrets,
    ]
    // Without its Compose files, the folder may be empty, which would look like a disk that is not mounted.
    const remains = application.unreadable?.invocation.folder
    const leftover = remains === undefined ? [] : yield* query(NOT_EMPTY, ['sh', remains], host, programs)
    const optional = [
      ...leftover,
      // Docker creates the folders of a service at its first start, which those of a profile may never have had.
      ...notCreated.flatMap(({binds}) => binds),
      // Like a project folder, it may contain bind mounts that are empty for a good reason.
      ...(invocation?.mountFolder === undefined ? [] : [invocation.mountFolder]),
      ...(invocation === undefined ? [] : await filesOfProject(invocation, host, programs)),
    ]

    const wanted = [...new Set([...needed, ...optional])].filter((path) => !isExcluded(path))
    const printed = yield* await programs.run({command: 'sh', args: ['-c', LOCATE, 'sh', ...wanted], host})
    const lines = printed.split('\n')
    const missing = wanted.filter((path, index) => lines[index] === 'missing' && needed.includes(path))
    if (missing.length > 0) {
      return fail('not-found', `${missing.join(', ')} not found`, {
        hint: 'Check whether its disk is mounted, and whether you may read it; volumes need root. If it is gone for good, add it to exclude',
      })
    }

    const paths = lines.flatMap((line) => (line.startsWith('file ') ? line.slice('file '.length) : []))
    const roots = outermost(paths.filter((path) => !isSystemPath(path)))
    return roots.length > 0
      ? ok(roots)
      : fail('config-invalid', 'it has no volumes or bind mounts with data', {
          hint: 'Keep its data in a volume, or set backup: false',
        })
  })
}

/** @param required the services without a container, whose volumes must exist all the same */
function volumePaths(
  application: Application,
  required: readonly ComposeService[],
  isExcluded: (path: string) => boolean,
  programs: Programs,
): ResultAsync<readonly string[], Failure> {
  return safeTry(async function* () {
    const existing = yield* await readVolumes(application, programs)
    const names = new Set(required.flatMap((service) => service.volumes))
    const missing = [...names].filter((name) => !existing.some((volume) => volume.name === name))
    if (missing.length > 0) {
      return fail('not-found', `volume ${missing.join(', ')} does not exist`, {
        hint: 'If the project is new, start it once with docker compose up -d; otherwise its data is gone',
      })
    }

    const volumes = existing.filter(({options, path}) => options['type'] !== 'tmpfs' && !isExcluded(path))
    // Volumes on devices are mounted only while a container uses them. Those that are bind mounts can always be read.
    const devices = volumes.filter(
      ({mountpoint, options, path}) => options['device'] !== undefined && path === mountpoint,
    )
    const args = ['-c', UNMOUNTED, 'sh', ...devices.map(({path}) => path)]
    const printed = devices.length === 0 ? '' : yield* await programs.run({command: 'sh', args, host: application.host})
    const unmounted = devices.find(({path}) => printed.split('\n').includes(path))
    return unmounted === undefined
      ? ok(volumes.map(({path}) => path))
      : fail('not-found', `volume ${unmounted.name} is not mounted`, {
          hint: 'Docker mounts it while a container uses it. Start the service first',
        })
  })
}

/** Files may include others, and these again others. */
const ROUNDS = 5

/** Prints the name and the text of each file that exists, with a NUL after each of them. */
const PRINT = `for file; do [ -f "$file" ] && printf '%s\\0' "$file" && head -c 1000000 -- "$file" && printf '\\0'; done; true`

/**
 * Returns the files that a project is made of, which may be anywhere: Compose files and those that they include, and files with
 * variables. Compose itself does not print them.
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
      // Paths in a file from `--file` start at the project folder, and those in an included file at that file.
      const base = round === 0 ? folder : posix.dirname(file)
      named.push(...(await namedIn(text)).map((name) => posix.resolve(base, name)))
    }

    next = named.filter((name) => !found.has(name))
  }

  return [...found]
}

/** Returns the files that a Compose file names. Others have no services, and name none. */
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
