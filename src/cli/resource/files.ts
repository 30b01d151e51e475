import {createHash} from 'node:crypto'
import fs from 'node:fs'
import path from 'node:path'
import {isDeepStrictEqual} from 'node:util'
import {err, ok, Result} from 'neverthrow'
import {problemsFailure, type ConfigProblem} from '../../config/problem.js'
import {readTextBytes} from '../../config/read-text.js'
import {fail, type Failure} from '../../domain/failure.js'
import {CLOUD_CONFIG_HEADER, JINJA_HEADER} from '../../domain/guest-config/user-data-settings.js'
import {byName} from '../../domain/resource/format.js'
import {isExportedGuest} from '../../domain/resource/guest/creation-fields.js'
import {withMountDefaults} from '../../domain/resource/guest/disks.js'
import {keyOf, resourceTitle, type Desired} from '../../domain/resource/resource.js'
import {homelab, prose} from '../../domain/text/advice.js'
import {hasHeaderOf} from '../../services/resource/export-files.js'
import {isNested} from '../../services/resource/stages.js'
import {readStdin, readTextFile} from '../process/read-file.js'
import type {Runtime} from '../process/runtime.js'
import {DocumentParser} from './documents.js'
import {attachUserData, userDataTest} from './user-data.js'

interface FoundFile {
  /** The path as the user would type it. */
  readonly name: string
  readonly path: string
  /** The applied folder, or that of a single applied file. Undefined for stdin. */
  readonly folder: string | undefined
}

/** Files in a repository that are YAML or JSON, but describe no resources. */
const OTHER_FILES = /^(\.|node_modules$)|\.schema\.json$/

/**
 * True for a homelab config file among the resource files. A node, pool or guest can be named `homelab` too, so the
 * content decides.
 */
function isConfigFile(file: string): boolean {
  return /^homelab\.ya?ml$/.test(path.basename(file)) && !/^(kind|name):/m.test(readTextBytes(file).toString())
}

/**
 * Reads resources from files, from folders and their subfolders, or from stdin for `-`.
 * @returns a `usage` failure with every problem of every file, also if they describe nothing at all
 */
export async function loadResources(
  paths: readonly string[],
  runtime: Runtime,
  {readsUserData = true} = {},
): Promise<Result<Desired[], Failure>> {
  const files = Result.combine(paths.map((given) => filesOf(given, runtime.cwd)))
  if (files.isErr()) return err(files.error)

  const problems: ConfigProblem[] = []
  const texts: (FoundFile & {readonly text: string})[] = []
  for (const file of new Map(files.value.flat().map((found) => [found.name, found])).values()) {
    const text = await (file.folder === undefined ? readStdin(runtime) : readTextFile(file.path))
    if (text.isOk()) texts.push({...file, text: text.value})
    else problems.push({file: file.name, message: text.error.message, remedy: text.error.hint ?? 'make it readable'})
  }

  const parser = new DocumentParser()
  const isUserData = userDataTest(texts)
  const desired: Desired[] = []
  for (const file of texts.filter((found) => !isUserData(found))) {
    const parsed = parser.parse(file.text, file.folder === undefined ? 'stdin' : file.name)
    if (parsed.isErr()) problems.push(...(isCloudConfig(file.text) ? [unusedUserData(file.name)] : parsed.error))

    for (const described of parsed.unwrapOr([])) {
      const isExported = hasHeaderOf(described, file.text) || isExportedGuest(described.document)
      const resource = isExported ? described : withDefaults(described)
      const complete = readsUserData ? await attachUserData(resource, file.path, file.folder) : ok(resource)
      if (complete.isOk()) desired.push(complete.value)
      // All guests of a count have the same problem.
      else if (!isDeepStrictEqual(problems.at(-1), complete.error)) problems.push(complete.error)
    }
  }

  problems.push(...duplicates(desired))
  if (problems.length > 0) return err(problemsFailure('usage', 'resource files', problems, 'Nothing was changed'))
  if (desired.length > 0) return ok(desired)
  return fail('usage', `no resources found in ${paths.join(', ')}`, {
    hint: prose`To write the cluster as files: ${homelab`proxmox export --to DIR`}`,
  })
}

function withDefaults(desired: Desired): Desired {
  const patch: Desired['patch'] = (present) => withMountDefaults(desired.patch(present), present)
  return {...desired, takesDefaults: true, ...(desired.kind === 'lxc' && {patch})}
}

function filesOf(given: string, cwd: string): Result<FoundFile[], Failure> {
  const absolute = path.resolve(cwd, given)
  if (given === '-') return ok([{name: given, path: absolute, folder: undefined}])

  return resourceFiles(given, cwd).map((names) =>
    names.map((name) => ({
      name,
      path: path.resolve(cwd, name),
      folder: name === given ? path.dirname(absolute) : absolute,
    })),
  )
}

function isCloudConfig(text: string): boolean {
  return CLOUD_CONFIG_HEADER.test(text.trimStart().replace(JINJA_HEADER, ''))
}

/** Replaces the parser's problems, which can quote the secrets in the file. */
function unusedUserData(file: string): ConfigProblem {
  return {file, message: 'is a cloud-config file that no guest uses', remedy: 'name it under userData, or remove it'}
}

/**
 * Returns the file itself, or the YAML and JSON files below a folder, with the given path as prefix. Fails with `usage`
 * if a path cannot be read.
 */
export function resourceFiles(given: string, cwd: string): Result<string[], Failure> {
  const visited = new Set<string>()
  const walk = (name: string): string[] => {
    const real = fs.realpathSync(path.resolve(cwd, name))
    const stats = fs.statSync(real)
    // A link can lead to a device or a pipe, which would be read forever.
    if (!stats.isDirectory()) {
      return stats.isFile() && /\.(json|ya?ml)$/.test(name) && !isConfigFile(path.resolve(cwd, name)) ? [name] : []
    }

    // Symbolic links can form a loop.
    if (visited.has(real)) return []

    visited.add(real)
    const entries = fs.readdirSync(real).filter((entry) => !OTHER_FILES.test(entry))
    return entries.sort(byName).flatMap((entry) => walk(path.join(name, entry)))
  }

  try {
    return ok(fs.statSync(path.resolve(cwd, given)).isDirectory() ? walk(given) : [given])
  } catch (error) {
    const {code, path: file = given} = error as NodeJS.ErrnoException
    const reason = code === 'ENOENT' ? 'no such file or folder' : code
    return fail('usage', `cannot read ${path.relative(cwd, file) || file}: ${reason}`, {
      details: {field: '--file', value: given},
    })
  }
}

/** The name of a set of files without `--set`. It depends on their location, so unrelated files never share it. */
export function defaultSetName(paths: readonly string[], cwd: string): string | undefined {
  if (paths.includes('-')) return undefined

  const absolute = paths.map((given) => path.resolve(cwd, given)).sort(byName)
  const name = path.parse(absolute[0] ?? '').name.replaceAll(/[^\w.-]/g, '_')
  return `${name.slice(0, 30)}-${createHash('sha256').update(absolute.join('\n')).digest('hex').slice(0, 8)}`
}

function duplicates(all: readonly Desired[]): ConfigProblem[] {
  const seen = new Map<string, Desired>()
  return all.flatMap((desired) => {
    const first = seen.get(keyOf(desired))?.locate?.([])
    if (first === undefined) seen.set(keyOf(desired), desired)
    if (first === undefined || isNested(desired)) return []

    const message = `${resourceTitle(desired)} is already described in ${first.file}:${first.line}`
    return [{file: '', ...desired.locate?.([]), message, remedy: 'remove one of them'}]
  })
}
