import type {Prose} from '../../domain/text/advice.js'
import {formatDuration} from '../../domain/time/duration.js'
import {printable, truncate} from '../output/text-width.js'
import {terminalWidth, wrapProse} from '../output/wrap.js'
import {wantsColor, type Runtime} from '../process/runtime.js'

/** Shows the current step on stderr. */
export interface Progress {
  /** True if nothing is animated, so that a line should say when the work on a guest begins or ends. */
  readonly isLog: boolean
  start(text: string): void
  /** For work of many minutes: until `stop`, each step shows the time since this call, and also goes to a log. */
  showElapsed(): void
  /**
   * Updates the text of the current step.
   * @param fraction progress from 0 to 1, if known; shown only on a terminal
   * @param detail text that changes often, such as a byte count; shown only on a terminal
   */
  update(text: string, fraction?: number, detail?: string): void
  /** Shows lines below the current step, until the next call replaces them. Only on a terminal. */
  details(lines: readonly string[]): void
  /** Prints a line that stays visible. */
  note(text: Prose): void
  /** Removes the animation. */
  stop(): void
}

interface ProgressOptions {
  readonly quiet: boolean
  readonly verbose: boolean
  /** True if the command writes a log of its own, and so shows only notes. */
  readonly hasOwnLog?: boolean
  /** True if a log gets the steps even without `--verbose`. */
  readonly logsSteps?: boolean
}

/** Without a terminal, a long step is repeated this often with the elapsed time. */
const REPEAT_STEP_MS = 60_000

/** Creates a progress display: animated on a terminal, as lines elsewhere, and none with `--quiet`. */
export function createProgress(runtime: Runtime, options: ProgressOptions): Progress {
  if (options.quiet) return new SilentProgress()

  // Some pseudo-terminals have no size; ora would count their lines forever.
  const animate = runtime.stderr.isTTY && (runtime.stderr.columns ?? 0) > 0 && runtime.env.TERM !== 'dumb'
  return animate && !options.hasOwnLog ? new TerminalProgress(runtime) : new ScriptProgress(runtime, options)
}

function writeNote({stderr}: Runtime, text: Prose): void {
  stderr.write(`${wrapProse(text, terminalWidth(stderr))}\n`)
}

function withElapsed(text: string, startedMs: number | undefined, nowMs: number): string {
  return startedMs === undefined ? text : `${text} (${formatDuration((nowMs - startedMs) / 1000)} elapsed)`
}

class SilentProgress implements Progress {
  readonly isLog = false

  start(): void {}
  showElapsed(): void {}
  update(): void {}
  details(): void {}
  note(): void {}
  stop(): void {}
}

/** Progress in logs and pipes. Steps are printed only on request, each once and without percentages. */
class ScriptProgress implements Progress {
  /** Parallel tasks report their steps in turns, so comparing with the last step is not enough. */
  private readonly seen = new Set<string>()
  private readonly dueMs: number
  private timer: NodeJS.Timeout | undefined
  private startedMs: number | undefined
  private lastStep: {readonly text: string; readonly atMs: number} | undefined

  constructor(
    private readonly runtime: Runtime,
    private readonly options: ProgressOptions,
  ) {
    this.dueMs = runtime.now() + Number(runtime.env['HOMELAB_STEP_DELAY_MS'] ?? 0)
  }

  get isLog(): boolean {
    return !this.options.hasOwnLog && this.runtime.now() >= this.dueMs
  }

  start(text: string): void {
    this.update(text)
  }

  showElapsed(): void {
    this.startedMs = this.runtime.now()
    this.timer ??= setInterval(() => this.repeatLongStep(), 1000).unref()
  }

  update(text: string): void {
    if (this.seen.has(text) || this.options.hasOwnLog) return

    this.seen.add(text)
    this.print(text)
  }

  details(): void {}

  note(text: Prose): void {
    writeNote(this.runtime, text)
  }

  stop(): void {
    clearInterval(this.timer)
    this.timer = undefined
    this.startedMs = undefined
    this.seen.clear()
    this.lastStep = undefined
  }

  private print(text: string): void {
    const {logsSteps, verbose} = this.options
    const atMs = this.runtime.now()
    this.lastStep = {text, atMs}

    const isWanted = verbose || (this.isLog && (logsSteps === true || this.startedMs !== undefined))
    if (isWanted) writeNote(this.runtime, printable(withElapsed(text, this.startedMs, atMs)))
  }

  private repeatLongStep(): void {
    const {lastStep} = this
    if (lastStep !== undefined && this.runtime.now() - lastStep.atMs >= REPEAT_STEP_MS) this.print(lastStep.text)
  }
}

type Spinner = import('ora').Ora

/** Loads ora when the first step starts. */
class TerminalProgress implements Progress {
  readonly isLog = false
  private spinner: Spinner | undefined
  private loading = false
  private text: string | undefined
  #details: readonly string[] = []
  private timer: NodeJS.Timeout | undefined
  private startedMs: number | undefined

  constructor(private readonly runtime: Runtime) {}

  start(step: string): void {
    const text = printable(step)
    this.text = text
    if (this.spinner) this.spinner.start(this.frame())
    else this.load()
  }

  showElapsed(): void {
    this.startedMs = this.runtime.now()
    this.timer ??= setInterval(() => this.redraw(), 1000).unref()
  }

  update(step: string, fraction?: number, detail?: string): void {
    const text = printable(detail === undefined ? step : `${step}: ${detail}`)
    this.text = fraction === undefined ? text : `${text} ${Math.floor(fraction * 100)}%`
    if (!this.spinner) this.load()
    else if (this.spinner.isSpinning) this.spinner.text = this.frame()
    else this.spinner.start(this.frame())
  }

  details(lines: readonly string[]): void {
    this.#details = lines
    this.redraw()
  }

  note(text: Prose): void {
    const running = this.spinner?.isSpinning ?? false
    this.spinner?.stop()
    writeNote(this.runtime, text)
    if (running) this.spinner?.start()
  }

  stop(): void {
    clearInterval(this.timer)
    this.timer = undefined
    this.startedMs = undefined
    this.text = undefined
    this.spinner?.stop()
  }

  private redraw(): void {
    if (this.spinner?.isSpinning) this.spinner.text = this.frame()
  }

  private frame(): string {
    const width = (this.runtime.stderr.columns ?? 80) - 1
    const step = withElapsed(this.text ?? '', this.startedMs, this.runtime.now())
    return [step, ...this.#details.map((line) => truncate(printable(line), width))].join('\n')
  }

  private load(): void {
    if (this.loading) return

    this.loading = true
    void import('ora').then(({default: ora}) => {
      const color = wantsColor(this.runtime.stderr, this.runtime.env)
      // discardStdin off: ora would otherwise swallow Ctrl-C handling and typed-ahead input.
      this.spinner = ora({discardStdin: false, isEnabled: true, ...(color ? {} : {color: false as never})})
      if (this.text !== undefined) this.spinner.start(this.frame())
    })
  }
}
