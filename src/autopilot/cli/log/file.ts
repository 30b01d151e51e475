import fs from 'node:fs'
import {dirname, join} from 'node:path'
import {printableLines} from '../../../cli/output/text-width.js'

/** Size limits of the log in the state folder, and of the `log_file` from the config file. */
const MAX_BYTES = {stateLog: 2 ** 20, logFile: 10 * 2 ** 20}
const KEPT_FILES = 3
const {O_APPEND, O_CREAT, O_NOFOLLOW, O_NONBLOCK, O_WRONLY} = fs.constants
/**
 * Flags to open the log safely: a symbolic link could make a root daemon write to any file, and a FIFO without a reader
 * would block.
 */
const FLAGS = O_WRONLY | O_APPEND | O_CREAT | O_NOFOLLOW | O_NONBLOCK

/** Returns the path of the log that every daemon writes, and that `autopilot logs` reads. */
export function stateLogPath(stateFolder: string): string {
  return join(stateFolder, 'daemon.log')
}

/** Returns the paths of a log and its rotated files, oldest first. */
export function rotatedPaths(file: string): string[] {
  return [...Array.from({length: KEPT_FILES}, (_, index) => `${file}.${KEPT_FILES - index}`), file]
}

/** Writes the daemon's log to the state folder and to the optional `log_file`. A full file is rotated to `FILE.1`. */
export class DaemonLog {
  /** The state folder. The daemon writes no log there until this property is set. */
  stateFolder: string | undefined
  /** The `log_file` setting, which can change while the daemon runs. */
  logFile: string | undefined
  private readonly failing = new Set<string>()

  /**
   * Creates the writer for the daemon's log.
   * @param now returns ms since 1970
   * @param warn called once when writing to a log file starts to fail; such a failure never stops the daemon
   */
  constructor(
    private readonly now: () => number,
    private readonly warn: (problem: string) => void,
  ) {}

  write(text: string): void {
    // Continuation lines are indented, so that text from a server cannot forge a log entry.
    const entry = `${new Date(this.now()).toISOString()} ${printableLines(text).replaceAll('\n', '\n  ')}\n`
    const stateLog = this.stateFolder === undefined ? undefined : stateLogPath(this.stateFolder)
    if (stateLog !== undefined) this.append(stateLog, 'the daemon log', entry, MAX_BYTES.stateLog)
    if (this.logFile !== undefined && this.logFile !== stateLog) {
      this.append(this.logFile, 'log_file', entry, MAX_BYTES.logFile)
    }
  }

  private append(file: string, label: string, entry: string, maxBytes: number): void {
    try {
      append(file, entry, maxBytes)
      this.failing.delete(file)
    } catch (error) {
      const {code} = error as NodeJS.ErrnoException
      if (!this.failing.has(file)) {
        this.warn(`cannot write to ${label} ${file} (${code === 'ELOOP' ? 'symbolic link' : code})`)
      }

      this.failing.add(file)
    }
  }
}

/** Appends to a log file. The file is reopened for each entry, so it can be deleted or moved at any time. */
function append(file: string, text: string, maxBytes: number): void {
  fs.mkdirSync(dirname(file), {recursive: true, mode: 0o700})
  const stats = fs.lstatSync(file, {throwIfNoEntry: false})
  if (stats?.isFile() === true && stats.size + Buffer.byteLength(text) > maxBytes) rotate(file)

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
