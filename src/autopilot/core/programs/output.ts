/** What becomes of a program's standard output. Nothing keeps an unlimited amount of it. */

import {createInterface} from 'node:readline'
import type {Readable} from 'node:stream'
import {ok, type Result} from 'neverthrow'
import {fail, type Failure} from '../../../domain/failure.js'
import {LIMITS} from '../../../domain/limits.js'
import {formatSize} from '../../../domain/text/size.js'

export interface OutputUse {
  /** The program is stopped if it prints more. Default: `LIMITS.programOutputBytes`. */
  readonly mostBytes?: number
  /** True if nobody reads the output, which may then have any size. A failure still has the end of stderr. */
  readonly discardsOutput?: boolean
  /** Gets the output line by line, instead of all of it at the end. */
  readonly onLine?: (line: string) => void
}

/**
 * Starts reading. Returns a function to call after the program's end, which fails with `task-failed` if the program was
 * stopped for printing too much.
 */
export function receiveOutput(
  stdout: Readable,
  {discardsOutput = false, mostBytes = LIMITS.programOutputBytes, onLine}: OutputUse,
  stop: () => void,
): (command: string) => Result<string, Failure> {
  const parts: Buffer[] = []
  let left = mostBytes
  if (discardsOutput) {
    stdout.resume()
  } else if (onLine === undefined) {
    stdout.on('data', (part: Buffer) => {
      left -= part.length
      if (left >= 0) return void parts.push(part)

      stop()
      // The program's own children would keep the pipe open.
      stdout.destroy()
    })
  } else {
    createInterface({input: stdout}).on('line', onLine)
  }

  return (command) =>
    left < 0
      ? fail('task-failed', `${command} printed more than ${formatSize(mostBytes)}`)
      : ok(Buffer.concat(parts).toString())
}

/** Like `receiveOutput`, for output that has already arrived. */
export function useOutput(text: string, {discardsOutput = false, onLine}: OutputUse): string {
  if (onLine === undefined) return discardsOutput ? '' : text

  for (const line of text.split('\n')) onLine(line)
  return ''
}
