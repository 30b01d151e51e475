import type {ClusterMember} from './resources.js'

/** The quorum device of a cluster, as corosync reports it on one node. */
export interface QuorumDevice {
  /** Address of the device, e.g. `192.0.2.9:5403`. */
  readonly host?: string
  /** Algorithm as Proxmox VE names it: `Fifty-Fifty split`, or `LMS` for "last man standing". */
  readonly algorithm?: string
  /** State as corosync names it, e.g. `Connected`. */
  readonly state: string
  readonly connected: boolean
  /** Votes of the device. Corosync also expects them while it is disconnected. */
  readonly votes: number
}

/**
 * Returns the votes of a quorum device: one to break a tie, or enough for a single remaining node to keep quorum.
 * @param nodes number of nodes
 */
export function deviceVotes(algorithm: string | undefined, nodes: number): number {
  return /^lms$|last man/i.test(algorithm ?? '') ? Math.max(1, nodes - 1) : 1
}

/**
 * True if the cluster keeps quorum without a node, i.e. the others have more than half of all votes.
 * @param votes votes by node name; nodes without an entry have one
 * @param device its votes are always expected, but count only while it is connected
 */
export function keepsQuorum(
  members: readonly ClusterMember[],
  node: string,
  votes: ReadonlyMap<string, number>,
  device?: QuorumDevice,
): {readonly keeps: boolean; readonly left: number; readonly all: number} {
  const sum = (some: readonly ClusterMember[]) =>
    some.reduce((total, member) => total + (votes.get(member.node) ?? 1), 0)
  const all = sum(members) + (device?.votes ?? 0)
  const left =
    sum(members.filter((member) => member.online && member.node !== node)) +
    (device?.connected === true ? device.votes : 0)
  return {keeps: left * 2 > all, left, all}
}
