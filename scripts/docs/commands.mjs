/** The reference of the command line: commands, exit codes and environment variables. */

import fs from 'node:fs'
import {createRequire} from 'node:module'
import path from 'node:path'
import {FILES, pagesOf, VARIABLES} from '../build/reference.mjs'
import {anchor, code, codeBlock, prose, table} from './markdown.mjs'

const {exitCodeTable} = createRequire(import.meta.url)('../../src/domain/failure.ts')

/** These sections of the front page have their own pages in docs/reference. */
const SEPARATE_SECTIONS = ['EXIT STATUS', 'ENVIRONMENT', 'FILES']

const SYSTEM_VARIABLES = [
  [
    'HTTPS_PROXY',
    'The proxy for the Proxmox VE API, uploads and consoles. Private addresses are tried directly first.',
  ],
  ['NO_PROXY', 'Hosts, domains and networks that never use the proxy, separated by commas.'],
  ['NO_COLOR', 'Set to any value to turn off colored output.'],
  ['FORCE_COLOR', 'Set to 1 to use colors even when the output is not a terminal.'],
  ['XDG_CONFIG_HOME', 'Replaces `~/.config` in the default paths of homelab.'],
  ['XDG_DATA_HOME', 'Replaces `~/.local/share` in the default paths of homelab.'],
  ['XDG_CACHE_HOME', 'Replaces `~/.cache` in the default paths of homelab.'],
]

const TASK_VARIABLES = [
  ['HOMELAB_TASK_OUTCOME', 'Worst outcome of the tasks: ok, warnings, failed or timeout.'],
  ['HOMELAB_TASK_UPIDS', 'IDs (UPIDs) of all tasks, separated by spaces.'],
  ['HOMELAB_TASK_COUNT', 'Number of tasks.'],
  ['HOMELAB_TASK_FAILED', 'Number of failed tasks.'],
  [
    'HOMELAB_TASK_UPID',
    'UPID of the first task with the worst outcome. The variables for node, type, ID, exit status and message describe the task in HOMELAB_TASK_UPID.',
  ],
  ['HOMELAB_TASK_NODE', 'Node on which the task ran.'],
  ['HOMELAB_TASK_TYPE', 'Type of the task, such as vzdump.'],
  ['HOMELAB_TASK_ID', 'ID of the resource that the task worked on, such as a VMID.'],
  ['HOMELAB_TASK_EXIT_STATUS', 'Exit status that Proxmox VE reported for the task.'],
  ['HOMELAB_TASK_MESSAGE', 'Result of the task as a sentence.'],
]

/** Reads the visible commands and the topics from the output of `npm run build`. */
export function readBuild(root) {
  const read = (file) => JSON.parse(fs.readFileSync(path.join(root, file), 'utf8'))
  const details = read('dist/help.json')
  const commands = Object.values(read('oclif.manifest.json').commands)
    .filter(({hidden}) => !hidden)
    .map((command) => ({...command, ...details[command.relativePath.join('/')]}))
  return {
    commands,
    dist: path.join(root, 'dist'),
    pjson: read('package.json'),
    topics: read('dist/completion.json').topics,
  }
}

const sentenceCase = (text) => text[0].toUpperCase() + text.slice(1).toLowerCase()

function sectionBody({code: listing, rows, text}) {
  if (rows !== undefined) {
    return [
      table(
        ['Name', 'Description'],
        rows.map(([name, meaning]) => [code(name), prose(meaning)]),
      ),
    ]
  }

  if (listing !== undefined) return [codeBlock('text', listing)]

  // Each line of a description is a paragraph. Indented lines are preformatted.
  const blocks = text.match(/(?:^ +\S.*\n?)+|^\S.*/gm) ?? []
  return blocks.map((block) => (block.startsWith(' ') ? codeBlock('text', block.trimEnd()) : prose(block)))
}

function commandBlocks({name, sections, summary}) {
  const isOverview = ({header}) => header === 'USAGE' || header === 'DESCRIPTION'
  const details = sections.filter((section) => !isOverview(section))
  return [
    `## ${name}`,
    prose(summary),
    ...sections.filter(isOverview).flatMap(sectionBody),
    ...details.flatMap((section) => [`**${sentenceCase(section.header)}**`, ...sectionBody(section)]),
  ]
}

function commandList(commands) {
  if (commands.length === 0) return []

  const rows = commands.map(({name, summary}) => [`[${code(name)}](${anchor(name)})`, prose(summary)])
  return [table(['Command', 'Description'], rows)]
}

const fileOf = ({name}) => `${name.split(' ').slice(1).join('-')}.md`

function topicList(topics) {
  if (topics.length === 0) return []

  const rows = topics.map((topic) => [`[${code(topic.name)}](${fileOf(topic)})`, prose(topic.summary)])
  return [table(['Topic', 'Description'], rows)]
}

/** Returns an index page and one page per topic, by their paths below docs/reference. */
export async function commandPages(build) {
  const [front, ...topics] = await pagesOf(createRequire(path.join(build.dist, 'reference.html')), build)
  const frontSections = front.sections.filter(({header}) => !SEPARATE_SECTIONS.includes(header))
  const pages = {
    'commands/README.md': [
      '# Command reference',
      'These pages contain the `--help` text of every command. See also the [exit codes](../exit-codes.md) and the [environment variables](../environment.md).',
      ...commandList(front.commands),
      ...topicList(topics),
      ...frontSections.flatMap((section) => [`## ${sentenceCase(section.header)}`, ...sectionBody(section)]),
      ...front.commands.flatMap(commandBlocks),
    ],
  }
  for (const topic of topics) {
    pages[`commands/${fileOf(topic)}`] = [
      `# ${topic.name}`,
      prose(topic.summary),
      'Every command also accepts the [global flags](README.md#global-flags).',
      ...topicList(topics.filter(({name}) => name.startsWith(`${topic.name} `))),
      ...commandList(topic.commands),
      ...topic.commands.flatMap(commandBlocks),
    ]
  }

  return pages
}

export function exitCodesPage() {
  const rows = exitCodeTable().map((row) => [String(row.code), prose(row.meaning), row.kinds.map(code).join(', ')])
  return [
    '# Exit codes',
    'All commands use the same exit codes, with and without `--json`. With `--json`, the field `error.code` identifies the error more precisely.',
    table(['Exit code', 'Meaning', '`error.code`'], rows),
    'Commands that run a program in a guest, such as `homelab proxmox vm exec`, pass on the exit code of that program. A dry run exits with the code that its plan foresees.',
  ]
}

/** Several commands can describe the same flag differently. The most frequent description is the most general one. */
function flagVariables(commands) {
  const uses = commands.flatMap(({flags}) => Object.values(flags)).filter(({env}) => env !== undefined)
  return [...new Set(uses.map(({env}) => env))].sort().map((variable) => {
    const flags = uses.filter(({env}) => env === variable)
    const frequency = (flag) => flags.filter(({description}) => description === flag.description).length
    const [{description, name}] = flags.toSorted((a, b) => frequency(b) - frequency(a))
    return [code(variable), code(`--${name}`), prose(description)]
  })
}

export function environmentPage({commands}) {
  const list = (header, rows) =>
    table(
      [header, 'Description'],
      rows.map(([name, text]) => [code(name), prose(text)]),
    )
  return [
    '# Environment variables',
    'A flag overrides its environment variable, and an environment variable overrides the config files.',
    '## Connection and folders',
    list('Variable', VARIABLES),
    '## Defaults for flags',
    'Each environment variable below sets the default of a flag, in all commands that have the flag.',
    table(['Variable', 'Flag', 'Description'], flagVariables(commands)),
    '## Standard variables',
    list('Variable', SYSTEM_VARIABLES),
    '## Variables for `--notify-cmd`',
    'homelab sets these variables for the command that you pass to `--notify-cmd`.',
    list('Variable', TASK_VARIABLES),
    '## Files and folders',
    'The table shows the default paths on Linux. Run `homelab config path` to see the paths on your machine.',
    list('Path', FILES),
  ]
}
