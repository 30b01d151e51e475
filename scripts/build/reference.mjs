/** The reference of all commands, as man pages and as one HTML page. Each command has the sections that its `--help` prints. */

import fs from 'node:fs'
import {createRequire} from 'node:module'
import path from 'node:path'
import {stripVTControlCharacters} from 'node:util'

/** Environment variables that have no flag. */
export const VARIABLES = [
  [
    'HOMELAB_ENDPOINTS',
    'Comma-separated API URLs of the cluster. Set HOMELAB_ENDPOINTS to connect to a cluster without a config file, for example in CI.',
  ],
  [
    'HOMELAB_FINGERPRINT',
    'SHA-256 fingerprint of the TLS certificate to trust. Separate the fingerprints of several nodes with commas.',
  ],
  ['HOMELAB_CA_FILE', 'PEM file with the certificate authority of the cluster.'],
  ['HOMELAB_TOKEN_ID', 'ID of the API token to log in with, in the form user@realm!name.'],
  ['HOMELAB_TOKEN_SECRET', 'Secret of the API token in HOMELAB_TOKEN_ID.'],
  ['HOMELAB_USER', 'User to log in with instead of an API token, such as root@pam.'],
  ['HOMELAB_PASSWORD', 'Password of the user in HOMELAB_USER.'],
  ['HOMELAB_CONFIG_DIR', 'Folder for config files and saved secrets.'],
  [
    'HOMELAB_STATE_DIR',
    'Folder for state data. If only HOMELAB_CONFIG_DIR is set, homelab keeps state data in its subfolder "state".',
  ],
  ['HOMELAB_CACHE_DIR', 'Folder for cached data.'],
  ['HOMELAB_AUTOPILOT_FILE', 'Path of the autopilot config file.'],
  [
    'HOMELAB_SIMULATOR_SSH',
    'Set to 1 to run the real ssh program and open real connections to guests even when the cluster is simulated. HOMELAB_SIMULATOR_SSH is intended for tests that replace ssh with a stub.',
  ],
  [
    'HOMELAB_FORWARDED_TZ',
    "Set by homelab in a deployed autopilot's container: TZ changes only the printed times, and not the schedules.",
  ],
  ['HOMELAB_STEP_DELAY_MS', 'Milliseconds for which a command without a terminal omits its progress. Default: 0.'],
]
export const FILES = [
  ['~/.config/homelab/config.yaml', 'Your contexts, defaults for new guests and machine classes.'],
  ['~/.config/homelab/homelab-autopilot.yaml', 'The autopilot config file.'],
  [
    '.homelab.yaml, homelab.yaml',
    'Project config file. homelab searches the current folder and its parent folders for a project config file.',
  ],
  ['~/.local/share/homelab', 'State data, such as records of tasks, node drains and autopilot runs.'],
  ['~/.cache/homelab', 'Cached data. You can delete the cache folder at any time.'],
]

/**
 * Writes `reference.html` and `man/` into the folder of the built program.
 *
 * @param {string} dist
 * @param {{commands: object[], pjson: object, topics: Record<string, string>}} program `topics` by their words, e.g. `proxmox vm`
 */
export async function writeReference(dist, program) {
  const pages = await pagesOf(createRequire(path.join(dist, 'reference.html')), program)
  for (const {name, sections} of pages.flatMap((page) => [page, ...page.commands])) {
    const empty = sections.find(({code, rows, text}) => (code ?? rows ?? text).length === 0)
    if (empty !== undefined) throw new Error(`The manual of ${name} has an empty section: ${empty.header}`)
  }

  const {version} = program.pjson
  fs.writeFileSync(path.join(dist, 'reference.html'), htmlPage(pages, version))
  fs.mkdirSync(path.join(dist, 'man'))
  for (const page of pages) {
    fs.writeFileSync(path.join(dist, 'man', `${hyphenated(page.name)}.1`), manPage(page, pages, version))
  }
}

/** One page for the program, then one for each topic. A section has a `text`, `code`, or `rows` of a term and its meaning. */
export async function pagesOf(require, {commands, pjson, topics}) {
  const {CommandPage} = require('./cli/help.cjs')
  const config = {bin: pjson.oclif.bin, topicSeparator: ' '}

  /** Keeps the sections instead of laying them out. */
  class Sections extends CommandPage {
    all = []
    // Many times faster than oclif's, which compiles every text.
    render = (text) => text.replaceAll('<%= config.bin %>', config.bin).replaceAll('<%= command.id %>', this.command.id)

    section(header, body) {
      const plain = (text = '') => stripVTControlCharacters(this.render(text)).trim()
      if (Array.isArray(body)) this.all.push({header, rows: body.map((row) => row.map(plain))})
      else this.all.push({header, [header === 'DESCRIPTION' ? 'text' : 'code']: plain(body)})
    }
  }

  const sectionsOf = (command) => {
    const page = new Sections(command, config, {maxWidth: Infinity})
    page.generate()
    return page.all.filter(({header}) => header !== 'GLOBAL FLAGS')
  }

  const listOf = async (command, toRow) => {
    const {default: List} = require(`./commands/help/${command}.cjs`)
    return (await new List([], config).fetch()).value.map(toRow)
  }

  const firstSteps = Object.values(require('./cli/help-topics.cjs').FIRST_STEPS)
    .flat()
    .map(([task, command]) => `${task.padEnd(30)}${config.bin} ${command}`)
  const flags = await listOf('flags', ({description, env, flag}) => [flag, description + (env ? ` [env: ${env}]` : '')])
  const front = [
    {code: firstSteps.join('\n'), header: 'FIRST STEPS'},
    {header: 'GLOBAL FLAGS', rows: flags},
    {header: 'EXIT STATUS', rows: await listOf('exit-codes', ({code, meaning}) => [String(code), meaning])},
    {header: 'ENVIRONMENT', rows: VARIABLES},
    {header: 'FILES', rows: FILES},
  ]
  // Nested topics share the page of their parent, except for those under `proxmox`.
  const own = Object.keys(topics).filter((topic) => /^(proxmox )?\S+$/.test(topic))
  const described = commands.map((command) => {
    const id = command.id.replaceAll(':', ' ')
    const topic = own.findLast((words) => `${id} `.startsWith(`${words} `)) ?? ''
    return {name: `${config.bin} ${id}`, sections: sectionsOf({...command, id}), summary: command.summary, topic}
  })
  const pageOf = (topic, name, summary, sections) => ({
    commands: described.filter((command) => command.topic === topic),
    name,
    sections,
    summary,
  })
  return [
    pageOf('', config.bin, pjson.description, front),
    ...own.sort().map((topic) => pageOf(topic, `${config.bin} ${topic}`, topics[topic], [])),
  ]
}

/** The name of a man page, and the anchor of a command. */
const hyphenated = (name) => name.replaceAll(' ', '-')

const codePoint = (character) => character.codePointAt(0).toString(16).toUpperCase().padStart(4, '0')
const GLYPHS = {'"': '(dq', "'": '(aq', '-': '-', '\\': '(rs', '^': '(ha', '`': '(ga', '~': '(ti'}

/** Text for roff, in ASCII, which every version reads the same way. */
function roff(text) {
  return text
    .replaceAll(/["'\\^`~-]/g, (character) => `\\${GLYPHS[character]}`)
    .replaceAll(/\P{ASCII}/gu, (character) => `\\[u${codePoint(character)}]`)
    .replaceAll(/^\./gm, String.raw`\&.`)
}

function manPage({commands, name, sections, summary}, pages, version) {
  const body = ({code, rows, text}) => {
    if (code) return `.EX\n${roff(code)}\n.EE`
    if (rows) return rows.map(([term, meaning]) => `.TP\n\\fB${roff(term)}\\fR\n${roff(meaning)}`).join('\n')

    const paragraphs = roff(text).split(/\n\n+/)
    return paragraphs.map((paragraph) => paragraph.replaceAll('\n', '\n.br\n')).join('\n.PP\n')
  }

  const below = pages.filter((page) => page.name.startsWith(`${name} `))
  const topics = {header: 'TOPICS', rows: below.map((page) => [`${hyphenated(page.name)}(1)`, page.summary])}
  const title = roff(hyphenated(name))
  return [
    `.TH ${title.toUpperCase()} 1 "" "homelab ${version}"\n.nr HY 0\n.ad l`,
    `.SH NAME\n${title} \\- ${roff(summary.replace(/\.$/, ''))}`,
    ...(commands.length > 0 ? ['.SH COMMANDS'] : []),
    ...commands.flatMap((command) => [
      `.SS ${roff(command.name)}\n${roff(command.summary)}`,
      ...command.sections.map(
        (section) => `.PP\n.B ${roff(section.header)}\n${section.text ? '.br\n' : ''}${body(section)}`,
      ),
    ]),
    ...[...(below.length > 0 ? [topics] : []), ...sections].map((section) => `.SH ${section.header}\n${body(section)}`),
    ...(name === pages[0].name ? [] : [`.SH SEE ALSO\n.BR ${pages[0].name} (1)`]),
    '',
  ].join('\n')
}

const ENTITIES = {'"': '&quot;', '&': '&amp;', "'": '&#39;', '<': '&lt;', '>': '&gt;'}
const escape = (text) => text.replaceAll(/["&'<>]/g, (character) => ENTITIES[character])

function htmlPage(pages, version) {
  const body = ({code, header, rows, text}) => {
    const list = rows?.map(([term, meaning]) => `<dt>${escape(term)}<dd>${escape(meaning)}`).join('\n')
    return `<h3>${header}</h3>\n${rows ? `<dl>${list}</dl>` : code ? `<pre>${escape(code)}</pre>` : `<p>${escape(text)}</p>`}`
  }

  const command = ({name, sections, summary}) => `<details id="${hyphenated(name)}">
<summary><b>${escape(name)}</b> ${escape(summary)}</summary>
${sections.map(body).join('\n')}
</details>`
  const page = ({commands, name, sections, summary}) => `<section id="topic-${hyphenated(name)}">
<h2>${escape(name)}</h2>
<p>${escape(summary)}</p>
${[...commands.map(command), ...sections.map(body)].join('\n')}
</section>`
  const links = pages.map(
    ({name}) => `<a href="#topic-${hyphenated(name)}">${escape(name.replace('homelab ', ''))}</a>`,
  )
  return `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width">
<title>homelab ${version}: reference</title>
<style>
:root { color-scheme: light dark; --line: color-mix(in srgb, CanvasText 20%, Canvas); --shade: color-mix(in srgb, CanvasText 6%, Canvas) }
body { font: 1rem/1.5 system-ui, sans-serif; margin: 0 auto; max-width: 75rem; padding: 0 1rem 4rem }
header { background: Canvas; padding: .75rem 0; position: sticky; top: 0 }
input { box-sizing: border-box; font: inherit; padding: .5rem; width: 100% }
nav { display: flex; flex-wrap: wrap; gap: .25rem 1rem }
section, details { scroll-margin-top: 4rem }
details { border-top: 1px solid var(--line); padding: .4rem 0 }
summary { cursor: pointer }
h2 { margin: 2rem 0 0 }
h3 { font-size: .8rem; margin: 1rem 0 .25rem }
p { margin: .25rem 0 .75rem; white-space: pre-wrap }
pre, dt, b { font-family: ui-monospace, monospace; font-size: .9rem }
pre { background: var(--shade); margin: 0; overflow-wrap: anywhere; padding: .5rem; white-space: pre-wrap }
dl { margin: 0 }
dt { font-weight: bold; overflow-wrap: anywhere }
dd { margin: 0 0 .4rem 1.5rem }
@media (min-width: 60rem) {
  body { display: grid; gap: 0 2rem; grid-template-columns: 14rem 1fr }
  header { grid-column: 1 / 3 }
  nav { align-self: start; flex-flow: column; max-height: calc(100vh - 5rem); overflow: auto; position: sticky; top: 4rem }
}
</style>
<header><input type="search" placeholder="Search commands and flags" aria-label="Search"></header>
<nav>${links.join('\n')}</nav>
<main>
${pages.map(page).join('\n')}
</main>
<script>
const search = document.querySelector('input')
const commands = [...document.querySelectorAll('details')].map((element) => ({
  all: element.textContent.toLowerCase(), element, title: element.firstElementChild.textContent.toLowerCase(),
}))
search.oninput = () => {
  const words = search.value.toLowerCase().split(/\\s+/)
  const matches = (key) => commands.filter((command) => words.every((word) => command[key].includes(word)))
  const byTitle = matches('title')
  const found = new Set(byTitle.length > 0 ? byTitle : matches('all'))
  for (const command of commands) command.element.hidden = !found.has(command)
  for (const section of document.querySelectorAll('section'))
    section.hidden = search.value !== '' && !section.querySelector('details:not([hidden])')
}
const open = () => {
  const target = document.getElementById(location.hash.slice(1))
  if (target?.closest('[hidden]')) { search.value = ''; search.oninput() }
  if (target?.localName === 'details') target.open = true
  target?.scrollIntoView()
}
addEventListener('hashchange', open)
addEventListener('toggle', ({target}) => target.open && history.replaceState(null, '', '#' + target.id), true)
open()
</script>
</html>
`
}
