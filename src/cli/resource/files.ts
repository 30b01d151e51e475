import {createHash} from 'node:crypto'
import fs from 'node:fs'
import path from 'node:path'
import {err, ok, Result} from 'neverthrow'
import {problemsFailure, type ConfigProblem} from '../../config/problem.js'
import {readTextBytes} from '../../config/read-text.js'
import {fail, type Failure} from '../../domain/failure.js'
import {byName} from '../../domain/resource/format.js'
import {keyOf, type Desired} from '../../domain/resource/resource.js'
import {homelab, prose} from '../../domain/text/advice.js'
import {resourceTitle} from '../../services/resource/report.js'
import {isNested} from '../../services/resource/stages.js'
import {readStdin, readTextFile} from '../process/read-file.js'
import type {Runtime} from '../process/runtime.js'
import {DocumentParser} from './documents.js'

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
export async function loadResources(paths: readonly string[], runtime: Runtime): Promise<Result<Desired[], Failure>> {
  const files = Result.combine(paths.map((given) => (given === '-' ? ok([given]) : resourceFiles(given, runtime.cwd))))
  if (files.isErr()) return err(files.error)

  const parser = new DocumentParser()
  const desired: Desired[] = []
  const problems: ConfigProblem[] = []
  for (const file of new Set(files.value.flat())) {
    const text = await (file === '-' ? readStdin(runtime) : readTextFile(path.resolve(runtime.cwd, file)))
    const parsed = text
      .mapErr(({hint = 'make it readable', message}): ConfigProblem[] => [{file, message, remedy: hint}])
      .andThen((content) => parser.parse(content, file === '-' ? 'stdin' : file))
    if (parsed.isOk()) desired.push(...parsed.value)
    else problems.push(...parsed.error)
  }

  problems.push(...duplicates(desired))
  if (problems.length > 0) return err(problemsFailure('usage', 'resource files', problems, 'Nothing was changed'))
  if (desired.length > 0) return ok(desired)
  return fail('usage', `no resources found in ${paths.join(', ')}`, {
    hint: prose`To write the cluster as files: ${homelab`proxmox export --to DIR`}`,
  })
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
