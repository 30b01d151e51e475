import {posix} from 'node:path'
import type {ResultAsync} from 'neverthrow'
import {compact} from '../../../../domain/compact.js'
import type {Failure} from '../../../../domain/failure.js'
import {isWithin, query} from '../../../core/programs/paths.js'
import type {Programs} from '../../../core/programs/program.js'
import type {RemoteHost} from '../../../core/programs/remote-host.js'
import {LABEL} from '../containers.js'
import type {ComposeInvocation, Container} from './types.js'

/**
 * The container label that records the base folder of relative bind mounts. The autopilot sets it when it recreates a
 * project's containers.
 */
export const MOUNT_FOLDER_LABEL = 'homelab.mount-folder'

/** The file names that Compose searches for by default. */
export const DEFAULT_FILES = ['compose', 'docker-compose'].flatMap((name) =>
  ['.yaml', '.yml', '.override.yaml', '.override.yml'].map((suffix) => `${name}${suffix}`),
)
const STANDARD_INPUT = ['-', '/dev/stdin']

/**
 * Compose lists a project's files in container labels. Use at most this many, because a malicious label could list
 * thousands.
 */
const MAX_FILES = 50
const MAX_COMMAS_IN_PATH = 3

/**
 * Shell script that prints one record per path: the real path for a folder, `file` for a file, and nothing otherwise.
 */
const PROBE = `for path; do
  if [ -f "$path" ]; then printf file; elif cd -P -- "$path" 2>/dev/null; then printf %s "$PWD"; fi
  printf '\\0'
done`

/** The options with which Compose was run when it created a container. */
export interface LabeledInvocation {
  /** The Compose options from the container's labels. `profiles` is always empty, because labels do not record them. */
  readonly invocation: ComposeInvocation
  /** The files named in the container's Compose labels that do not exist on the host. */
  readonly missing: readonly string[]
  /** The paths that identify this Compose project. A service's `compose` setting may be any one of them. */
  readonly matchingPaths: readonly string[]
}

/**
 * Looks up a path on the host: returns the real path for a folder, `file` for a file, and an empty string otherwise.
 */
type Probe = (path: string) => string

/**
 * Reads the options of past Docker Compose commands from container labels, newest first. One project can have several
 * sets of options, because Compose recreates and relabels only the containers that changed. Returns the failures of
 * `Programs.run`.
 * @param containers all containers of the host, newest first
 */
export function labeledInvocations(
  containers: readonly Container[],
  host: RemoteHost | undefined,
  programs: Programs,
): ResultAsync<LabeledInvocation[], Failure> {
  const read = (probe: Probe): LabeledInvocation[] =>
    compact(containers.map((container) => invocationOf(container, containers, probe)))
  // Parse the containers' labels twice. This first pass only collects the paths in them, so that a single command can
  // check all paths on the host.
  const candidates = new Set<string>()
  read((path) => {
    candidates.add(path)
    return ''
  })
  const paths = [...candidates]
  return query(PROBE, ['sh', ...paths], host, programs).map((records) => {
    const answers = new Map(paths.map((path, index) => [path, records[index]]))
    return read((path) => answers.get(path) ?? '')
  })
}

function invocationOf(container: Container, all: readonly Container[], probe: Probe): LabeledInvocation | undefined {
  const {labels, project: name, service} = container
  const workingDir = labels[`${LABEL}.project.working_dir`] ?? ''
  if (name === undefined || service === undefined || !/^\/\P{Cc}*$/u.test(workingDir)) return undefined

  const labelFolder = posix.resolve(workingDir)
  const fileList = splitList(labels[`${LABEL}.project.config_files`]).filter((file) => !STANDARD_INPUT.includes(file))
  const envList = splitList(labels[`${LABEL}.project.environment_file`])
  const callers = namesAt(fileList, 0).map((file) => callerFolder(labelFolder, file))
  const bases = [...callers.filter((folder) => folder !== labelFolder), labelFolder]

  const readFrom = (toHost: (path: string) => string): LabeledInvocation => {
    const folder = toHost(labelFolder)
    const isFile = (path: string): boolean => probe(path) === 'file'
    const locate = (file: string): string[] => bases.map((base) => toHost(posix.resolve(base, file)))
    const defaults = DEFAULT_FILES.map((file) => posix.join(folder, file))
    const hasDefault = defaults.filter((file) => isFile(file)).length > 0

    const labeled = resolveList(fileList, locate, isFile)
    // The Compose file may have been renamed since the container was created, for example from docker-compose.yml to
    // compose.yaml. If the container used only default file names, look for those defaults in the folder again.
    const isRenamed = hasDefault && labeled.every((file) => defaults.includes(file)) && !labeled.every(isFile)
    const files = isRenamed || labeled.length === 0 ? defaultFiles(folder, isFile) : labeled
    // The list of env files in the container's label can be wrong. It might include a default `.env` file that does not
    // exist, and Portainer sometimes omits its `stack.env` file.
    const envFiles = resolveList(envList, locate, isFile).filter((file) => file !== `${folder}/.env` || isFile(file))
    if (folder !== labelFolder && isFile(`${folder}/stack.env`) && envFiles.length === 0) {
      envFiles.push(`${folder}/stack.env`)
    }

    const ownLabel = labels[MOUNT_FOLDER_LABEL]
    const mountFolder = ownLabel?.startsWith('/') === true ? posix.resolve(ownLabel) : labelFolder
    const folders = [folder, mountFolder, ...labeled.slice(0, 1).map((file) => posix.dirname(file))]
    const realFiles = labeled.map((file) => posix.join(probe(posix.dirname(file)), posix.basename(file)))
    return {
      invocation: {name, folder, files, envFiles, profiles: [], ...(mountFolder !== folder && {mountFolder})},
      missing: [
        ...(files.length === 0 ? defaults.slice(0, 1) : []),
        ...[...files, ...envFiles].filter((file) => !isFile(file)),
      ],
      matchingPaths: [...folders, ...folders.map((path) => probe(path)), ...labeled, ...realFiles],
    }
  }

  const onHost = readFrom((path) => path)
  const inManagers = all
    .filter((other) => isManager(other))
    .map((manager) => readFrom((path) => hostPathOf(path, manager)))
  return [onHost, ...inManagers].find(({missing}) => missing.length === 0) ?? onHost
}

/** Returns the Compose file and the override file that Compose would find in a folder. */
function defaultFiles(folder: string, isFile: (path: string) => boolean): string[] {
  const existing = DEFAULT_FILES.filter((name) => isFile(posix.join(folder, name)))
  const main = existing.find((name) => !name.includes('.override.'))
  const override = existing.find((name) => name.includes('.override.'))
  return main === undefined ? [] : compact([main, override]).map((name) => posix.join(folder, name))
}

/**
 * True for a container that manages Docker, such as Portainer. Only such containers may supply Compose files, because a
 * malicious Compose file can gain root access to the host.
 */
function isManager({imageName, mounts}: Container): boolean {
  const hasSocket = mounts.some(({destination, source}) =>
    [source, destination].some((path) => /\/docker\.sock$/.test(path)),
  )
  return hasSocket || /(?:^|\/)portainer(?:-[ce]e)?(?:[:@]|$)/.test(imageName)
}

/** Translates a path inside a container into the path on the host. */
function hostPathOf(path: string, {mounts}: Container): string {
  const [closest] = mounts
    .filter(({destination, source}) => source.startsWith('/') && isWithin(path, destination))
    .sort((a, b) => b.destination.length - a.destination.length)
  return closest === undefined ? path : posix.join(closest.source, path.slice(closest.destination.length))
}

/**
 * Infers the directory in which Compose v1 was run, because the paths in its container labels are relative to it. For
 * example, `../compose.yml` means that it ran in some subfolder of the project. The placeholder `_` stands for that
 * subfolder's unknown name.
 */
function callerFolder(folder: string, firstFile: string): string {
  const steps = posix.dirname(firstFile).split('/')
  const ups = steps.filter((step) => step === '..')
  const downs = steps.filter((step) => step !== '..' && step !== '.')
  if (firstFile.startsWith('/') || !`/${folder}`.endsWith(downs.map((step) => `/${step}`).join(''))) return folder
  return posix.resolve(folder, ...downs.map(() => '..'), ...ups.map(() => '_'))
}

function splitList(label = ''): string[] {
  return label === '' ? [] : label.replaceAll(/\p{Cc}/gu, '?').split(',', MAX_FILES)
}

/**
 * Returns the Compose files named in a comma-separated container label. A path may itself contain commas, so adjacent
 * entries are joined if the result is an existing file.
 * @param locate returns the possible paths for a name
 */
function resolveList(
  entries: readonly string[],
  locate: (name: string) => readonly string[],
  isFile: (path: string) => boolean,
): string[] {
  const files: string[] = []
  for (let start = 0; start < entries.length;) {
    const choices = namesAt(entries, start).flatMap((name, index) =>
      locate(name).map((path) => ({path, length: index + 1})),
    )
    const {length, path} = choices.find((choice) => isFile(choice.path)) ?? choices[0]!
    files.push(path)
    start += length
  }

  return files
}

/**
 * Returns every possible file name that starts at a given position in a comma-separated list. There can be several,
 * because a name may contain commas. For example, `a,b,c` gives `a`, `a,b` and `a,b,c`.
 */
function namesAt(entries: readonly string[], start: number): string[] {
  const following = entries.slice(start, start + MAX_COMMAS_IN_PATH + 1)
  return following.map((_, index) => following.slice(0, index + 1).join(','))
}

/** Returns the paths at which Compose looks for a project's Compose files and env files. They need not exist. */
export function filesToRead({
  envFiles,
  files,
  folder,
}: ComposeInvocation): Record<'envFiles' | 'files', readonly string[]> {
  return {
    files: files.length > 0 ? files : DEFAULT_FILES.map((name) => posix.join(folder, name)),
    envFiles: envFiles.length > 0 ? envFiles : [posix.join(folder, '.env')],
  }
}
