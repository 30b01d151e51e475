import fs from 'node:fs'
import path from 'node:path'
import {err, ok, type Result} from 'neverthrow'
import {changedSinceApproval} from '../../config/approved-copy.js'
import {guardFile, guardFolder} from '../../config/file-guard.js'
import {problemsFailure, type ConfigProblem} from '../../config/problem.js'
import type {Failure} from '../../domain/failure.js'
import {homelab, prose, runOn} from '../../domain/text/advice.js'
import {parseConfigDuration} from '../../domain/time/duration.js'
import type {ConfigContext} from '../core/config-context.js'
import type {Plugin} from '../core/programs/plugin.js'

const FOLDER = 'plugins.d'
const HOUR_MS = 3_600_000

type Project = Pick<ConfigContext, 'approved' | 'file' | 'uid'>

interface RawPlugin {
  readonly plugin?: string | undefined
  readonly options?: Readonly<Record<string, unknown>> | undefined
  readonly timeout?: string | undefined
}

/**
 * Returns the plugin that a section of the config file names.
 * @param own the plugin that manages the service. It is used if the section names none.
 */
export function pluginOf(
  {options, plugin, timeout = ''}: RawPlugin,
  project: Project,
  own?: Plugin,
  usualMs = HOUR_MS,
): Plugin {
  const name = plugin ?? own?.name ?? ''
  return {
    name,
    options: options ?? (plugin === undefined ? own?.options : undefined) ?? {},
    timeoutMs: parseConfigDuration(timeout).unwrapOr(usualMs),
    find: () => findPlugin(name, project),
  }
}

function findPlugin(name: string, {approved, file, uid}: Project): Result<string, Failure> {
  const beside = (config: string): string => path.join(path.dirname(config), FOLDER, name)
  return (approved?.locate() ?? ok(file)).andThen((source) => {
    if (pluginFileProblems(beside(source), uid).length === 0) return ok(fs.realpathSync(beside(source)))

    // Plugins run from a saved copy that the user has approved. Report problems against the original file instead,
    // because that is the one the user can fix.
    const problems = pluginFileProblems(beside(file), uid)
    return err(problems.length === 0 ? changedSinceApproval(file) : invalid(problems))
  })
}

/**
 * Checks that other users cannot change a plugin. The plugin file may be a symlink, so both its folder and the link
 * target are checked.
 */
function pluginFileProblems(file: string, uid: number | undefined): ConfigProblem[] {
  if (!fs.existsSync(file)) {
    return [{file, message: 'does not exist', remedy: 'create the plugin file, or correct the plugin name'}]
  }

  const problems = [...guardFolder(path.dirname(file), uid), ...guardFile(file, uid)]
  if (problems.length > 0) return problems.slice(0, 1)

  // Windows has neither user IDs nor an executable bit.
  const isExecutable = uid === undefined || (fs.statSync(file).mode & 0o111) !== 0
  return isExecutable ? [] : [{file, message: 'is not executable', remedy: runOn('this-computer')`chmod +x ${file}`}]
}

/**
 * Checks that all plugins can be run. Fails with `config-invalid`, listing each plugin that is missing, not executable
 * or writable by other users.
 */
export function checkPlugins(plugins: readonly Plugin[]): Result<void, Failure> {
  const problems = plugins.flatMap((plugin) =>
    plugin.find().match(
      () => [],
      ({details, hint = '', message}) =>
        (details?.problems as ConfigProblem[] | undefined) ?? [{file: plugin.name, message, remedy: hint}],
    ),
  )
  const unique = new Map(problems.map((problem) => [problem.file, problem]))
  return unique.size === 0 ? ok(undefined) : err(invalid([...unique.values()]))
}

function invalid(problems: readonly ConfigProblem[]): Failure {
  return problemsFailure('config-invalid', 'plugin', problems, prose`to check again: ${homelab`autopilot validate`}`)
}
