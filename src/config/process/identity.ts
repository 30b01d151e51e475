import fs from 'node:fs'
import os from 'node:os'

/** Returns a unique ID for a process. PIDs are reused, so the ID also includes the start time and the boot ID. */
export function processIdentity(pid: number): string {
  return [pid, startTime(pid), bootId()].join(' ')
}

/**
 * True if a process is still running.
 * @param text the process's unique ID, from `processIdentity`
 */
export function isAlive(text: string): boolean {
  const pid = Number(text.split(' ')[0])
  return text === processIdentity(pid) && startTime(pid) !== 'ended'
}

/**
 * Returns the start time of a process, or `ended` if it is no longer running. Returns `unknown` for a running process
 * on a system without /proc.
 */
function startTime(pid: number): string {
  const stat = textIn(`/proc/${pid}/stat`)
  if (stat !== undefined) {
    const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ')
    return fields[0] === 'Z' ? 'ended' : (fields[19] ?? 'unknown')
  }

  return fs.existsSync('/proc/self') || !processExists(pid) ? 'ended' : 'unknown'
}

function processExists(pid: number): boolean {
  try {
    os.getPriority(pid)
    return true
  } catch (error) {
    return (error as {info?: {code?: string}}).info?.code !== 'ESRCH'
  }
}

/** Returns the boot ID of this machine, or `unknown` if /proc is not available. */
export function bootId(): string {
  return textIn('/proc/sys/kernel/random/boot_id')?.trim() ?? 'unknown'
}

function textIn(file: string): string | undefined {
  try {
    return fs.readFileSync(file, 'utf8')
  } catch {
    return undefined
  }
}
