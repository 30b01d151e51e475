import {spawn, type ChildProcessByStdio} from 'node:child_process'
import {createInterface} from 'node:readline'
import type {Readable, Writable} from 'node:stream'

/** The pipes to a child process. `stdout` ends when the process exits or cannot be started. */
export interface DetachedProcess {
  readonly stdin: Writable
  readonly stdout: Readable
}

export type OwnProcess = ChildProcessByStdio<Writable, Readable, null>

/**
 * Starts this program again in a session of its own. Signals to our process group and a closed terminal do not reach it.
 * @param args must contain no secrets: pass those through stdin
 */
export function startAgain(args: readonly string[], stderr: 'ignore' | 'inherit'): OwnProcess {
  const [, script = ''] = process.argv
  // An upgrade replaces the file of the standalone binary, but Linux keeps the one that is running.
  const isBinary = process.platform === 'linux' && script.startsWith('/$bunfs/')
  const child = spawn(isBinary ? '/proc/self/exe' : process.execPath, [script, ...args], {
    argv0: process.execPath,
    detached: true,
    stdio: ['pipe', 'pipe', stderr],
    windowsHide: true,
  })
  // The caller notices both errors when stdout ends.
  child.on('error', () => {})
  child.stdin.on('error', () => {})
  return child
}

/** Like `startAgain`, for a silent process that may outlive this one. */
export function startDetached(mode: string): DetachedProcess {
  const child = startAgain([mode], 'ignore')
  child.unref()
  return child
}

/** Returns a function that reads the next JSON line. It returns undefined if the other process has ended. */
export function receiver(input: Readable): <T>() => Promise<T | undefined> {
  const lines = createInterface({input})[Symbol.asyncIterator]()
  return <T>() =>
    lines
      .next()
      .then(({done, value}) => (done === true ? undefined : (JSON.parse(value) as T)))
      .catch(() => undefined)
}
