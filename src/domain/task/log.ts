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
/** Number of lines to show before the last line, if a log has no error lines. */
const CONTEXT = 3

const ERROR =
  /\berror\b|\bfailed\b|\bfailure\b|\babort(?:ed|ing)?\b|\bcan(?:'t|not)\b|unable to |could not |does not exist|denied|no space left|input\/output|got timeout|not found|\bkvm: |\bqemu[\w-]{0,40}: |corrupt|mismatch/i
const WARNING = /\bwarn(?:ing)?s?\b/i
/** Headings, summaries and clean-up steps that look like errors. */
const NOISE =
  /^TASK (?:OK|WARNINGS: \d+)$|^INFO: (?:Failed at |Backup job finished with errors)|aborting phase \d+ - |^INFO: (?:include|exclude) |error_policy|werror|rerror|on_error/i

/**
 * Errors and warnings, each once. For a failed task without errors in its log, the last lines.
 * @param failed whether the task failed
 */
export function relevantLogLines(log: readonly string[], failed: boolean): LogLine[] {
  const found = new Map<string, LogLine>()
  for (const [index, text] of log.entries()) {
    const level = classifyLine(text)
    if (level === undefined) continue

    const key = text.replaceAll(/\d+/g, '#')
    const known = found.get(key)
    if (known === undefined) found.set(key, {line: index + 1, text, level})
    else found.set(key, {...known, times: (known.times ?? 1) + 1})
  }

  const lines = [...found.values()]
  const said = lines.some(({text, level}) => level === 'error' && !text.startsWith('TASK ERROR: '))
  return shortened(failed && !said ? withContext(log, lines) : lines)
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

function withContext(log: readonly string[], lines: readonly LogLine[]): LogLine[] {
  const end = log.at(-1)?.startsWith('TASK ') === true ? log.length - 1 : log.length
  const before = log
    .map((text, index): LogLine => ({line: index + 1, text, level: 'info'}))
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
