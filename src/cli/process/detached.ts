import {spawn} from 'node:child_process'
import type {Readable, Writable} from 'node:stream'

/** The pipes to a child process. `stdout` ends when the process exits or cannot be started. */
export interface DetachedProcess {
  readonly stdin: Writable
  readonly stdout: Readable
}

/**
 * Starts this program again in a session of its own. Signals to our process group and a closed terminal do not reach it.
 * @param mode the only argument; pass everything else through stdin
 */
export function startDetached(mode: string): DetachedProcess {
  const [, script = ''] = process.argv
  const child = spawn(process.execPath, [script, mode], {
    detached: true,
    stdio: ['pipe', 'pipe', 'ignore'],
    windowsHide: true,
  })
  // The caller notices both errors when stdout ends.
  child.on('error', () => {})
  child.stdin.on('error', () => {})
  child.unref()
  return child
}
