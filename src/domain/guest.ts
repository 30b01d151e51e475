/** Proxmox calls VMs `qemu` and containers `lxc` in paths and lists. */
export type GuestType = 'lxc' | 'qemu'

/**
 * Status of a guest in `GET /cluster/resources`. `unknown`: the node has not reported the guest for five minutes. All others
 * except `running` and `stopped` are QEMU's own states.
 */
export const GUEST_STATUSES = [
  'running',
  'stopped',
  'paused',
  'prelaunch',
  'suspended',
  'unknown',
  'io-error',
  'internal-error',
  'guest-panicked',
  'shutdown',
  'inmigrate',
  'finish-migrate',
  'postmigrate',
  'save-vm',
  'restore-vm',
  'watchdog',
  'debug',
  'colo',
] as const
export type GuestStatus = (typeof GUEST_STATUSES)[number]

/** Resource usage of a guest or node. */
export interface Usage {
  readonly cpus?: number
  /** Used share of the guest's or node's own CPUs, 0..1. */
  readonly cpuUsage?: number
  /** For guests, the configured memory. */
  readonly memoryBytes?: number
  readonly memoryUsedBytes?: number
  /** For guests, the size of the boot disk (VM) or root file system (container). */
  readonly diskBytes?: number
  /** Containers and nodes only: Proxmox VE does not know how full a VM's disk is. */
  readonly diskUsedBytes?: number
  readonly uptimeSeconds?: number
}

/** A VM, a container or a template from `GET /cluster/resources`. Values that Proxmox VE did not report are absent. */
export interface Guest extends Usage {
  readonly vmid: number
  readonly name?: string
  readonly type: GuestType
  readonly node: string
  readonly status: GuestStatus
  readonly template: boolean
  readonly tags: readonly string[]
  /** Also absent if the login lacks Pool.Audit on the pool. */
  readonly pool?: string
  readonly lock?: string
  readonly haState?: string
  /** Bytes received since the guest started. The other counters start at the same time. */
  readonly netInBytes?: number
  readonly netOutBytes?: number
  readonly diskReadBytes?: number
  readonly diskWriteBytes?: number
}

export type GuestRef = Pick<Guest, 'name' | 'type' | 'vmid'>

/** A guest and its node, for results of commands. */
export type GuestOnNode = Pick<Guest, 'name' | 'node' | 'type' | 'vmid'>

export function guestRef({name, type, vmid}: GuestRef): GuestRef {
  return {vmid, ...(name !== undefined && {name}), type}
}

export function guestOnNode(guest: GuestOnNode): GuestOnNode {
  return {...guestRef(guest), node: guest.node}
}

/** Returns the noun for messages: `VM`, `container`, or `guest` for either. */
export function guestNoun(type: GuestType | undefined): string {
  if (type === undefined) return 'guest'
  return type === 'qemu' ? 'VM' : 'container'
}

/** Names a guest in messages: `web (VM 101)`, or `VM 101` if it has no name. */
export function guestLabel(guest: GuestRef): string {
  const numbered = `${guestNoun(guest.type)} ${guest.vmid}`
  return guest.name === undefined ? numbered : `${guest.name} (${numbered})`
}

/** Name of a guest, or its VMID if it has no name. */
export function guestNameOrId({name, vmid}: Pick<Guest, 'name' | 'vmid'>): string {
  return name ?? String(vmid)
}

/** Command topic of a guest type: `homelab proxmox vm …`. */
export function commandTopic(type: GuestType): 'lxc' | 'vm' {
  return type === 'qemu' ? 'vm' : 'lxc'
}

/** Sorts guests by VMID. The API returns them in random order. */
export function byVmid(a: Guest, b: Guest): number {
  return a.vmid - b.vmid
}

/** Splits tags, which the API returns as one text, separated by `;`, `,` or spaces. */
export function parseTags(text: string | undefined): string[] {
  return (text ?? '').split(/[;,\s]+/).filter((tag) => tag !== '')
}

/**
 * Parses a VMID: `101`, or `vmid=101` as in selectors. The second form cannot be a name, so it is unambiguous even if a guest is
 * named "101".
 */
export function vmidIn(word: string): number | undefined {
  const [, digits] = /^(?:vmid=)?([1-9]\d{2,8})$/.exec(word) ?? []
  return digits === undefined ? undefined : Number(digits)
}

/** The guests that match an argument: the one with this VMID, and all with this name. */
export function findGuestsByName<G extends Pick<Guest, 'name' | 'vmid'>>(guests: readonly G[], word: string): G[] {
  const id = vmidIn(word)
  return guests.filter(({name, vmid}) => vmid === id || name === word)
}

/**
 * The shortest argument that identifies only this guest: its name, or its VMID if the name is missing, numeric, not
 * unique, or could be read as a flag or a list.
 */
export function guestArgumentFor(guest: Guest, guests: readonly Guest[]): string {
  const {name, vmid} = guest
  const leadsBack = (word: string): boolean => findGuestsByName(guests, word).length === 1
  if (name !== undefined && /^\w[\w.-]*$/.test(name) && !/^\d+$/.test(name) && leadsBack(name)) return name
  return leadsBack(String(vmid)) ? String(vmid) : `vmid=${vmid}`
}
