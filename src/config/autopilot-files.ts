import {createHash} from 'node:crypto'
import fs from 'node:fs'
import path from 'node:path'

export const AUTOPILOT_FILE = 'homelab-autopilot.yaml'

/** True for a regular file, and false for e.g. a link to an endless device such as /dev/zero. */
export function isFile(file: string): boolean {
  return fs.statSync(file, {throwIfNoEntry: false})?.isFile() === true
}

/**
 * Lists an autopilot config file, the services and plugins next to it, and the files in neighbouring folders that
 * plugins may load.
 */
export function filesOf(file: string): string[] {
  const project = path.dirname(file)
  const known = new Set<string>()
  const found = (entry: string): string[] => {
    const stats = fs.statSync(entry, {throwIfNoEntry: false})
    if (stats === undefined || known.has(fs.realpathSync(entry))) return []

    const real = fs.realpathSync(entry)
    known.add(real)
    if (stats.isDirectory()) {
      const names = fs.readdirSync(entry).filter((name) => name !== '.git')
      return names.sort().flatMap((name) => found(path.join(entry, name)))
    }

    if (!stats.isFile()) return []

    // A symlinked plugin loads its libraries from beside its target. Only targets inside the project come from the
    // project's author.
    const isLinked = path.dirname(real) !== fs.realpathSync(path.dirname(entry))
    const isOurs = real.startsWith(`${fs.realpathSync(project)}${path.sep}`)
    return [entry, ...(isLinked && isOurs ? found(path.dirname(real)) : [])]
  }

  return [file, ...['services.d', 'plugins.d'].flatMap((name) => found(path.join(project, name)))]
}

/** Digest of all files. The user's approval is valid for exactly this content. */
export function digestOf(file: string): string {
  const hash = createHash('sha256')
  for (const entry of filesOf(file)) {
    const content = createHash('sha256').update(fs.readFileSync(entry)).digest('hex')
    hash.update(`${content} ${path.relative(path.dirname(file), entry)}\n`)
  }

  return hash.digest('hex')
}
