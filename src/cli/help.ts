import fs from 'node:fs'
import path from 'node:path'
import {stripVTControlCharacters} from 'node:util'
import {CommandHelp, Help, type Command, type Interfaces} from '@oclif/core'
import {COMMON_FLAGS, commonFlags} from './common-flags.js'
import {BACKUP_CHOICE, CI_VARIABLES, FIRST_STEPS, PROGRAM_SUMMARY, TOPIC_GROUPS, TOPICS} from './help-topics.js'
import {wrapHelp} from './output/wrap.js'
import {misplacedFlag} from './remote-command.js'
import {fileIdOf, resultFieldsText} from './result-fields.js'

const SHORT_HELP_LINES = 40

interface Content {
  readonly args: Command.Arg.Any[]
  readonly flags: Command.Flag.Any[]
}

/** Loads the details of commands only to print help, because other commands only need the names. */
export class ProgramHelp extends Help {
  protected override CommandHelpClass = CommandPage

  /** oclif removes duplicates in quadratic time, although its list has none. */
  protected override get sortedCommands(): Command.Loadable[] {
    const commands = this.config.commands.filter(({hidden}) => this.opts.all === true || !hidden)
    return commands.sort((a, b) => (a.id < b.id ? -1 : 1))
  }

  /** oclif has a topic for each command, and finds those with children in quadratic time. */
  protected override get sortedTopics(): Interfaces.Topic[] {
    const {topics} = this.config
    const parents = new Set(topics.map(({name}) => name.split(':').slice(0, -1).join(':')))
    const shown = topics.filter(({hidden, name}) => parents.has(name) && (this.opts.all === true || !hidden))
    return shown.sort((a, b) => (a.name < b.name ? -1 : 1))
  }

  override showCommandHelp(command: Command.Loadable): Promise<void> {
    return super.showCommandHelp(withDetails(command, this.config))
  }

  /** `proxmox api get /nodes --help` describes the API path. */
  override async showHelp(argv: string[]): Promise<void> {
    const words = argv.filter((word) => !word.startsWith('-'))
    const ids = words.map((_, index) => words.slice(0, index + 1).join(':'))
    const isKnown =
      ids.some((id) => this.config.findCommand(id)) || this.config.findTopic(ids.at(-1) ?? '') !== undefined
    // Reports an unknown command as usual.
    if (words.length > 0 && !isKnown) await this.config.runCommand(words.join(':'), [])

    // The `-h` of `vm ssh web df -h` is no request for help. The command refuses it.
    const id = argv.slice(0, 3).join(':')
    const command = this.config.findCommand(id)
    const flags = (command === undefined ? {} : withDetails(command, this.config).flags) as Interfaces.FlagInput
    if (misplacedFlag(id, argv.slice(3), flags) !== undefined) return this.config.runCommand(id, argv.slice(3))

    const [topic, noun, method = '', path] = words
    if (topic === 'proxmox' && noun === 'api' && path !== undefined) {
      const {apiHelp} = await import('./task/api-help.js')
      const text = await apiHelp(method, path)
      if (text !== undefined) return this.log(text)
    }

    if (argv.includes('-h') && !argv.includes('--help')) this.CommandHelpClass = ShortPage

    await super.showHelp(argv)
  }

  /** Lists `completion` and `help` once, although each is both a topic and a command. */
  protected override async showRootHelp(): Promise<void> {
    const {bin} = this.config
    const topics = this.sortedTopics.filter(({name}) => !name.includes(':'))
    const commands = this.sortedCommands.filter(({id}) => !id.includes(':') && !TOPICS.has(id))
    const width = Math.max(...Object.values(FIRST_STEPS).flatMap((rows) => rows.map(([task]) => task.length)))
    const firstSteps = Object.entries(FIRST_STEPS).map(([heading, rows]) => this.#taskSection(heading, rows, width))
    const usage = this.section('USAGE', `$ ${bin} COMMAND [flags]`)
    const variables = this.section('CONNECT FROM A SCRIPT OR CI', CI_VARIABLES)
    const isShort = this.CommandHelpClass === ShortPage
    const sections = [
      PROGRAM_SUMMARY,
      usage,
      ...firstSteps,
      ...(isShort ? [] : [this.section('WHICH BACKUP COMMAND?', BACKUP_CHOICE)]),
      this.formatTopics(topics),
      this.formatCommands(commands),
      isShort ? `More: ${bin} --help` : variables,
    ]
    this.log(`${sections.join('\n\n')}\n`)
  }

  protected override async showTopicHelp(topic: Interfaces.Topic): Promise<void> {
    const groups = TOPIC_GROUPS.get(topic.name)
    if (groups === undefined) await super.showTopicHelp(topic)
    else this.#showGroups(topic, groups)
  }

  /** Lists the subtopics and commands of a topic by group. Those without a group come last. */
  #showGroups(topic: Interfaces.Topic, groups: Readonly<Record<string, readonly string[]>>): void {
    const prefix = `${topic.name}:`
    const summaries = new Map([
      ...this.sortedCommands.map((command) => [command.id, this.summary(command)] as const),
      ...this.sortedTopics.map((subtopic) => [subtopic.name, withSummary(subtopic).description] as const),
    ])
    const names = [...summaries.keys()]
      .filter((id) => id.startsWith(prefix) && !id.includes(':', prefix.length))
      .map((id) => id.slice(prefix.length))
    const grouped = Object.values(groups).flat()
    const others = names.filter((name) => !grouped.includes(name)).sort()
    const width = Math.max(...names.map((name) => name.length))
    this.log(this.formatTopic(topic))
    for (const [heading, members] of Object.entries({...groups, 'ADDITIONAL COMMANDS': others})) {
      const rows = members.map((name) => ({name: name.padEnd(width), description: summaries.get(prefix + name) ?? ''}))
      if (rows.length > 0) this.log(`${this.section(heading, rows)}\n`)
    }
  }

  #taskSection(heading: string, rows: readonly (readonly [task: string, command: string])[], width: number): string {
    const lines = rows.map(([task, command]) => `${task.padEnd(width)}  ${this.config.bin} ${command}`)
    return this.section(heading, lines.join('\n'))
  }

  protected override formatTopic(topic: Interfaces.Topic): string {
    return super.formatTopic(withSummary(topic))
  }

  protected override formatTopics(topics: Interfaces.Topic[]): string {
    return super.formatTopics(topics.map(withSummary))
  }
}

/** oclif derives the topics from the command names, and would describe each with the summary of its first command. */
function withSummary(topic: Interfaces.Topic): Interfaces.Topic {
  return {...topic, description: TOPICS.get(topic.name.replaceAll(':', ' ')) ?? ''}
}

/** Usage, description and examples, then the flags by group, without the global flags. */
export class CommandPage extends CommandHelp {
  constructor(command: Command.Loadable, config: Interfaces.Config, options: Interfaces.HelpOptions) {
    // The order of definition keeps related flags together.
    super(command, config, {...options, flagSortOrder: 'none'})
  }

  /** oclif trims the list, which misaligns a first flag that has no short form. */
  override renderList(...[rows, options]: Parameters<CommandHelp['renderList']>): string {
    const padding = /^ */.exec(stripVTControlCharacters(rows[0]?.[0] ?? ''))?.[0] ?? ''
    return padding + super.renderList(rows, options)
  }

  /** oclif would also break quoted commands and links. */
  override wrap(body: string, spacing = this.indentSpacing): string {
    return wrapHelp(this.render(body), this.opts.maxWidth - spacing)
  }

  protected override sections() {
    return [
      {header: 'USAGE', generate: () => this.usage()},
      {header: 'DESCRIPTION', generate: () => this.description()},
      {header: 'EXAMPLES', generate: () => this.examples(this.command.examples)},
      {header: 'ARGUMENTS', generate: ({args}: Content, header: string) => this.argumentSections(args, header)},
      {header: 'FLAGS', generate: ({flags}: Content, header: string) => this.flagSections(flags, header)},
      {header: 'JSON FIELDS', generate: () => this.jsonFields()},
      {header: 'GLOBAL FLAGS', generate: () => `--json, --output, --context, …: see ${this.config.bin} help flags`},
    ]
  }

  protected override defaultUsage(): string {
    const {args, flags, strict} = this.command
    const required = Object.values(flags).filter((flag) => flag.required === true)
    return [
      ...Object.values(args).map((arg) => {
        const name = `${arg.name.toUpperCase()}${arg.multiple === true || strict === false ? '...' : ''}`
        return arg.required === true ? name : `[${name}]`
      }),
      ...required.map((flag) => this.flagHelpLabel(flag).trim()),
      '[flags]',
    ].join(' ')
  }

  /** Omits the summary, which is already printed above. */
  protected override description(): string | undefined {
    const {description, summary} = this.command
    return description === undefined || summary === undefined ? undefined : this.wrap(description)
  }

  /** Never wraps examples, because wrapped commands cannot be copied. */
  protected override examples(examples: Command.Example[] | string | undefined): string | undefined {
    const lines = [examples ?? []].flat().flatMap((example) => {
      const [last = '', ...comments] = (
        typeof example === 'string' ? example.trim().split('\n') : [example.description, example.command]
      ).reverse()
      return [...comments.reverse().map((comment) => `# ${comment}`), `$ ${last}`]
    })
    return lines.length === 0 ? undefined : lines.join('\n')
  }

  protected override flags(flags: Command.Flag.Any[]): [string, string][] {
    const short = flags.some(({char}) => char !== undefined)
    return flags.map((flag) => {
      const {default: preset, description = '', env, required} = flag
      const notes = [
        ...(flag.type === 'option' && flag.helpValue === undefined ? [`one of: ${flag.options?.join(', ')}`] : []),
        ...(flag.type === 'option' && preset !== undefined ? [`default: ${preset}`] : []),
        ...(env === undefined ? [] : [`env: ${env}`]),
      ]
      const text = [
        ...(required ? ['(required)'] : []),
        description,
        ...(notes.length > 0 ? [`[${notes.join('; ')}]`] : []),
      ]
      return [short ? this.flagHelpLabel(flag) : this.flagHelpLabel(flag).trimStart(), text.join(' ')]
    })
  }

  /** The command's ID may be that of an alias, but the file is its own. */
  protected get canonicalId(): string {
    return fileIdOf(this.command)
  }

  private jsonFields(): string | undefined {
    const text = resultFieldsText({id: this.canonicalId})
    return text === undefined ? undefined : this.wrap(text)
  }

  protected argumentSections(args: Command.Arg.Any[], header: string) {
    const body = this.args(args)
    return body === undefined ? [] : [{header, body}]
  }

  /** The common flags, followed by each group with its name. */
  private flagSections(flags: Command.Flag.Any[], header: string) {
    // Without an explicit choice, flags stay in their groups.
    const isChosen = this.canonicalId in COMMON_FLAGS
    const common = commonFlags(this.canonicalId, flags).filter(({helpGroup}) => isChosen || helpGroup === undefined)
    const others = flags.filter((flag) => flag.helpGroup !== 'Global' && !common.includes(flag))
    const {flagGroups, mainFlags} = this.groupFlags(others)
    const groups = Object.entries(flagGroups).map(([name, group]) => ({header: name.toUpperCase(), body: group}))
    return [{header, body: common}, ...groups, {header: 'OTHER FLAGS', body: mainFlags}].flatMap((group) =>
      group.body.length === 0 ? [] : [{header: group.header, body: this.flags(group.body)}],
    )
  }
}

/** The page for `-h`: usage, a few examples, and as many common flags as fit on a screen. */
class ShortPage extends CommandPage {
  #maxExamples = 3
  #maxFlags = Object.keys(this.command.flags).length

  override generate(): string {
    const page = super.generate()
    // oclif prints the summary above the page, and an empty line below it.
    const height = this.#height(`${this.command.summary}\n\n${page}\n`)
    if (height <= SHORT_HELP_LINES || this.#maxFlags === 0) return page
    if (this.#maxExamples > 2) this.#maxExamples -= 1
    else this.#maxFlags -= 1
    return this.generate()
  }

  protected override sections() {
    const more = `Details and all flags: ${this.config.bin} ${this.command.id} --help`
    return [
      {header: 'USAGE', generate: () => this.usage()},
      {header: 'EXAMPLES', generate: () => this.examples(this.#shortExamples())},
      {header: 'ARGUMENTS', generate: ({args}: Content, header: string) => this.argumentSections(args, header)},
      {header: 'COMMON FLAGS', generate: ({flags}: Content, header: string) => this.#commonSection(flags, header)},
      {header: 'LEARN MORE', generate: () => more},
    ]
  }

  #commonSection(flags: Command.Flag.Any[], header: string) {
    const shown = commonFlags(this.canonicalId, flags).slice(0, this.#maxFlags)
    this.#maxFlags = shown.length
    return shown.length === 0 ? [] : [{header, body: this.flags(shown)}]
  }

  /** The first example, and further ones that the terminal would not wrap. */
  #shortExamples(): Command.Example[] {
    const fitting = (this.command.examples ?? []).filter((example, index) => {
      const text = this.indent(this.render(this.examples([example]) ?? ''))
      return index === 0 || text.split('\n').every((line) => line.length <= this.opts.maxWidth)
    })
    return fitting.slice(0, this.#maxExamples)
  }

  /** Counts terminal rows, including those of wrapped lines. */
  #height(text: string): number {
    const lines = stripVTControlCharacters(text).split('\n')
    return lines.reduce((rows, line) => rows + Math.max(1, Math.ceil(line.length / this.opts.maxWidth)), 0)
  }
}

/**
 * Returns a command with its flags, arguments and examples. The build moves these details to a JSON file with one
 * command per line, so that a page parses only its own line.
 */
function withDetails(command: Command.Loadable, {plugins, root}: Interfaces.Config): Command.Loadable {
  // Commands from the sources already have their details.
  if (![...plugins.values()].some((plugin) => plugin.hasManifest)) return command

  const lines = fs.readFileSync(path.join(root, 'dist/help.json'))
  // Looked up by file, because aliases share it with their command.
  const key = `\n"${command.relativePath?.join('/')}":`
  const start = lines.indexOf(key) + key.length
  const details = JSON.parse(lines.toString('utf8', start, lines.indexOf('\n', start))) as object
  return {...command, ...details}
}
