import type {ChildProcessWithoutNullStreams as ChildProcess} from 'node:child_process'
import * as z from 'zod/mini'
import {parseSize} from '../../../domain/text/size.js'
import {currentTransfer, startMeter, type Meter, type Pass} from '../../core/programs/progress.js'
import {parseJson} from '../../core/programs/restic-messages.js'
import {usageOf} from '../../core/programs/stall.js'

const INTERVAL_MS = 1000

/** The restic commands that print status lines. */
const STATUS_COMMANDS: ReadonlyMap<string | undefined, Pass> = new Map([
  ['backup', {}],
  ['check', {action: 'verifying', isEstimate: true}],
  ['copy', {isEstimate: true}],
  ['forget', {action: 'pruning', isEstimate: true}],
  ['prune', {action: 'pruning', isEstimate: true}],
  ['restore', {}],
])

const statusSchema = z.object({bytes_done: z.optional(z.number()), total_bytes: z.optional(z.number())})
const JSON_STATUS = '{"message_type":"status"'
/** Matches restic's plain-text status lines, which start with the elapsed time. */
const TEXT_STATUS = /^\[[\d:]+\] /
const PACKS = / (\d+) \/ (\d+) packs(?: copied| repacked)?$/
const RESTORED = / ([\d.]+ \w+), total \d+ \S+ ([\d.]+ \w+)/

/**
 * Returns the environment variable that makes a restic command print one status line per second. By default, restic
 * prints no status to a pipe, or 60 lines per second with `--json`. Returns nothing for commands whose output is data.
 */
export function statusVariables(command: string | undefined): Readonly<Record<string, string>> {
  return STATUS_COMMANDS.has(command) ? {RESTIC_PROGRESS_FPS: String(1000 / INTERVAL_MS)} : {}
}

/**
 * Tracks the progress of a restic process. Returns a line handler, or undefined if the restic command prints no
 * progress. The handler takes one output line, and returns true if that line is a progress update.
 * @param packBytes the usual size of a restic pack file, because some commands report progress only in packs
 */
export function followStatus(
  command: string | undefined,
  child: ChildProcess,
  packBytes: number,
): ((line: string) => boolean) | undefined {
  const pass = STATUS_COMMANDS.get(command)
  if (pass === undefined) return undefined

  const transfer = currentTransfer()
  let meter: Meter | undefined
  const report = (bytes: number, totalBytes?: number): void => {
    meter ??= startMeter(pass, transfer)
    meter.set(bytes, totalBytes)
  }

  // Before restic 0.16, a restore prints no status, so measure its progress by the bytes that the process has written.
  const reportWritten = (): void => {
    const usage = usageOf(child)
    if (usage !== undefined) report(Math.max(0, usage.writtenBytes))
  }

  const timer = command === 'restore' ? setInterval(reportWritten, INTERVAL_MS).unref() : undefined
  for (const event of ['close', 'error']) {
    child.once(event, () => {
      clearInterval(timer)
      meter?.end()
    })
  }

  return (line) => {
    if (!line.startsWith(JSON_STATUS) && !TEXT_STATUS.test(line)) return false

    const sizes = sizesInStatus(line, packBytes)
    if (sizes !== undefined) {
      clearInterval(timer)
      report(...sizes)
    }

    return true
  }
}

/**
 * Returns the processed and total bytes from a restic progress line. Undefined if the line counts something else, such
 * as index files.
 */
export function sizesInStatus(
  line: string,
  packBytes: number,
): [bytes: number, totalBytes: number | undefined] | undefined {
  const status = line.startsWith(JSON_STATUS) ? parseJson(line, statusSchema) : undefined
  // restic does not know the total size when it backs up from stdin.
  if (status !== undefined) return [status.bytes_done ?? 0, status.total_bytes || undefined]

  const packs = PACKS.exec(line)
  if (packs !== null) return [Number(packs[1]) * packBytes, Number(packs[2]) * packBytes]

  const [, restored, total = ''] = RESTORED.exec(line) ?? []
  return restored === undefined ? undefined : [parseSize(restored).unwrapOr(0), parseSize(total).unwrapOr(undefined)]
}
