/** The parts of a worker's identity (docs/proxmox/tasks.md, "UPIDs"). */
export interface UpidParts {
  readonly node: string
  readonly pid: number
  /** Start time of the process, in hundredths of a second since the node's boot. */
  readonly pstart: number
  /** Epoch seconds. */
  readonly starttime: number
  readonly type: string
  readonly id: string
  /** `user@realm` or `user@realm!token`. */
  readonly user: string
}

const PATTERN =
  /^UPID:([a-zA-Z\d](?:[a-zA-Z\d-]*[a-zA-Z\d])?):([\dA-Fa-f]{8}):([\dA-Fa-f]{8,9}):([\dA-Fa-f]{8}):([^\s/:]+):([^\s/:]*):([^\s/:]+):$/

const hex = (value: number): string => value.toString(16).toUpperCase().padStart(8, '0')

/** Formats a UPID. Ids with arbitrary text (file names) are percent-encoded, as on a real server. */
export function formatUpid(parts: UpidParts): string {
  const id = parts.id.replaceAll(/[^\w.@~>-]/g, (char) => encodeURIComponent(char))
  return `UPID:${parts.node}:${hex(parts.pid)}:${hex(parts.pstart)}:${hex(parts.starttime)}:${parts.type}:${id}:${parts.user}:`
}

/** Parses a UPID; undefined for any other text. */
export function parseUpid(text: string): UpidParts | undefined {
  const match = PATTERN.exec(text)
  if (!match) return undefined

  const [, node = '', pid = '', pstart = '', starttime = '', type = '', id = '', user = ''] = match
  const number = (digits: string): number => Number.parseInt(digits, 16)
  return {node, pid: number(pid), pstart: number(pstart), starttime: number(starttime), type, id, user}
}
