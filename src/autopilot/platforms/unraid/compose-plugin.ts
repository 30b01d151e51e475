import {posix} from 'node:path'
import {ok, safeTry, type ResultAsync} from 'neverthrow'
import type {Failure} from '../../../domain/failure.js'
import {shellScript} from '../../../domain/shell/script.js'
import {query} from '../../core/programs/paths.js'
import type {Programs} from '../../core/programs/program.js'
import type {RemoteHost} from '../../core/programs/remote-host.js'
import type {ComposeInvocation} from '../docker/compose/types.js'
import {parseIni} from './ini.js'
import listProjects from './list-projects.sh'

const PLUGIN = '/boot/config/plugins/compose.manager'
const SETTINGS = `grep -s '^PROJECTS_FOLDER=' ${PLUGIN}/compose.manager.cfg; printf '\\0'`

const PROJECTS = shellScript([listProjects])

/** A project of the Docker Compose Manager plugin. */
export interface PluginProject {
  /** The folder with the Compose Manager plugin's settings for this project. The Compose files may be elsewhere. */
  readonly folder: string
  /** The options with which the Compose Manager plugin starts the project. */
  readonly invocation: ComposeInvocation
}

interface ComposePlugin {
  readonly projectsFolder: string
  readonly projects: readonly PluginProject[]
}

/**
 * Reads the projects of Unraid's Compose Manager plugin, including stopped ones. Fails with `unreachable` if the server
 * is offline.
 */
export function readComposePlugin(
  host: RemoteHost | undefined,
  programs: Programs,
): ResultAsync<ComposePlugin, Failure> {
  return safeTry(async function* () {
    const [settings = ''] = yield* query(SETTINGS, [], host, programs)
    const configured = parseIni(settings).get('')!.get('PROJECTS_FOLDER') ?? ''
    const projectsFolder = /^\/[^/]/.test(configured) ? posix.resolve(configured) : `${PLUGIN}/projects`
    const records = yield* query(PROJECTS, [projectsFolder], host, programs.outsideView())
    const projects: PluginProject[] = []
    while (records.length >= 4) {
      const [folder = '', title = '', envFile = '', lines = ''] = records.splice(0, 4)
      const name = (title || posix.basename(folder)).replaceAll(/[ .-]/g, '_').toLowerCase()
      const paths = lines
        .split('\n')
        .filter((line) => line.startsWith('/'))
        .map((line) => posix.resolve(line))
      const isOverride = (file: string): boolean => posix.basename(file).includes('.override.')
      const files = [...paths.filter((file) => !isOverride(file)).sort(), ...paths.filter((file) => isOverride(file))]
      const envFiles = envFile.startsWith('/') ? [posix.resolve(envFile)] : []
      // Skip projects with names that Compose rejects, because they can never have run.
      if (!/^[a-z\d]\w*$/.test(name) || files.length === 0) continue

      projects.push({folder, invocation: {name, folder: posix.dirname(files[0]!), files, envFiles, profiles: []}})
    }

    return ok({projectsFolder, projects})
  })
}
