import type {ChildProcessWithoutNullStreams as ChildProcess} from 'node:child_process'
import fs from 'node:fs'
import type {Readable} from 'node:stream'
import {retriesIn} from './restic-messages.js'

/**
 * A program counts as stalled after this many checks without progress. Measuring elapsed time instead would cause false
 * timeouts when the machine wakes from suspend.
 */
export const CHECKS_PER_LIMIT = 8
/**
 * Minimum data rate that counts as progress. A slower program is assumed to be stalled, and only repeating DNS lookups
 * or sending keepalives.
 */
export const MIN_BYTES_PER_SECOND = 32
const MIN_TICKS_PER_SECOND = 0.8

/** The resources that a process has used since its start. */
interface Usage {
  /** Bytes that the process has read or written, excluding its stdout and stderr. */
  readonly bytes: number
  readonly writtenBytes: number
  /** CPU time, in hundredths of a second. */
  readonly ticks: number
}

/**
 * Stops a program that has stalled because a server does not answer: it keeps retrying one request, or it neither reads, writes
 * nor computes. The second case is detected only on Linux.
 */
export class StallWatch {
  isStalled = false
  private checks = 0
  /** When the program last made progress, counted in timer ticks, and its I/O and CPU counters at that time. */
  private progress: {readonly at: number; readonly usage: Usage | undefined} = {at: 0, usage: undefined}
  private readonly failing = new Map<string, {readonly first: number; readonly last: number}>()

  constructor(
    private readonly child: ChildProcess,
    private readonly stallMs: number,
    private readonly onStall: () => void,
  ) {
    const timer = setInterval(() => this.check(), stallMs / CHECKS_PER_LIMIT)
    child.stderr.on('data', (text: string) => this.recordRetries(text))
    for (const event of ['close', 'error']) child.once(event, () => clearInterval(timer))
  }

  private stop(): void {
    if (this.isStalled) return

    this.isStalled = true
    this.onStall()
  }

  private recordRetries(text: string): void {
    const now = this.checks
    for (const {isGone, request} of retriesIn(text)) {
      const before = this.failing.get(request)
      // Measure how long this request has been failing. After a long gap between two failures, start over, because it
      // probably succeeded in between.
      const first = before === undefined || now - before.last > CHECKS_PER_LIMIT / 2 ? now : before.first
      this.failing.set(request, {first, last: now})
      if (now - first >= CHECKS_PER_LIMIT || isGone) this.stop()
    }
  }

  private check(): void {
    this.checks++
    const {at, usage: before} = this.progress
    const usage = this.isWaitingForUs() ? undefined : usageOf(this.child)
    const seconds = this.stallMs / 1000
    const isIdle =
      before !== undefined &&
      usage !== undefined &&
      usage.bytes - before.bytes < MIN_BYTES_PER_SECOND * seconds &&
      usage.ticks - before.ticks < MIN_TICKS_PER_SECOND * seconds
    if (!isIdle) this.progress = {at: this.checks, usage}
    else if (this.checks - at >= CHECKS_PER_LIMIT) this.stop()
  }

  /**
   * True if the child process is waiting for this process to write to its stdin or read its stdout. Such a wait does
   * not count as a stall.
   */
  private isWaitingForUs(): boolean {
    const {stdin, stdout} = this.child
    return (!stdin.writableEnded && !stdin.writableNeedDrain) || stdout.readableLength > 0
  }
}

/**
 * Returns the I/O and CPU usage of a process. Returns undefined if the process has exited or the system has no /proc.
 */
export function usageOf({pid, stderr, stdout}: ChildProcess): Usage | undefined {
  try {
    const io = fs.readFileSync(`/proc/${pid}/io`, 'utf8')
    const counter = (name: string): number => Number(new RegExp(`^${name}: (\\d+)`, 'm').exec(io)?.[1])
    const [, afterName = ''] = fs.readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ')
    const [user, system] = afterName.split(' ').slice(11, 13).map(Number)
    const writtenBytes = counter('wchar') - pipedBytes(stdout) - pipedBytes(stderr)
    return {bytes: counter('rchar') + counter('read_bytes') + writtenBytes, writtenBytes, ticks: user! + system!}
  } catch {
    return undefined
  }
}

interface Counted {
  outputBytes?: number
  readonly bytesWritten?: number
}

/**
 * Counts the bytes that a child process prints, because Bun has no such counter. Stall detection subtracts them from
 * the process's I/O, since a stuck process may still print status lines.
 */
export function countOutput(pipe: Counted & Readable): void {
  // Unlike `on`, `prependListener` does not switch the stream to flowing mode.
  pipe.prependListener('data', (chunk: Buffer | string) => {
    pipe.outputBytes = (pipe.outputBytes ?? 0) + Buffer.byteLength(chunk)
  })
}

/**
 * Returns how many bytes have passed through a pipe of a child process. For stdin, this is 0 if the JavaScript runtime
 * does not count them.
 */
export function pipedBytes(pipe: object): number {
  const {bytesWritten = 0, outputBytes = 0} = pipe as Counted
  return bytesWritten + outputBytes
}
