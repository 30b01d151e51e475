import fs from 'node:fs'
import path from 'node:path'
import type {Interfaces} from '@oclif/core'
import {homelab, joinProse, prose, type Prose} from '../domain/text/advice.js'
import {keyPath, type KeyHelp} from '../domain/text/key-search.js'
import {firstSentence, MAX_MATCHES, stemsOf, weightIn} from '../domain/text/word-search.js'
import {buildHelpIndex, type HelpIndex} from './help-index.js'
import {searchConfigKeys, searchHelp, type HelpMatch, type HelpQuery} from './help-search.js'

function loadIndex({plugins, root}: Interfaces.Config): HelpIndex {
  // A program that runs from the sources has no build, but its commands have their help.
  const sources = [...plugins.values()].find((plugin) => !plugin.hasManifest)
  if (sources !== undefined) return buildHelpIndex(sources.commands)
  return JSON.parse(fs.readFileSync(path.join(root, 'dist/help-index.json'), 'utf8')) as HelpIndex
}

function describeMatch({command, entry: {part, summary}}: HelpMatch): Prose {
  const isArgument = part !== undefined && !part.startsWith('--')
  const words = new Set([...command.args, ...(part === undefined ? [] : [part])])
  return prose`${homelab`${command.id.split(':')} ${[...words]}`}\n# ${isArgument ? `${part}: ` : ''}${summary}`
}

function describeKeys(keys: readonly KeyHelp[]): Prose {
  const comments = keys.map((key) => `# ${keyPath(key)}: ${firstSentence(key.description)}`)
  return joinProse([homelab`autopilot edit`, ...comments], '\n')
}

/** The config keys count as one match. They come first if the commands mention the word only in their details. */
function describeMatches(commands: readonly HelpMatch[], keys: readonly KeyHelp[], unknown: string): Prose[] {
  if (keys.length === 0) return commands.map(describeMatch)

  const ofCommands = commands.slice(0, MAX_MATCHES - 1).map(describeMatch)
  const isAboutCommand = commands.some(({entry}) => stemsOf(unknown).some((term) => weightIn(entry, term) > 0))
  return isAboutCommand ? [...ofCommands, describeKeys(keys)] : [describeKeys(keys), ...ofCommands]
}

/** A hint that lists what the help has about an unknown word, with placeholders only. Undefined if nothing matches. */
export function helpMatchesHint(config: Interfaces.Config, query: HelpQuery): Prose | undefined {
  const index = loadIndex(config)
  const matches = describeMatches(searchHelp(index, query), searchConfigKeys(index, query), query.unknown)
  return matches.length === 0 ? undefined : joinProse(['the help has these matches:', ...matches], '\n')
}
