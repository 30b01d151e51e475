import {posix} from 'node:path'
import {err, ok, safeTry, type Result} from 'neverthrow'
import {compact} from '../../../../domain/compact.js'
import {defined} from '../../../../domain/defined.js'
import {fail, failure, type Failure} from '../../../../domain/failure.js'
import {homelab, prose} from '../../../../domain/text/advice.js'
import {query} from '../../../core/programs/paths.js'
import type {Program, Programs} from '../../../core/programs/program.js'
import type {RemoteHost} from '../../../core/programs/remote-host.js'
import {runOnHost} from '../../../core/programs/sudo.js'
import {inspectContainers, LABEL, listContainers, withFinishedJobs} from '../containers.js'
import {notInstalled, optionsOf, programOf, runConfig, type ComposeHost} from './command.js'
import {enabledProfiles, mountOverride, servicesOf, unescaped} from './config.js'
import {DEFAULT_FILES, labeledInvocations, type LabeledInvocation} from './invocations.js'
import {loadProjectMemory, saveProjectMemory} from './memory.js'
import {
  serviceMounts,
  type ComposeInvocation,
  type ComposeLocation,
  type ComposeService,
  type Container,
} from './types.js'

export interface ComposeProject extends ComposeLocation {
  readonly name: string
  readonly folder: string
  readonly invocation: ComposeInvocation
  /**
   * The Compose command with this project's options, ready for a subcommand to be appended. It is `docker compose`, or
   * `docker-compose` on Debian 12.
   */
  readonly program: Pick<Program, 'args' | 'command' | 'wrapper'>
  /** What `program` is made of: its words, and the Compose file that it passes on stdin. */
  readonly command: {readonly words: readonly string[]; readonly override: string | undefined}
  readonly isOld: boolean
  readonly services: readonly ComposeService[]
  /** The files that the Compose project provides to its containers as `configs` and `secrets`. */
  readonly files: readonly string[]
  /** The output of `docker compose config`. It contains secrets. */
  readonly rendered?: string
}

/** A Compose project as described by its container labels, before Compose has read its files. */
interface LocatedProject {
  /**
   * The options for running `docker compose` on this project. The project name is empty if it is unknown until Compose
   * reads the files.
   */
  readonly invocation: ComposeInvocation
  /** Set if Compose files, env files or folders of the project do not exist on the host. */
  readonly unreadable: Failure | undefined
  /**
   * All containers on the Docker host, including those of other projects. `isFinishedJob` is not computed for this
   * list.
   */
  readonly hostContainers: readonly Container[]
}

/**
 * Shell script that prints whether Docker is installed, then the type and real path of $1. If $1 is a file, only its
 * parent folder is resolved, so a symlinked Compose file keeps its own name.
 */
const LOCATE = `
if command -v docker >/dev/null; then printf 'docker\\0'; else printf '\\0'; fi
if [ -d "$1" ]; then printf 'folder\\0%s\\0' "$(readlink -f -- "$1")"
elif [ -e "$1" ]; then printf 'file\\0%s\\0' "$(readlink -f -- "\${1%/*}/")/\${1##*/}"; fi`

const MISSING = `for path; do [ -e "$path" ] || printf '%s\\0' "$path"; done`

/**
 * Finds the files and options of a Compose project without running Compose. Fails with `not-supported` if Docker is not
 * installed (`not-found` if the path is missing too), and with `config-invalid` if several projects were started from
 * the path.
 */
export async function locateProject(
  location: ComposeLocation,
  programs: Programs,
): Promise<Result<LocatedProject, Failure>> {
  return safeTry(async function* () {
    const {host, invocation: given, project} = location
    const path = given?.folder ?? location.path
    const [docker, type, realPath = path] = yield* query(LOCATE, ['sh', path], host, programs)
    const unreadable = notFound(type === undefined ? [path] : [], host)
    if (docker === '') {
      return unreadable === undefined ? notInstalled('Docker', 'docker.io docker-compose', host) : err(unreadable)
    }

    if (given !== undefined) return ok({invocation: given, unreadable, hostContainers: []})

    const hostContainers = yield* await inspectContainers([], host, programs)
    const labeled = yield* labeledInvocations(hostContainers, host, programs)
    const chosen = yield* choose(labeled, location, realPath)
    if (chosen !== undefined) {
      return ok({invocation: chosen.invocation, unreadable: notFound(chosen.missing, host), hostContainers})
    }

    const byPath = type === 'file' ? {folder: posix.dirname(path), files: [path]} : {folder: path, files: []}
    const byDefault = {name: project ?? '', ...byPath, envFiles: [], profiles: []}
    const {invocation = byDefault} = loadProjectMemory(location, programs)
    const files = [invocation.folder, ...invocation.files, ...invocation.envFiles]
    const gone = yield* query(MISSING, ['sh', ...files], host, programs)
    // A missing docker-compose.yml was probably renamed to another default name, such as compose.yaml, so let Compose
    // find it. This is safe, because the project is not started if its mounts have changed.
    const isRenamed = gone.length > 0 && gone.every((file) => DEFAULT_FILES.includes(posix.relative(path, file)))
    return ok(
      isRenamed
        ? {invocation: {...invocation, files: []}, unreadable: undefined, hostContainers}
        : {invocation, unreadable: notFound(gone, host), hostContainers},
    )
  })
}

/** Returns the options with which Compose was last run for the project with this path and name. */
function choose(
  labeled: readonly LabeledInvocation[],
  {path, project}: ComposeLocation,
  realPath: string,
): Result<LabeledInvocation | undefined, Failure> {
  const named = labeled.filter(({invocation}) => project === undefined || invocation.name === project)
  const here = named.filter(({matchingPaths}) => matchingPaths.includes(path) || matchingPaths.includes(realPath))
  const names = [...new Set(here.map(({invocation}) => invocation.name))].sort()
  if (names.length > 1) {
    return fail('config-invalid', `several Compose projects were started from ${path}: ${names.join(', ')}`, {
      hint: `Add one service per project, and set project to its name, e.g. project: ${names[0]}`,
    })
  }

  // Fall back to matching by project name, because Portainer moves a stack to a new folder with each version.
  return ok(here[0] ?? (project === undefined ? undefined : named.find(({missing}) => missing.length === 0)))
}

/**
 * Reads a project's configuration by running Compose, and returns the project with its containers. It does not check who
 * can change the files, so use `readProject` or `readApplication`. Fails with `not-supported` without Compose, and with
 * `task-failed` if Compose rejects the files.
 * @param mayReuse true to allow cached Compose output; safe only if no container will be recreated from the result
 */
export async function renderProject(
  location: ComposeLocation,
  located: LocatedProject,
  mayReuse: boolean,
  site: ComposeHost,
): Promise<Result<{project: ComposeProject; containers: Container[]}, Failure>> {
  return safeTry(async function* () {
    const {host, programs} = site
    const {folder, name: knownName} = located.invocation
    const ids = located.hostContainers.filter(({project}) => project === knownName).map(({id}) => id)
    const {compose, config, isOld, name, rendered} = yield* runConfig(located.invocation, mayReuse ? ids : [], site)
    const containers = yield* await membersOf(name, located, host, programs)
    const hasStarted = containers.some(({service}) => service !== undefined)
    const profiles = hasStarted ? enabledProfiles(config, containers) : located.invocation.profiles
    const invocation = {...located.invocation, name, profiles}
    rememberStart(location, invocation, containers, programs)

    const words = [...compose, ...optionsOf(invocation)]
    const override = mountOverride(config, invocation)
    const project = {
      ...location,
      name,
      folder,
      invocation,
      isOld,
      rendered,
      program: programOf(override === undefined ? words : withOverride(words, override, isOld)),
      command: {words, override},
      services: servicesOf(config, invocation),
      files: [config.configs, config.secrets].flatMap((all) =>
        compact(Object.values(all ?? {}).map((entry) => entry?.file && unescaped(entry.file))),
      ),
    }
    return ok({project, containers})
  })
}

/**
 * Returns all containers that carry a project's label, except those of `docker compose run`. Fails like `Programs.run`.
 */
export function membersOf(
  name: string,
  {hostContainers}: LocatedProject,
  host: RemoteHost | undefined,
  programs: Programs,
): Promise<Result<Container[], Failure>> {
  const members = hostContainers.filter(({labels, project}) => project === name && labels[`${LABEL}.oneoff`] !== 'True')
  return withFinishedJobs(members, host, programs)
}

/** Saves the options and mounts of a project that Compose has started, for the time after `docker compose down`. */
export function rememberStart(
  location: ComposeLocation,
  invocation: ComposeInvocation,
  containers: readonly Container[],
  programs: Programs,
): void {
  if (containers.every(({service}) => service === undefined)) return

  const before = loadProjectMemory(location, programs)
  // If a Compose service has no container right now, keep the mounts that were saved for it earlier. The service may
  // still be part of the project, for example during `docker compose down`.
  const removed = (before.mounts ?? []).filter((mount) => !containers.some(({service}) => service === mount.service))
  const kept = before.invocation?.name === invocation.name ? removed : []
  // Sort the mounts, because Docker lists them in random order.
  const mounts = [...serviceMounts(containers), ...kept].sort((a, b) =>
    JSON.stringify(a).localeCompare(JSON.stringify(b), 'en'),
  )
  saveProjectMemory(location, {invocation, mounts}, programs)
}

/**
 * Returns a project whose services have other images than its files say. Fails with `conflict` if those files are not
 * known, because Compose would then read only the override.
 * @param images the name of the image, by service
 */
export function withImages(
  project: ComposeProject,
  images: ReadonlyMap<string, string>,
): Result<ComposeProject, Failure> {
  if (images.size === 0) return ok(project)
  if (project.invocation.files.length === 0) {
    return fail('conflict', `cannot start other images for ${project.name}, because its Compose files are not known`, {
      hint: prose`Create its containers once with ${runOnHost(project.host)`docker compose up --no-start`}, and try again`,
    })
  }

  const {command, isOld, program, services} = project
  const override = JSON.parse(command.override ?? '{"services": {}}') as {services: Record<string, object>}
  for (const [name, image] of images) override.services[name] = {...override.services[name], image}

  return ok({
    ...project,
    program: {...program, ...programOf(withOverride(command.words, JSON.stringify(override), isOld))},
    services: services.map((service) => ({...service, ...defined({image: images.get(service.name)})})),
  })
}

/**
 * Wraps a Compose command to pass an extra Compose file on stdin. Compose v1 does not accept `-` next to other files,
 * so it gets /dev/stdin.
 */
function withOverride(words: readonly string[], override: string, isOld: boolean): string[] {
  return [
    'sh',
    '-c',
    'printf %s "$1" | (shift; exec "$@")',
    'sh',
    override,
    ...words,
    `--file=${isOld ? '/dev/stdin' : '-'}`,
  ]
}

function notFound(paths: readonly string[], host: RemoteHost | undefined): Failure | undefined {
  if (paths.length === 0) return undefined

  return failure('not-found', `${paths.join(', ')} not found on ${host?.destination ?? 'this machine'}`, {
    hint: prose`In the config file, set compose to the folder of the project. If its files have moved, start the project once with ${runOnHost(host)`docker compose up -d`}. If the files are lost: ${homelab`autopilot restore SERVICE --in-place`}`,
  })
}

/**
 * Returns the containers that Compose created for the services of a project, including stopped ones. Passes on the
 * failures of `listContainers`.
 */
export async function containersOf(
  {host, name}: Pick<ComposeProject, 'host' | 'name'>,
  programs: Programs,
): Promise<Result<Container[], Failure>> {
  const labeled = await listContainers(
    [`label=${LABEL}.project=${name}`, `label=${LABEL}.oneoff=False`],
    host,
    programs,
  )
  return labeled.map((containers) =>
    containers.filter(({project, service}) => project === name && service !== undefined),
  )
}
