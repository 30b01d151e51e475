import {printable, printableLines, truncate} from '../output/text-width.js'
import {terminalWidth, wrapProse} from '../output/wrap.js'
import {wantsColor, type Runtime} from '../process/runtime.js'

/** Shows the current step on stderr. */
export interface Progress {
  start(text: string): void
  /**
   * Updates the text of the current step.
   * @param fraction progress from 0 to 1, if known
   */
  update(text: string, fraction?: number): void
  /** Shows lines below the current step, until the next call replaces them. Only on a terminal. */
  details(lines: readonly string[]): void
  /** Prints a line that stays visible. */
  note(text: string): void
  /** Removes the animation. */
  stop(): void
}

export interface ProgressOptions {
  readonly quiet: boolean
  readonly verbose: boolean
}

/** Creates a progress display: animated on a terminal, as lines elsewhere, and none with `--quiet`. */
export function createProgress(runtime: Runtime, options: ProgressOptions): Progress {
  if (options.quiet) return new SilentProgress()
  // Some pseudo-terminals have no size; ora would count their lines forever.
  const animate = runtime.stderr.isTTY && (runtime.stderr.columns ?? 0) > 0 && runtime.env.TERM !== 'dumb'
  return animate ? new TerminalProgress(runtime) : new ScriptProgress(runtime, options.verbose)
}

function writeNote({stderr}: Runtime, text: string): void {
  stderr.write(`${wrapProse(printableLines(text), terminalWidth(stderr))}\n`)
}

class SilentProgress implements Progress {
  start(): void {}
  update(): void {}
  details(): void {}
  note(): void {}
  stop(): void {}
}

/** Progress in logs and pipes: notes always, steps with `--verbose`, percentages never. */
class ScriptProgress implements Progress {
  #current = ''

  constructor(
    private readonly runtime: Runtime,
    private readonly verbose: boolean,
  ) {}

  start(text: string): void {
    this.#current = text
    this.#step(text)
  }

  update(text: string): void {
    if (text === this.#current) return
    this.#current = text
    this.#step(text)
  }

  details(): void {}

  note(text: string): void {
    writeNote(this.runtime, text)
  }

  stop(): void {}

  #step(text: string): void {
    if (this.verbose) writeNote(this.runtime, text)
  }
}

type Spinner = import('ora').Ora

/** Loads ora when the first step starts. */
class TerminalProgress implements Progress {
  #spinner: Spinner | undefined
  #loading = false
  #text: string | undefined
  #details: readonly string[] = []

  constructor(private readonly runtime: Runtime) {}

  start(step: string): void {
    const text = printable(step)
    this.#text = text
    if (this.#spinner) this.#spinner.start(this.#frame())
    else this.#load()
  }

  update(step: string, fraction?: number): void {
    const text = printable(step)
    this.#text = fraction === undefined ? text : `${text} ${Math.floor(fraction * 100)}%`
    if (!this.#spinner) this.#load()
    else if (this.#spinner.isSpinning) this.#spinner.text = this.#frame()
    else this.#spinner.start(this.#frame())
  }

  details(lines: readonly string[]): void {
    this.#details = lines
    if (this.#spinner?.isSpinning) this.#spinner.text = this.#frame()
  }

  note(text: string): void {
    const running = this.#spinner?.isSpinning ?? false
    this.#spinner?.stop()
    writeNote(this.runtime, text)
    if (running) this.#spinner?.start()
  }

  stop(): void {
    this.#text = undefined
    this.#spinner?.stop()
  }

  #frame(): string {
    const width = (this.runtime.stderr.columns ?? 80) - 1
    return [this.#text, ...this.#details.map((line) => truncate(printable(line), width))].join('\n')
  }

  #load(): void {
    if (this.#loading) return
    this.#loading = true
    void import('ora').then(({default: ora}) => {
      const color = wantsColor(this.runtime.stderr, this.runtime.env)
      // discardStdin off: ora would otherwise swallow Ctrl-C handling and typed-ahead input.
      this.#spinner = ora({discardStdin: false, isEnabled: true, ...(color ? {} : {color: false as never})})
      if (this.#text !== undefined) this.#spinner.start(this.#frame())
    })
  }
}
