import * as z from 'zod/mini'
import {keysAt, schemasAt} from '../../config/format/known-keys.js'
import {keyPath, searchKeys, type KeyHelp} from '../../domain/text/key-search.js'
import {firstSentence} from '../../domain/text/word-search.js'
import {autopilotSchema, FIXED_KEY, IGNORED_KEY} from './schema.js'

type Path = readonly PropertyKey[]

/** Lists the config keys that change something, with their descriptions, for the search of the help. */
export function describeKeys(path: Path = []): KeyHelp[] {
  // `global` repeats the top-level keys.
  const names = keysAt(autopilotSchema, path).filter((name) => name !== 'global')
  return names.flatMap((name) => {
    const at = [...path, name]
    const descriptions = new Set(schemasAt(autopilotSchema, at).map((key) => z.globalRegistry.get(key)?.description))
    const own = [...descriptions]
      .filter((description) => description !== undefined)
      .filter((description) => description !== FIXED_KEY && description !== IGNORED_KEY)
      .map((description) => ({section: sectionOf(path), name, description}))
    return [...own, ...describeKeys(at), ...describeKeys([...at, 0])]
  })
}

/**
 * Returns the remedy for an unknown key that the search of the help finds, or undefined if it finds nothing.
 * @param path the map that has the key, from the top of the main config file
 */
export function keyMatchesRemedy(unknown: string, path: Path): string | undefined {
  const section = sectionOf(path[0] === 'global' ? path.slice(1) : path)
  // Outside a series of snapshots, a key such as `keep` is meant for backups.
  const keys = describeKeys().filter((key) => key.section !== 'snapshots[]' || key.section === section)
  const [best, ...others] = searchKeys(keys, {unknown, section})
  if (best === undefined) return undefined

  const nameOf = (key: KeyHelp) => (key.section === section ? key.name : keyPath(key))
  const more = others.length === 0 ? '' : ` Other matches: ${others.map(nameOf).join(', ')}`
  return `did you mean ${nameOf(best)}? ${firstSentence(best.description)}${more}`
}

function sectionOf(path: Path): string {
  const parts = path.map((part) => (typeof part === 'number' ? '[]' : `.${String(part)}`))
  return parts.join('').replace(/^\./, '')
}
