import {err, ok, type Result} from 'neverthrow'
import type {ClusterResources} from '../../domain/cluster/resources.js'
import type {FailureDetails, FailureReason} from '../../domain/failure-details.js'
import {failure, type Failure, type FailureKind} from '../../domain/failure.js'
import {nodeNotFound} from '../../domain/node/node.js'
import type {NodeCandidate, Placement} from '../../domain/placement/placement.js'
import {homelab, prose} from '../../domain/text/advice.js'

/**
 * Returns the requested node, or the best one.
 * Fails with `not-found` for an unknown node, and with `node-offline`, `no-capacity` or `refused` if the requested
 * node, or every node, cannot take the guest.
 * @param guest name of the guest, for messages
 */
export function chooseNode<C extends NodeCandidate>(
  placement: Placement<C>,
  named: string | undefined,
  guest: string,
  resources: ClusterResources,
): Result<{placement: Placement<C>; candidate: C}, Failure> {
  if (named === undefined) {
    const [best] = placement.candidates
    return best === undefined ? err(noEligibleNode(guest, placement)) : ok({placement, candidate: best})
  }

  const known = checkNode(named, guest, resources)
  if (known.isErr()) return err(known.error)

  const suitable = placement.candidates.find((candidate) => candidate.node === named)
  if (suitable !== undefined) return ok({placement, candidate: suitable})

  const {lacks, reason} = placement.rejected.find(({node}) => node === named) ?? {reason: 'not eligible'}
  if (lacks === undefined) return err(cannotTake('refused', named, guest, reason))
  return err({...cannotTake('no-capacity', named, guest, reason), hint: HINTS[lacks]})
}

/**
 * Fails with `not-found` for an unknown node, and with `node-offline` unless the node is online.
 * @param guest the guest to place on the node; undefined if the node is only queried
 */
export function checkNode(
  named: string,
  guest: string | undefined,
  {nodes}: Pick<ClusterResources, 'nodes'>,
): Result<void, Failure> {
  const found = nodes.find(({node}) => node === named)
  if (found?.status === 'online') return ok(undefined)
  if (found !== undefined) {
    const reason = found.status === 'offline' ? 'offline' : 'reports no usage data yet'
    return err(
      guest === undefined
        ? failure('node-offline', `cannot reach node ${named}: ${reason}`, {
            hint: prose`See: ${homelab`proxmox node list`}`,
            details: rejectionDetails(named, reason),
          })
        : cannotTake('node-offline', named, guest, reason),
    )
  }

  return err(nodeNotFound(named, nodes))
}

const OMIT_NODE = prose`Omit --node to use the best node, or see: ${homelab`proxmox node list`}`

/**
 * Replaces the advice to omit `--node` if a machine class chose the node.
 * @param boundBy the name of that class
 */
export function withClassHint(failed: Failure, boundBy: string | undefined): Failure {
  if (boundBy === undefined || failed.hint !== OMIT_NODE) return failed
  return {
    ...failed,
    hint: prose`The machine class "${boundBy}" is bound to this node. Use another class, or see: ${homelab`proxmox node list`}`,
  }
}

function cannotTake(kind: FailureKind, node: string, guest: string, reason: string): Failure {
  return failure(kind, `node ${node} cannot take "${guest}": ${reason}`, {
    hint: OMIT_NODE,
    details: rejectionDetails(node, reason),
  })
}

const HINTS = {
  memory: 'Choose less memory, or stop other guests. To overcommit memory, pass a percentage: --memory-ceiling 150',
  vmids: 'Pass another VMID or range to --vmid, or extend vmids in the configuration',
} as const

/** Lists why each node was rejected: `pve1: offline; pve2: not enough memory`. */
export function rejectionsText({rejected}: Placement<NodeCandidate>): string {
  return rejected.map(({node, reason}) => `${node}: ${reason}`).join('; ')
}

function noEligibleNode(guest: string, placement: Placement<NodeCandidate>): Failure {
  const {rejected} = placement
  const lacks = rejected.find((rejection) => rejection.lacks !== undefined)?.lacks
  return failure(
    lacks === undefined ? 'refused' : 'no-capacity',
    `no node can take "${guest}": ${rejectionsText(placement)}`,
    {
      hint: lacks === undefined ? prose`See: ${homelab`proxmox node list`}` : HINTS[lacks],
      details: {rejected},
    },
  )
}

/** For a rejected node, the JSON has a phrase as its `reason`, and not a code. Nothing decides by it. */
function rejectionDetails(node: string, phrase: string): FailureDetails {
  return {node, reason: phrase as FailureReason}
}
