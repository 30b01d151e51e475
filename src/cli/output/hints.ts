import {Advice, mapCommands, type Prose} from '../../domain/text/advice.js'
import {commandText, type CommandLine, type Token} from '../../domain/text/command-line.js'
import {hasAdvice} from '../../domain/text/suggestions.js'
import {typedContext} from '../leading-context.js'

type Command = readonly Token[]

interface HintOptions {
  /** True if a command without the flag would reach the same server, with another login. */
  readonly isUsualServer?: boolean
  /** True if the context replaces the one in the autopilot's config file. */
  readonly overridesAutopilot?: boolean
  readonly change?: (words: Command) => Command
}

/** The first adaptation is final, so that a grant does not get the context back when it is printed. */
interface AdaptedLine extends CommandLine {
  readonly isAdapted: true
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
    return this.options.isUsualServer === true ? new Hints(this.platform, undefined, this.options) : this
  }

  /** Adds a change of each command of this program. Its words start with `homelab`, and end before a pipe or redirection. */
  with(change: (words: Command) => Command): Hints {
    const earlier = this.options.change
    return new Hints(this.platform, this.context, {
      ...this.options,
      change: (words) => change(earlier?.(words) ?? words),
    })
  }

  /** Adapts the commands for this computer. Those for other machines stay unchanged. */
  adapt(text: Prose): Prose {
    return typeof text === 'string' ? text : mapCommands(text, (line) => this.adaptLine(line))
  }

  /** Adapts the advice in a result or a failure, at any depth. Permission failures use `forGrants`. */
  inFields<T>(value: T): T {
    if (!hasAdvice(value)) return value
    if (value instanceof Advice) return this.adapt(value) as T
    if (Array.isArray(value)) return value.map((item: unknown) => this.inFields(item)) as T

    const fields = value as Record<string, unknown>
    const hints = (fields['kind'] ?? fields['code']) === 'permission' ? this.forGrants : this
    return Object.fromEntries(Object.entries(fields).map(([name, field]) => [name, hints.inFields(field)])) as T
  }

  private adaptLine(line: CommandLine): CommandLine {
    if (line.place.kind !== 'this-computer' || 'isAdapted' in line) return line

    const commands = line.commands.map((command) =>
      mapOwnCommands(command, (words) => this.withContext(this.options.change?.(words) ?? words)),
    )
    const adapted: AdaptedLine = {...line, commands, isAdapted: true}
    if (this.platform !== 'win32') return adapted
    return {...adapted, commands: commands.map(withoutUnixPrograms), shell: 'powershell'}
  }

  private withContext(command: Command): Command {
    const {context} = this
    const end = command.includes('--') ? command.indexOf('--') : command.length
    const words = command.slice(1, end).filter((word) => typeof word === 'string')
    // A hint that repeats the typed command line has the flag already, and a second one is refused.
    if (context === undefined || typedContext(words) !== undefined || words.includes('--help')) return command

    const [topic = '', verb] = words
    if (topic === 'auth' && verb === 'login') {
      return words.includes('--name') ? command : command.toSpliced(3, 0, '--name', context)
    }

    return this.usesContext(topic, verb) ? command.toSpliced(1, 0, '-c', context) : command
  }

  private usesContext(topic: string, verb: string | undefined): boolean {
    if (topic === 'config') return verb === 'show'
    // The other autopilot commands get their server from their config file.
    if (topic === 'autopilot') return verb === 'init' || verb === 'deploy' || this.options.overridesAutopilot === true
    return ['auth', 'doctor', 'proxmox', 'top'].includes(topic)
  }
}

/** Changes each call of this program in a pipeline, also after `watch`, `sudo` or a variable. */
function mapOwnCommands(command: Command, change: (words: Command) => Command): Command {
  const operator = command.findIndex((token) => typeof token !== 'string' && /^\d?[|<>;]/.test(token.syntax))
  if (operator !== -1) {
    const before = mapOwnCommands(command.slice(0, operator), change)
    return [...before, command[operator]!, ...mapOwnCommands(command.slice(operator + 1), change)]
  }

  const start = command.indexOf('homelab')
  const [program] = command
  const isCall = typeof program === 'string' && /^(?:homelab|sudo|watch|\w+=.*)$/.test(program)
  return isCall && start !== -1 ? [...command.slice(0, start), ...change(command.slice(start))] : command
}

/** Replaces the programs that we suggest for this computer, but that Windows lacks. */
function withoutUnixPrograms(command: Command): Command {
  switch (command[0]) {
    case 'watch': {
      const [seconds, ...repeated] = command.slice(command.indexOf('-n') + 1)
      const text = commandText({commands: [repeated], place: {kind: 'this-computer'}, shell: 'powershell'})
      return [{syntax: `while (1) { ${text}; Start-Sleep`}, seconds!, {syntax: '}'}]
    }

    case 'pass':
      return command.toSpliced(0, 3, 'Get-Content', 'FILE')

    case 'ssh-copy-id': {
      const append = String.raw`mkdir -p .ssh; tr -d \\r >> .ssh/authorized_keys`
      return [{syntax: 'Get-Content ~/.ssh/id_ed25519.pub |'}, 'ssh', ...command.slice(1), append]
    }

    default:
      return command
  }
}
