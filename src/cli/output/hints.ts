import {forPowerShell} from '../../domain/text/powershell.js'
import {shellWord} from '../../domain/text/shell-words.js'

/** The start of a command that acts on a server. Other autopilot commands get their server from their config file. */
const SERVER_COMMAND =
  /\bhomelab(?= (?:proxmox|doctor|top|config show|auth (?!login)|autopilot (?:init|deploy))\b)(?![\w -]* --help\b)/g
const AUTOPILOT_COMMAND = /\bhomelab(?= autopilot )(?![\w -]* --help\b)/g

/** The JSON fields that hold our own advice. All others may hold text from a server or a guest. */
const ADVICE_TEXTS = new Set(['advice', 'fix', 'hint', 'next'])
const ADVICE_LISTS = new Set(['nextSteps', 'notes', 'warnings'])

interface HintOptions {
  /** True if a command without the flag would reach the same server, with another login. */
  readonly isUsualServer?: boolean
  /** True if the context replaces the one in the autopilot's config file. */
  readonly overridesAutopilot?: boolean
}

/** Adapts suggested commands, so that a pasted one works in this system's shell, and acts on the same server. */
export class Hints {
  /** @param context the context to name; undefined if a command without the flag would use the right one */
  constructor(
    private readonly platform: NodeJS.Platform,
    private readonly context?: string,
    private readonly options: HintOptions = {},
  ) {}

  /** For commands that grant a missing privilege. A login cannot do that for itself, but the usual one may. */
  get forGrants(): Hints {
    return this.options.isUsualServer === true ? new Hints(this.platform) : this
  }

  /** Adapts the commands in a text of our own. Never pass text from a server or a guest, such as notes or a log. */
  inText(text: string): string {
    const named = this.#withContext(text)
    return this.platform === 'win32' ? forPowerShell(named) : named
  }

  #withContext(text: string): string {
    if (this.context === undefined) return text
    const name = shellWord(this.context)
    return text
      .split('\n')
      .map((line) => withContext(line, name, this.options))
      .join('\n')
  }

  /** Adapts the advice in a result or a failure, at any depth. */
  inFields<T>(value: T): T {
    return this.context === undefined && this.platform !== 'win32' ? value : (this.#inField('', value) as T)
  }

  #inField(key: string, value: unknown): unknown {
    if (typeof value === 'string') return ADVICE_TEXTS.has(key) ? this.inText(value) : value
    if (Array.isArray(value)) return value.map((item) => this.#inField(ADVICE_LISTS.has(key) ? 'advice' : '', item))
    if (!isPlainObject(value)) return value
    // The warnings of a task are lines of its log.
    const isQuoted = (name: string) => name === 'warnings' && 'exitStatus' in value
    const hints = (value['kind'] ?? value['code']) === 'permission' ? this.forGrants : this
    return Object.fromEntries(
      Object.entries(value).map(([name, field]) => [name, isQuoted(name) ? field : hints.#inField(name, field)]),
    )
  }
}

function withContext(line: string, name: string, {overridesAutopilot = false}: HintOptions): string {
  // A hint that repeats the typed command line has the flag already, and a second one is refused.
  const flags = [` --context=${name}`, ` --context ${name}`, ` -c ${name}`, ` -c${name}`, ` -c=${name}`]
  const unadapted = `${line} `.replaceAll(`homelab -c ${name} `, '')
  if (flags.some((flag) => unadapted.includes(`${flag} `))) return line
  const withFlag = () => `homelab -c ${name}`
  return (overridesAutopilot ? line.replaceAll(AUTOPILOT_COMMAND, withFlag) : line)
    .replaceAll(SERVER_COMMAND, withFlag)
    .replaceAll(/\bhomelab auth login(?!.* --name )/g, (login) => `${login} --name ${name}`)
}

function isPlainObject(value: unknown): value is Record<string, unknown> {
  return typeof value === 'object' && value !== null && Object.getPrototypeOf(value) === Object.prototype
}
