import fs from 'node:fs'
import {dirname} from 'node:path'
import {printableLines} from '../../cli/output/text-width.js'

const MAX_BYTES = 10 * 2 ** 20
const KEPT_FILES = 3
const {O_APPEND, O_CREAT, O_NOFOLLOW, O_NONBLOCK, O_WRONLY} = fs.constants
/** A link could make a root daemon write to any file, and a FIFO without a reader would block it. */
const FLAGS = O_WRONLY | O_APPEND | O_CREAT | O_NOFOLLOW | O_NONBLOCK

/** The daemon's `log_file`. Before it exceeds 10 MiB, it becomes `FILE.1`, and three such files are kept. */
export class LogFile {
  /** Nothing is written without a path. It can change while the daemon runs. */
  path: string | undefined
  private isFailing = false

  /**
   * @param now returns ms since 1970
   * @param warn called when writing starts to fail, which never stops the daemon
   */
  constructor(
    private readonly now: () => number,
    private readonly warn: (problem: string) => void,
  ) {}

  write(text: string): void {
    if (this.path === undefined) return
    // Continuation lines are indented, so that text from a server cannot pass for an entry of its own.
    const entry = printableLines(text).replaceAll('\n', '\n  ')
    try {
      append(this.path, `${new Date(this.now()).toISOString()} ${entry}\n`)
      this.isFailing = false
    } catch (error) {
      const {code} = error as NodeJS.ErrnoException
      if (!this.isFailing)
        this.warn(`cannot write to log_file ${this.path} (${code === 'ELOOP' ? 'symbolic link' : code})`)
      this.isFailing = true
    }
  }
}

/** Opens the file for each entry, so that it may be deleted or moved at any time. */
function append(file: string, text: string): void {
  fs.mkdirSync(dirname(file), {recursive: true, mode: 0o700})
  const stats = fs.lstatSync(file, {throwIfNoEntry: false})
  if (stats?.isFile() === true && stats.size + Buffer.byteLength(text) > MAX_BYTES) rotate(file)
  const descriptor = fs.openSync(file, FLAGS, 0o600)
  try {
    fs.writeFileSync(descriptor, text)
  } finally {
    fs.closeSync(descriptor)
  }
}

function rotate(file: string): void {
  for (let number = KEPT_FILES; number > 0; number--) {
    const newer = number === 1 ? file : `${file}.${number - 1}`
    if (fs.existsSync(newer)) fs.renameSync(newer, `${file}.${number}`)
  }
}
