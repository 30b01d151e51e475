import fs from 'node:fs'
import path from 'node:path'
import type {Interfaces} from '@oclif/core'
import {homelab, joinProse, prose, type Prose} from '../domain/text/advice.js'
import {buildHelpIndex, type HelpIndex} from './help-index.js'
import {searchHelp, type HelpMatch, type HelpQuery} from './help-search.js'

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

/** A hint that lists what the help has about an unknown word, with placeholders only. Undefined if nothing matches. */
export function helpMatchesHint(config: Interfaces.Config, query: HelpQuery): Prose | undefined {
  const matches = searchHelp(loadIndex(config), query)
  return matches.length === 0
    ? undefined
    : joinProse(['the help has these matches:', ...matches.map(describeMatch)], '\n')
}
