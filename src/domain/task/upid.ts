import {ok, type Result} from 'neverthrow'
import {fail, type Failure} from '../failure.js'
import {vmidIn} from '../guest.js'
import {homelab, prose} from '../text/advice.js'

/** The parts of `UPID:node:pid:pstart:starttime:type:id:user:` (docs/proxmox/tasks.md, "UPIDs"). */
export interface Upid {
  readonly upid: string
  readonly node: string
  readonly startTime: Date
  readonly type: string
  /** A VMID, a storage, or nothing: depends on the type. */
  readonly id: string
  readonly user: string
}

const PATTERN =
  /^UPID:([a-zA-Z0-9](?:[a-zA-Z0-9-]*[a-zA-Z0-9])?):[0-9A-Fa-f]{8}:[0-9A-Fa-f]{8,9}:([0-9A-Fa-f]{8}):([^\s/:]+):([^\s/:]*):([^\s/:]+):$/

export function parseUpid(text: string): Upid | undefined {
  const match = PATTERN.exec(text)
  if (match === null) return undefined

  const [, node, start, type, id, user] = match as unknown as [string, string, string, string, string, string]
  return {upid: text, node, startTime: new Date(Number.parseInt(start, 16) * 1000), type, id, user}
}

/** Parses a UPID. Fails with `usage` if it is invalid. */
export function readUpid(text: string): Result<Upid, Failure> {
  const upid = parseUpid(text)
  return upid === undefined
    ? fail('usage', `invalid task ID "${text}"`, {
        hint: prose`To list tasks with their IDs: ${homelab`proxmox task list`}`,
        details: {field: 'upid', value: text},
      })
    : ok(upid)
}

/** Orders tasks by their start. Within one second, the process ID decides. */
export function compareUpids(a: string, b: string): number {
  const field = (upid: string, index: number) => Number.parseInt(upid.split(':')[index] ?? '', 16)
  return field(a, 4) - field(b, 4) || field(a, 2) - field(b, 2)
}

/** Other tasks can have a numeric ID too, such as that of a Ceph OSD. */
const GUEST_TASK = /^(?:qm|vz|ha|resize|move_volume|(?:vnc|spice|term)proxy|(?:push|pull)_file)/

/** The VMID of the guest that a task works on, if its ID is one. */
export function vmidOfTask(type: string, id: string): number | undefined {
  return GUEST_TASK.test(type) ? vmidIn(id) : undefined
}
