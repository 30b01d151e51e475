/** Ends a program whose terminal was closed. */
export class Hangup extends Error {
  constructor() {
    super('hangup')
  }
}

type Line = {readonly kind: 'end'} | {readonly kind: 'interrupt'} | {readonly kind: 'text'; readonly text: string}

interface Size {
  readonly columns: number
  readonly rows: number
}

const CTRL_C = 0x03
const CTRL_D = 0x04
const BACKSPACE = 0x08
const TAB = 0x09
const NEWLINE = 0x0a
const RETURN = 0x0d
const CTRL_U = 0x15
const DELETE = 0x7f
/** Maximum number of unread bytes, as in a pseudo-terminal. */
const MAX_UNREAD = 4096

/**
 * A terminal that handles input like Unix does: it echoes typed characters, and passes a line on when it is complete. While no
 * client is attached, output is kept or, if `keeps` is false, dropped as on a serial port.
 */
export class Tty {
  private readonly viewers = new Set<(bytes: Buffer) => void>()
  private readonly lines: Line[] = []
  private reader: {resolve: (line: Line) => void; reject: (error: Error) => void} | undefined
  private line: number[] = []
  private unread: Buffer[] = []
  private unreadBytes = 0
  private hidden = false
  /** Echoes of the input that is being processed, to be sent at once. */
  private echoes: Buffer[] | undefined
  private gone = false

  /**
   * @param known initial size; undefined for a serial port, which has none
   * @param keeps true: keep output until a client reads it
   */
  constructor(
    private known: Size | undefined,
    private readonly keeps: boolean,
  ) {}

  get size(): Size | undefined {
    return this.known
  }

  resize(columns: number, rows: number): void {
    if (this.known) this.known = {columns, rows}
  }

  /** Attaches a client, until the returned function is called. */
  attach(viewer: (bytes: Buffer) => void): () => void {
    this.viewers.add(viewer)
    const waiting = this.unread.splice(0)
    this.unreadBytes = 0
    if (waiting.length > 0) viewer(Buffer.concat(waiting))
    return () => this.viewers.delete(viewer)
  }

  /** Writes output of the program; a newline also returns to the start of the line. */
  write(text: string): void {
    this.show(Buffer.from(text.replaceAll('\n', '\r\n')))
  }

  /**
   * Reads the next line, without its end.
   * @param hidden do not echo the input
   * @throws Hangup if the terminal was closed
   */
  read({hidden = false}: {hidden?: boolean} = {}): Promise<Line> {
    this.hidden = hidden
    const ready = this.lines.shift()
    if (ready) return Promise.resolve(ready)
    if (this.gone) return Promise.reject(new Hangup())
    return new Promise((resolve, reject) => {
      this.reader = {resolve, reject}
    })
  }

  /** Processes input of a client. */
  input(bytes: Uint8Array): void {
    const echo: Buffer[] = []
    this.echoes = echo
    for (const byte of bytes) this.key(byte)

    this.echoes = undefined
    if (echo.length > 0) this.show(Buffer.concat(echo))
  }

  /** Drops the input that no program has read yet. */
  discardInput(): void {
    this.lines.length = 0
    this.line = []
  }

  /** Closes the terminal. A program that reads from it gets a `Hangup`. */
  hangUp(): void {
    this.gone = true
    this.reader?.reject(new Hangup())
    this.reader = undefined
  }

  private key(byte: number): void {
    switch (byte) {
      case RETURN:
      case NEWLINE:
        this.show(Buffer.from('\r\n'))
        this.complete({kind: 'text', text: Buffer.from(this.line).toString('utf8')})
        break

      case BACKSPACE:
      case DELETE:
        this.erase()
        break

      case CTRL_U:
        while (this.line.length > 0) this.erase()
        break

      case CTRL_C:
        this.echo('^C\r\n')
        this.complete({kind: 'interrupt'})
        break

      case CTRL_D:
        if (this.line.length === 0) this.complete({kind: 'end'})

        break

      default:
        this.line.push(byte)
        if (byte < 0x20 && byte !== TAB) this.echo(`^${String.fromCodePoint(byte + 0x40)}`)
        else if (!this.hidden) this.show(Buffer.from([byte]))
    }
  }

  /** Deletes the last character, with all of its bytes. */
  private erase(): void {
    let removed = this.line.pop()
    if (removed === undefined) return

    const wide = removed < 0x20 && removed !== TAB
    while (removed !== undefined && (removed & 0xc0) === 0x80) removed = this.line.pop()
    this.echo('\b \b'.repeat(wide ? 2 : 1))
  }

  private complete(line: Line): void {
    this.line = []
    const {reader} = this
    this.reader = undefined
    if (reader) reader.resolve(line)
    else this.lines.push(line)
  }

  private echo(text: string): void {
    if (!this.hidden) this.show(Buffer.from(text))
  }

  private show(bytes: Buffer): void {
    if (this.echoes) {
      this.echoes.push(bytes)
      return
    }

    for (const viewer of this.viewers) viewer(bytes)
    if (this.viewers.size > 0 || !this.keeps) return

    this.unread.push(bytes)
    this.unreadBytes += bytes.length
    while (this.unreadBytes > MAX_UNREAD && this.unread.length > 1) this.unreadBytes -= this.unread.shift()!.length
  }
}
