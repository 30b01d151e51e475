/** Which backup jobs include each guest, before and after a change. */

import type {ClusterResources} from '../cluster/resources.js'
import {compact} from '../compact.js'
import {defined} from '../defined.js'
import {guestLabel, type GuestType} from '../guest.js'
import {naturalOrder} from '../text/natural-order.js'
import {guestsOfJob, type BackupJob} from './job.js'

/** Planned changes that decide which jobs back up a guest. */
export interface JobChanges {
  /** The new state of jobs, by ID. Undefined deletes a job. */
  readonly jobs?: ReadonlyMap<string, BackupJob | undefined>
  /** The new pool of guests, by VMID. Undefined is no pool. */
  readonly pools?: ReadonlyMap<number, string | undefined>
  /** The new node of guests, by VMID. */
  readonly nodes?: ReadonlyMap<number, string>
}

/** What the login sees of the cluster. */
interface View {
  readonly resources: ClusterResources
  readonly seesAllGuests: boolean
  /** The pools whose members it cannot tell. */
  readonly hiddenPools: readonly string[]
}

/** A guest, or a stand-in for guests that may be hidden. */
interface Subject {
  readonly vmid: number
  readonly node: string
  readonly type?: GuestType
  readonly pool?: string
}

/** The enabled jobs of a guest, sorted by ID, with the changed ones last. */
export interface GuestJobs extends Pick<Subject, 'node' | 'vmid'> {
  /** The guest, for messages. */
  readonly label: string
  /** The guest's node after the change. */
  readonly newNode: string
  readonly before: readonly BackupJob[]
  readonly after: readonly BackupJob[]
  /** True if these jobs prune a backup. */
  readonly includes: (backup: {readonly vmid?: number; readonly type?: GuestType}) => boolean
}

/** Stands for the hidden guests that no job names. */
const OTHER_VMID = 0

/**
 * The jobs of each guest before and after a change. If the login may not see all guests, every other VMID counts as a
 * guest on any node. Otherwise those guests are deleted, and jobs leave their backups alone.
 */
export function jobsOfGuests(present: readonly BackupJob[], changes: JobChanges, view: View): GuestJobs[] {
  const {jobs = new Map<string, BackupJob | undefined>(), nodes, pools} = changes
  const planned = [...present.filter(({id}) => !jobs.has(id)), ...compact([...jobs.values()])]
  const subjects = [...view.resources.guests, ...standIns([...present, ...planned], view)]
  const vmids = new Set(subjects.map(({vmid}) => vmid))

  return subjects.map((subject: Subject) => {
    const {node, pool, type, vmid} = subject
    const newNode = nodes?.get(vmid) ?? node
    const isMoved = pools?.has(vmid) === true
    const isHidden = (name: string) => type === undefined || view.hiddenPools.includes(name)
    // An unknown membership is assumed only where it can cause a loss: in the pool that a changed job will have.
    const assumedPool = ({id}: BackupJob) => {
      const name = jobs.get(id)?.pool
      return name !== undefined && isHidden(name) ? name : undefined
    }

    const including = (all: readonly BackupJob[], on: string, poolIn: (job: BackupJob) => string | undefined) =>
      all
        .filter(
          (job) => job.enabled && guestsOfJob(job, [{node: on, vmid, ...defined({pool: poolIn(job)})}]).length > 0,
        )
        .toSorted((a, b) => Number(jobs.has(a.id)) - Number(jobs.has(b.id)) || naturalOrder(a.id, b.id))

    return {
      node,
      newNode,
      label: type === undefined ? standInLabel(vmid) : guestLabel({...subject, type}),
      vmid,
      before: including(present, node, (job) => pool ?? assumedPool(job)),
      after: including(planned, newNode, (job) => (isMoved ? pools.get(vmid) : (pool ?? assumedPool(job)))),
      includes(backup) {
        if (vmid === OTHER_VMID) return backup.vmid !== undefined && !vmids.has(backup.vmid)
        return backup.vmid === vmid && (type === undefined || backup.type === type)
      },
    }
  })
}

function standInLabel(vmid: number): string {
  return vmid === OTHER_VMID ? 'any guests that this login cannot see' : `guest ${vmid}`
}

function standIns(jobs: readonly BackupJob[], {resources, seesAllGuests}: View): Subject[] {
  if (seesAllGuests) return []

  const named = new Set(jobs.flatMap(({exclude, vmids = []}) => [...vmids, ...exclude]))
  const hidden = [...named].filter((vmid) => !resources.guests.some((guest) => guest.vmid === vmid))
  return resources.nodes.flatMap(({node}) => [OTHER_VMID, ...hidden].map((vmid) => ({node, vmid})))
}
