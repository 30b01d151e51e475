import {randomBytes} from 'node:crypto'
import {stripVTControlCharacters} from 'node:util'

export interface ScriptResult {
  readonly exitCode: number
  /** The end of stdout and stderr, with `\n` line ends and without other control characters except tabs. */
  readonly output: string
}

/** Characters of terminal output that are kept. */
export const MAX_OUTPUT = 64 * 1024
/** A byte takes up to five characters. BusyBox edits lines of 1024 characters, and a terminal of 4096. */
const BYTES_PER_LINE = 160

/**
 * The dialogue that runs a script in an interactive POSIX shell. The script is collected in a variable, so it needs no free disk
 * space. Each line is confirmed by a marker before the next is typed, so no input buffer overflows. Markers are typed as
 * `ID\:NAME` and printed as `ID:NAME`, so the terminal's echo never matches.
 */
export class TypedScript {
  /** Set when the script has ended. */
  result: ScriptResult | undefined
  private readonly id = randomBytes(8).toString('hex')
  private readonly decoder = new TextDecoder()
  private readonly lines: readonly string[]
  private confirmed = 0
  private shown = ''

  constructor(script: string) {
    const bytes = Buffer.from(script)
    const lines: string[] = []
    for (let start = 0; start < bytes.length; start += BYTES_PER_LINE) {
      const part = escapeBytes(bytes.subarray(start, start + BYTES_PER_LINE))
      lines.push(`homelab_script="$homelab_script"'${part}'; ${this.echo(lines.length + 1)}\n`)
    }

    // With a pipe as their output, programs use neither pagers nor colors.
    const run = `/bin/sh -c "$(printf %b "$homelab_script")" </dev/null 2>&1; ${this.echo('exit:$?')}`
    this.lines = [...lines, `${this.echo(lines.length + 1)}; eval '${run}' | cat\n`]
  }

  /** The first line. It may be repeated until the shell has answered, and has no quotes, in case only a part arrives. */
  get greeting(): string {
    return `HISTFILE=; homelab_script=; ${this.echo(0)}\n`
  }

  get hasAnswered(): boolean {
    return this.confirmed > 0
  }

  /** Takes output of the terminal, and returns the next line if it is time to type it. */
  receive(bytes: Uint8Array): string | undefined {
    if (this.result) return undefined

    this.shown += this.decoder.decode(bytes, {stream: true}).replaceAll('\r', '')
    const marker = `${this.id}:${this.confirmed}\n`
    const position = this.shown.indexOf(marker)
    let next: string | undefined
    if (position !== -1) {
      this.shown = this.shown.slice(position + marker.length)
      next = this.lines[this.confirmed++]
    }

    const end = new RegExp(`${this.id}:exit:(\\d{1,3})\n`).exec(this.shown)
    if (end) {
      const text = stripVTControlCharacters(this.shown.slice(0, end.index).slice(-MAX_OUTPUT))
      this.result = {exitCode: Number(end[1]), output: text.replaceAll(/[^\P{Cc}\n\t]/gu, '')}
    }

    this.shown = this.shown.slice(-MAX_OUTPUT)
    return next
  }

  private echo(name: number | string): string {
    return `echo ${this.id}\\:${name}`
  }
}

/** Encodes bytes for `printf %b`, leaving nothing that a terminal, a line editor or history expansion would act on. */
function escapeBytes(bytes: Buffer): string {
  return bytes
    .toString('latin1')
    .replaceAll(/[^\w ./=-]/g, (character) => `\\${character.codePointAt(0)!.toString(8).padStart(4, '0')}`)
}
