/** Chooses the storages and jobs that fixes suggest. */

import type {Guest} from '../guest.js'
import type {StorageDefinition} from '../storage/definition.js'
import {homelab} from '../text/advice.js'
import type {AuditFacts} from './facts.js'
import {backUpNow, type Fault} from './finding.js'
import {dependsOnNode} from './whereabouts.js'

/** The used share of a storage from which it counts as nearly full. */
export const NEARLY_FULL = 0.9
export const SUGGESTED_RETENTION = ['--keep-daily', '7', '--keep-weekly', '4']

/** The best storage that all these guests can use, and that survives their nodes. Prefers a backup server, then free space. */
export function safeStorage(guests: readonly Guest[], facts: AuditFacts): string | undefined {
  const freeBytes = ({storage}: StorageDefinition): number => {
    const {totalBytes = 0, usedBytes = 0} = facts.usage.find((usage) => usage.storage === storage) ?? {}
    return totalBytes - usedBytes
  }

  const candidates = facts.storages.filter(({storage}) => guests.every((guest) => isSafe(storage, guest, facts)))
  candidates.sort((a, b) => Number(b.type === 'pbs') - Number(a.type === 'pbs') || freeBytes(b) - freeBytes(a))
  return candidates[0]?.storage
}

/** How to get regular backups of a guest on another machine, and the first one now. Extends an existing job where that is possible. */
export function scheduleBackups(guest: Guest, facts: AuditFacts): Pick<Fault, 'advice' | 'fix' | 'followUp'> {
  const {jobs = []} = facts
  const job = jobs.find(
    ({enabled, nextRunAt, node = guest.node, storage, vmids}) =>
      enabled && nextRunAt !== undefined && vmids !== undefined && node === guest.node && isSafe(storage, guest, facts),
  )
  if (job !== undefined) {
    return {
      fix: (guests) => homelab`proxmox job set ${job.id} --add ${guests.join(',')}`,
      followUp: backUpNow(job.storage),
    }
  }

  const storage = safeStorage([guest], facts)
  if (storage === undefined) {
    return {
      advice:
        'Give the node a storage on another machine, such as a NAS or a Proxmox Backup Server, and create a job for it.',
    }
  }

  // A job for all guests also covers those that are created later.
  const isAll = (guests: readonly string[]) =>
    facts.seesAllGuests && guests.length === facts.guests.filter(({template}) => !template).length
  return {
    fix: (guests) =>
      homelab`proxmox job create ${isAll(guests) ? ['--all'] : guests} --storage ${storage} --schedule 02:00 ${SUGGESTED_RETENTION}`,
    followUp: backUpNow(storage),
  }
}

function isSafe(name: string, {node}: Guest, facts: AuditFacts): boolean {
  const usage = facts.usage.find((candidate) => candidate.storage === name && candidate.node === node)
  const isListed = !facts.unlisted.some(({storage}) => storage === name)
  const isFull = (usage?.usedBytes ?? 0) > (usage?.totalBytes ?? 0) * NEARLY_FULL
  return (
    usage?.available === true &&
    !isFull &&
    usage.content.includes('backup') &&
    isListed &&
    !dependsOnNode(name, node, facts)
  )
}
