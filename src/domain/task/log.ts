import {compact} from '../compact.js'

/** An important line of a task log. */
export interface LogLine {
  /** Line number, starting at 1. */
  readonly line: number
  readonly text: string
  readonly level: 'error' | 'info' | 'warning'
  /** The number of similar lines, if there are several. */
  readonly times?: number
}

/** Maximum number of lines: half from the start, half from the end. */
const MAX_LINES = 20
/** How many different errors and warnings are counted at a time. */
const MAX_KINDS = 1000
/** Number of lines to show before the last line, if a log has no error lines. */
const CONTEXT = 3

const ERROR =
  /\berror\b|\bfailed\b|\bfailure\b|\babort(?:ed|ing)?\b|\bcan(?:'t|not)\b|unable to |could not |does not exist|denied|no space left|input\/output|got timeout|not found|\bkvm: |\bqemu[\w-]{0,40}: |corrupt|mismatch/i
const WARNING = /\bwarn(?:ing)?s?\b/i
/** Headings, summaries and clean-up steps that look like errors. */
const NOISE =
  /^TASK (?:OK|WARNINGS: \d+)$|^INFO: (?:Failed at |Backup job finished with errors)|aborting phase \d+ - |^INFO: (?:include|exclude) |error_policy|werror|rerror|on_error/i

/** Keeps what matters of a log that arrives in pages, in memory that does not grow with its length. */
export class LogDigest {
  readonly #found = new Map<string, LogLine>()
  #last: readonly LogLine[] = []
  #length = 0
  #hasError = false

  add(page: readonly string[]): this {
    for (const [index, text] of page.entries()) {
      const level = classifyLine(text)
      if (level !== undefined) this.#note({line: this.#length + index + 1, text, level})
    }

    this.#length += page.length
    const last = page.slice(-MAX_LINES)
    const first = this.#length - last.length + 1
    const added = last.map((text, index): LogLine => ({line: first + index, text, level: 'info'}))
    this.#last = [...this.#last, ...added].slice(-MAX_LINES)
    return this
  }

  last(count: number): LogLine[] {
    return this.#last.slice(-count)
  }

  /** Errors and warnings, each once. For a failed task without errors in its log, the last lines. */
  relevant(hasFailed: boolean): LogLine[] {
    const lines = [...this.#found.values()]
    return shortened(hasFailed && !this.#hasError ? withContext(this.#last, lines) : lines)
  }

  #note(found: LogLine): void {
    const {level, text} = found
    this.#hasError ||= level === 'error' && !text.startsWith('TASK ERROR: ')
    const key = text.replaceAll(/\d+/g, '#')
    const known = this.#found.get(key)
    this.#found.set(key, known === undefined ? found : {...known, times: (known.times ?? 1) + 1})
    if (this.#found.size <= MAX_KINDS) return

    // Only the first and the last ones are shown.
    for (const middle of [...this.#found.keys()].slice(MAX_LINES, -MAX_LINES)) this.#found.delete(middle)
  }
}

/** Like `LogDigest.relevant`, for a whole log. */
export function relevantLogLines(log: readonly string[], failed: boolean): LogLine[] {
  return new LogDigest().add(log).relevant(failed)
}

/** Matches what the programs that read a backup print when they fail. zstd starts with the name of its input. */
const READER_ERROR = /^(?:Error|gzip|lzop|restore failed|tar|vma|zstd): | : \w+ error \(\d+\) : /
const READER_REMARK = /\b(?:ignoring|time stamp|warning)\b/i

/**
 * Returns the line of a restore's log that says why the backup could not be unpacked. The first error is the cause, and
 * later ones follow from it.
 */
export function restoreErrorIn(log: readonly string[]): string | undefined {
  return log.find((text) => READER_ERROR.test(text) && !READER_REMARK.test(text))?.trim()
}

/**
 * Returns the reason in the log of a failed migration, without its timestamp. The first error is the cause. Later ones
 * come from the cleanup, or only say that the migration failed.
 */
export function migrationErrorIn(log: readonly string[]): string | undefined {
  const line = log.find((text) => /^[\d :-]*(?:ERROR: |can't migrate)/.test(text))
  return line?.replace(/^[\d :-]*(?:ERROR: )?(?:migration aborted \(duration [\d:]+\): )?/, '')
}

/** Returns the target node in the log of a `hamigrate` task, which nothing else records. */
export function haTargetIn(log: readonly string[]): string | undefined {
  return /^Requesting HA migration for \w+ \d+ to node (\S+)/m.exec(log.join('\n'))?.[1]
}

/** Returns why a container's file system did not grow with its volume. Proxmox VE does not count this as a warning. */
export function resizeErrorIn(log: readonly string[]): string | undefined {
  const prefix = "Failed to update the container's filesystem: "
  return log.find((text) => text.startsWith(prefix))?.slice(prefix.length)
}

export function warningsIn(log: readonly string[]): string[] {
  return compact(relevantLogLines(log, false).map(({text}) => /^WARN(?:ING)?: +([^]*)/i.exec(text)?.[1]))
}

function classifyLine(text: string): LogLine['level'] | undefined {
  if (NOISE.test(text)) return undefined
  if (text.startsWith('TASK ERROR: ')) return 'error'
  if (/^WARN(?:ING)?: /i.test(text)) return 'warning'
  if (ERROR.test(text)) return 'error'
  return WARNING.test(text) ? 'warning' : undefined
}

function withContext(last: readonly LogLine[], lines: readonly LogLine[]): LogLine[] {
  const end = last.at(-1)?.text.startsWith('TASK ') === true ? last.length - 1 : last.length
  const before = last
    .slice(Math.max(0, end - CONTEXT), end)
    .filter(({line, text}) => text.trim() !== '' && lines.every((known) => known.line !== line))
  return [...lines, ...before].sort((a, b) => a.line - b.line)
}

function shortened(lines: readonly LogLine[]): LogLine[] {
  return lines.length <= MAX_LINES ? [...lines] : [...lines.slice(0, MAX_LINES / 2), ...lines.slice(-MAX_LINES / 2)]
}

/** Returns the VMID in a log line such as `ERROR: Backup of VM 100 failed - …`. */
export function guestOfLine(text: string): number | undefined {
  const match = /\b(?:VM|CT) (\d{3,9})\b/.exec(text)
  return match === null ? undefined : Number(match[1])
}
