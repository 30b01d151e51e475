/** The backup of one guest in the log of a task. */
export interface GuestInLog {
  readonly state: 'done' | 'failed' | 'running'
  readonly error?: string
  /** Path of the archive, or `ct/200/…` on a backup server. */
  readonly archive?: string
  /** The archive is complete, even if the task failed afterwards. */
  readonly complete: boolean
  /** Progress of the backup, from 0 to 1. */
  readonly fraction?: number
}

export interface BackupLog {
  readonly guests: ReadonlyMap<number, GuestInLog>
  /** True while the task waits for another backup on the node. */
  readonly waiting: boolean
  /** The failure of the whole task. */
  readonly error?: string
}

type Entry = {-readonly [K in keyof GuestInLog]: GuestInLog[K]}

/** Parses the log of a vzdump task. A task with several guests continues after a failure, so each guest has its own result. */
export function readBackupLog(lines: readonly string[]): BackupLog {
  const guests = new Map<number, Entry>()
  let current: Entry | undefined
  let waiting = false
  let error: string | undefined
  for (const line of lines) {
    if (/^INFO: trying to get global lock - waiting/.test(line)) waiting = true
    else if (/^INFO: got global lock|^INFO: starting new backup job/.test(line)) waiting = false
    const started = /^INFO: Starting Backup of VM (\d+)/.exec(line)
    if (started !== null) {
      current = {state: 'running', complete: false}
      guests.set(Number(started[1]), current)
      continue
    }

    const failed = /^ERROR: Backup of VM (\d+) failed - (.*)$/.exec(line)
    if (failed !== null) {
      const entry = guests.get(Number(failed[1])) ?? {state: 'failed', complete: false}
      Object.assign(entry, {state: 'failed', error: (failed[2] ?? '').trim()})
      guests.set(Number(failed[1]), entry)
      continue
    }

    const finished = /^INFO: Finished Backup of VM (\d+)/.exec(line)
    if (finished !== null) {
      const entry = guests.get(Number(finished[1]))
      if (entry !== undefined) Object.assign(entry, {state: 'done', complete: true})
      continue
    }

    const broken = /^(?:ERROR: Backup job failed - |TASK ERROR: )(.*)$/.exec(line)
    if (broken !== null) error = broken[1]?.trim()
    if (current !== undefined) readDetail(current, line)
  }

  return {guests, waiting, ...(error !== undefined && {error})}
}

function readDetail(entry: Entry, line: string): void {
  const archive = /^INFO: creating (?:vzdump|Proxmox Backup Server) archive '(.+)'$/.exec(line)?.[1]
  if (archive !== undefined) entry.archive = archive
  // vzdump logs this line once the archive has its final name.
  if (/^INFO: archive file size: /.test(line)) entry.complete = true
  const percent = /^INFO:\s+(\d{1,3})%/.exec(line)?.[1]
  if (percent !== undefined) entry.fraction = Math.min(1, Number(percent) / 100)
}
