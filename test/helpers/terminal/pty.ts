import {spawn, type ChildProcess} from 'node:child_process'
import {createRequire} from 'node:module'
import type * as Xterm from '@xterm/headless'

/** A shell command on a pseudo-terminal of its own. */
export class PtySession {
  /** Everything shown so far. */
  output = ''
  readonly exited: Promise<number | null>
  readonly #child: ChildProcess
  readonly #listeners = new Set<() => void>()
  #read = 0

  /** @param line for `sh -c` */
  constructor(
    line: string,
    env: Readonly<Record<string, string>>,
    readonly size: {readonly cols: number; readonly rows: number} = {cols: 100, rows: 30},
  ) {
    this.#child = spawn('script', ['-qec', `stty rows ${size.rows} cols ${size.cols}; ${line}`, '/dev/null'], {
      env: {...env, SHELL: '/bin/sh'},
      stdio: ['pipe', 'pipe', 'pipe'],
    })
    for (const stream of [this.#child.stdout, this.#child.stderr]) {
      stream?.on('data', (bytes: Buffer) => {
        this.output += bytes.toString('utf8')
        for (const listener of this.#listeners) listener()
      })
    }

    this.exited = new Promise((resolve) => {
      this.#child.once('close', resolve)
    })
  }

  /** Presses keys. */
  type(keys: string): void {
    this.#child.stdin?.write(keys)
  }

  /** Waits for text after the previous match, and returns the output before it. Rejects if the command exits first. */
  sees(text: RegExp | string): Promise<string> {
    return new Promise((resolve, reject) => {
      const listener = (): void => {
        const rest = this.output.slice(this.#read)
        const found = typeof text === 'string' ? rest.indexOf(text) : rest.search(text)
        if (found === -1) return

        const length = typeof text === 'string' ? text.length : (text.exec(rest)?.[0].length ?? 0)
        this.#read += found + length
        this.#listeners.delete(listener)
        resolve(rest.slice(0, found + length))
      }

      void this.exited.then(() => reject(new Error(`not seen: ${String(text)}, but: ${JSON.stringify(this.output)}`)))
      this.#listeners.add(listener)
      listener()
    })
  }

  /** Returns the visible screen as plain text, and whether it has colors. */
  async screen(): Promise<{readonly text: string; readonly isColored: boolean}> {
    // Its only entry is CommonJS, which loaders see in different ways.
    const {Terminal} = createRequire(import.meta.url)('@xterm/headless') as typeof Xterm
    const terminal = new Terminal({...this.size, allowProposedApi: true})
    await new Promise<void>((resolve) => terminal.write(this.output, resolve))
    const {active} = terminal.buffer
    const lines = Array.from({length: this.size.rows}, (_, row) => active.getLine(active.baseY + row))
    const isColored = lines.some((line) =>
      Array.from({length: this.size.cols}, (_, column) => line?.getCell(column)).some(
        (cell) => cell?.isFgDefault() === false,
      ),
    )
    terminal.dispose()
    return {
      text: lines
        .map((line) => line?.translateToString(true) ?? '')
        .join('\n')
        .trimEnd(),
      isColored,
    }
  }

  /** Ends the session and cleans up. */
  async end(): Promise<void> {
    this.#child.stdin?.destroy()
    this.#child.kill('SIGKILL')
    await this.exited
  }
}
