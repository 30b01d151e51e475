import {guestArgumentFor, type Guest} from '../guest.js'
import type {ReplicationRun} from '../job/job.js'
import {homelab} from '../text/advice.js'
import {formatDuration} from '../time/duration.js'
import {type Diagnosis} from './finding.js'

/** Guests whose copy on another node is out of date. */
export function replicationFindings(
  runs: readonly ReplicationRun[],
  guests: readonly Guest[],
  nowMs: number,
): Diagnosis[] {
  return runs.flatMap(({error, failures, id, node, syncedAt, target, vmid}): Diagnosis[] => {
    if (failures === 0 && error === undefined) return []

    const guest = guests.find((candidate) => candidate.vmid === vmid)
    const age = syncedAt === undefined ? 'never copied' : `last copied ${formatDuration((nowMs - syncedAt) / 1000)} ago`
    return [
      {
        code: 'replication-failed',
        severity: 'problem',
        subject: guest === undefined ? String(vmid) : guestArgumentFor(guest, guests),
        part: target,
        message: `replication to ${target} fails`,
        evidence: [error, age].filter(Boolean).join('; '),
        fix: homelab`proxmox api post /nodes/${node}/replication/${id}/schedule_now`,
      },
    ]
  })
}
