import fs from 'node:fs'
import {err, ok, okAsync, ResultAsync, type Result} from 'neverthrow'
import type {CreationDefaults} from '../domain/create/defaults.js'
import type {Failure} from '../domain/failure.js'
import {holdsSecret, type Configuration, type ContextSettings, type FileSettings} from './configuration.js'
import {guardFile, guardProjectFile, guardSecretFile} from './file-guard.js'
import {stateFolder, userFile, type AppEnvironment} from './locations.js'
import {configurationFailure, type ConfigProblem} from './problem.js'
import {isApproved, unapprovedParts, withoutUnapproved} from './project-approval.js'
import {projectFile} from './project-file.js'
import {SettingsCache, stampOf} from './settings-cache.js'

/**
 * Merges the user's config file and the closest project file. Missing files are allowed. Fails with `config-invalid`
 * and the problems of both files.
 */
export function loadConfiguration(environment: AppEnvironment): ResultAsync<Configuration, Failure> {
  return new ResultAsync(load(environment))
}

/**
 * Loads the closest project file, including unapproved settings. Fails with `config-invalid` if it is invalid, unsafe
 * or unreadable.
 */
export function loadProjectFile(
  environment: AppEnvironment,
): ResultAsync<{readonly file: string; readonly settings: FileSettings} | undefined, Failure> {
  const file = projectFile(environment)
  if (file === undefined) return okAsync(undefined)

  const cache = new SettingsCache(stateFolder(environment), environment)
  return new ResultAsync(readSettings(file, environment, cache, false))
    .map((settings) => ({file, settings}))
    .mapErr(configurationFailure)
}

async function load(environment: AppEnvironment): Promise<Result<Configuration, Failure>> {
  const cache = new SettingsCache(stateFolder(environment), environment)
  const files = {user: userFile(environment), project: projectFile(environment)}
  const [user, project] = await Promise.all([
    fs.existsSync(files.user) ? readSettings(files.user, environment, cache, true) : ok(undefined),
    files.project === undefined ? ok(undefined) : readSettings(files.project, environment, cache, false),
  ])
  const problems = [project, user].flatMap((settings) => (settings.isErr() ? settings.error : []))
  if (user.isErr() || project.isErr()) return err(configurationFailure(problems))

  const read = [files.project, files.user].filter((file, index) => [project, user][index]?.value !== undefined)
  const merged = merge(user.value ?? EMPTY, project.value ?? EMPTY, read as string[])
  if (files.project === undefined || project.value === undefined) return ok(merged)

  const unapproved = unapprovedParts(files.project, project.value)
  if (unapproved === undefined || isApproved(files.project, project.value, environment)) return ok(merged)
  return ok({...merge(user.value ?? EMPTY, withoutUnapproved(project.value), read as string[]), unapproved})
}

const EMPTY: FileSettings = {contexts: {}, machineClasses: {}}

/**
 * Reads one file, from the cache if it hasn't changed since it was checked.
 * @param own true for the user's own file, which is trusted; a project file is judged by its content instead
 */
async function readSettings(
  file: string,
  environment: AppEnvironment,
  cache: SettingsCache,
  own: boolean,
): Promise<Result<FileSettings, ConfigProblem[]>> {
  try {
    const guarded = own ? guardFile(file, environment.uid) : guardProjectFile(file)
    if (guarded.length > 0) return err(guarded)

    const stamp = stampOf(fs.statSync(file, {bigint: true}), environment.version)
    const cached = cache.get(file, stamp)
    if (cached) return ok(cached)

    const {readSettingsFile} = await import('./read-settings-file.js')
    const settings = readSettingsFile({file, home: environment.home})
    if (settings.isErr()) return settings
    if (holdsSecret(settings.value)) {
      const open = guardSecretFile(file, environment.uid)
      if (open.length > 0) return err(open)
    }

    cache.put(file, stamp, settings.value)
    return settings
  } catch (error) {
    return err([unreadable(file, error)])
  }
}

function unreadable(file: string, error: unknown): ConfigProblem {
  const code = (error as NodeJS.ErrnoException).code ?? String(error)
  return {file, message: `cannot be read (${code})`, remedy: 'check its permissions'}
}

/** Merges two config files. Each context is taken as a whole, so that the settings of two clusters never mix. */
function merge(user: FileSettings, project: FileSettings, files: readonly string[]): Configuration {
  const currentContext = project.currentContext ?? user.currentContext
  const images = {...user.images, ...project.images}
  const shared = layered(user, project)
  const withDefaults = (
    {contexts}: FileSettings,
    inner: (own: ContextSettings) => Pick<ContextSettings, 'defaults' | 'nodes'>,
    more: {readonly project?: true} = {},
  ): Configuration['contexts'] =>
    Object.fromEntries(
      Object.entries(contexts).map(([name, context]) => [name, {...context, ...more, ...inner(context)}]),
    )
  return {
    files,
    ...(Object.keys(images).length > 0 && {images}),
    ...(currentContext !== undefined && {currentContext}),
    ...(Object.keys(shared.defaults).length > 0 && {defaults: shared.defaults}),
    ...(Object.keys(shared.nodes).length > 0 && {nodes: shared.nodes}),
    contexts: {
      ...withDefaults(project, (own) => layered(shared, own), {project: true}),
      ...withDefaults(user, (own) => layered(user, own, project)),
    },
    machineClasses: {...user.machineClasses, ...project.machineClasses},
  }
}

/** The defaults of new guests, everywhere and by node. Later layers override earlier ones. */
function layered(
  ...layers: readonly Pick<FileSettings, 'defaults' | 'nodes'>[]
): Pick<ContextSettings, 'defaults' | 'nodes'> {
  const merged = (all: readonly (CreationDefaults | undefined)[]): CreationDefaults => Object.assign({}, ...all)
  const names = layers.flatMap(({nodes = {}}) => Object.keys(nodes))
  return {
    defaults: merged(layers.map(({defaults}) => defaults)),
    nodes: Object.fromEntries(names.map((name) => [name, merged(layers.map(({nodes}) => nodes?.[name]))])),
  }
}
