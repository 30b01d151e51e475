import {refersTo, type VolumeReference} from '../device/volume-references.js'
import {guestLabel, type Guest} from '../guest.js'
import {sentences} from '../text/advice.js'
import {formatSize} from '../text/size.js'
import type {Diagnosis} from './finding.js'
import type {StorageOnNode} from './storage-rules.js'

/** A volume that has the VMID of an existing guest. */
export interface OwnedVolume {
  readonly volume: string
  readonly sizeBytes?: number
  readonly on: StorageOnNode
  readonly owner: Guest
}

/** The disks on these storages that have the VMID of one of the guests. A locked guest may be getting new disks. */
export function ownedVolumes(storages: readonly StorageOnNode[], guests: readonly Guest[]): OwnedVolume[] {
  const owners = new Map(guests.filter(({lock}) => lock === undefined).map((guest) => [guest.vmid, guest]))
  return storages.flatMap((on) =>
    (on.volumes ?? []).flatMap(({content, vmid = 0, ...disk}) => {
      const owner = owners.get(vmid)
      return owner !== undefined && /^(?:images|rootdir)$/.test(content) ? [{...disk, on, owner}] : []
    }),
  )
}

/** The volumes that a guest names, and the nodes that it is replicated to. */
export interface GuestVolumes {
  readonly node: string
  readonly references: readonly VolumeReference[]
  readonly replicaNodes: readonly string[]
}

/** True if a guest uses a volume, or has it as a replica. On a local storage, each node has its own volume of an ID. */
export function usesVolume({node, references, replicaNodes}: GuestVolumes, {on, volume}: OwnedVolume): boolean {
  // After a failover, the job names the guest's own node as its target until its next run.
  const isReplica = replicaNodes.includes(on.node) || replicaNodes.includes(node)
  return (on.shared || on.node === node || isReplica) && references.some((reference) => needs(reference, volume))
}

/** True if a reference names a volume, or a linked clone of it, whose ID begins with the ID of its base. */
export function needs(reference: VolumeReference, volume: string): boolean {
  return refersTo(reference, volume) || reference.volume.startsWith(`${volume}/`)
}

/** Has no fix, because only the user can tell a leftover from the only copy of some data. */
export function strayFinding({on, owner, sizeBytes, volume}: OwnedVolume): Diagnosis {
  const size = sizeBytes === undefined ? '' : `${formatSize(sizeBytes)}, `
  const place = on.shared ? 'on shared storage, so another cluster may use it' : `on ${on.node}`
  return {
    code: 'disk-unreferenced',
    severity: 'notice',
    subject: volume,
    ...(!on.shared && {part: on.node}),
    message: `orphaned disk: not in the settings, snapshots or replicas of ${guestLabel(owner)}`,
    evidence: sentences(
      size + place,
      'It may be left from a failed move or migration, or from an earlier guest with this VMID',
      'Backups leave it out, so it may hold the only copy of its data',
    ),
  }
}
