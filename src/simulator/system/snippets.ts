import {createHash} from 'node:crypto'
import {INSPECT_SNIPPET, WRITE_SNIPPET} from '../../domain/shell/node-commands.js'
import type {World} from '../kernel/world.js'
import {putFile} from '../storage/files.js'
import {contentDirectory} from '../storage/volume-name.js'
import {findVolume, storageOnNode} from '../storage/volumes.js'
import {scriptOf, success, type CommandResult, type Input} from './shell.js'

/** What the simulator keeps of an uploaded snippet. The snippets of fixtures have neither. */
interface SnippetFacts {
  readonly sha256?: string
  readonly executable?: boolean
}

/** The facts of a snippet on a node; undefined if it does not exist. */
export function snippetFacts(world: World, node: string, volid: string): SnippetFacts | undefined {
  const volume = findVolume(world, volid, node)
  return volume && ((volume.inside ?? {}) as SnippetFacts)
}

/** Imitates the scripts that inspect and write snippets. Returns undefined for other commands. */
export function runSnippetScript(
  world: World,
  node: string,
  words: readonly string[],
  input: Input,
): CommandResult | undefined {
  const {args = [], script} = scriptOf(words) ?? {}
  const [, volid = '', mode = '', expected] = args
  if (script === INSPECT_SNIPPET) {
    const facts = snippetFacts(world, node, volid)
    if (facts === undefined) return success()

    const {executable = true, sha256 = '0'.repeat(64)} = facts
    return success(`${sha256}  -\n${executable ? 'executable\n' : ''}`)
  }

  if (script !== WRITE_SNIPPET) return undefined

  const data = input()
  const sha256 = createHash('sha256').update(data, 'latin1').digest('hex')
  if (sha256 !== expected) return {...success(), exitCode: 1}

  const [id = '', filename = ''] = volid.split(':snippets/')
  const storage = storageOnNode(world, id, node)
  const path = `${contentDirectory(storage, 'snippets')}/${filename}`
  const inside = {sha256, executable: mode.startsWith('7')}
  putFile(world, node, {storage, content: 'snippets', filename, volid, path}, {size: data.length, inside})
  return success()
}
