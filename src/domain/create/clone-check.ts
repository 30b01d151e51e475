import type {ClusterResources} from '../cluster/resources.js'
import {readDisk, type DiskLine} from '../device/disks.js'
import type {FailureDetails, FailureReason} from '../failure-details.js'
import {failure, type Failure} from '../failure.js'
import {isDiskKey} from '../guest-config/keys.js'
import {attachedSeed} from '../guest-config/seed-volume.js'
import {commandTopic, guestLabel, guestNoun, type Guest} from '../guest.js'
import {nodeNotFound} from '../node/node.js'
import {canHoldDisks} from '../storage/storage.js'
import {homelab, prose, type Prose} from '../text/advice.js'

/** Everything that decides whether a clone is possible. */
export interface CloneFacts {
  readonly source: Guest
  /** The configuration to clone: the current one, or that of the snapshot. */
  readonly config: Readonly<Record<string, unknown>>
  readonly linked: boolean
  readonly snapshot?: string
  readonly target?: string
  readonly storage?: string
}

/**
 * Returns the reason why a guest cannot be cloned, based on its configuration and the cluster's resources. Undefined if
 * nothing prevents it.
 */
export function cloneObstacle(question: CloneFacts, resources: ClusterResources): Failure | undefined {
  return cloneModeObstacle(question) ?? sourceObstacle(question, resources) ?? targetObstacle(question, resources)
}

/** Checks the kind of clone: linked or full, of the current state or of a snapshot. */
function cloneModeObstacle({config, linked, snapshot, source, storage}: CloneFacts): Failure | undefined {
  const label = guestLabel(source)
  const tool = commandTopic(source.type)
  const seed = attachedSeed(config)
  if (seed !== undefined) {
    return refused('has-seed', `${label} still has its seed image, so a clone would get its identity and secrets`, {
      hint: prose`Restore its cloud-init drive first: ${homelab`proxmox vm config set ${source.vmid} ${seed.key}=STORAGE:cloudinit`}`,
    })
  }

  if (linked && !source.template) {
    return refused('not-a-template', `linked clones need a template; ${label} is not one`, {
      hint: prose`Leave --linked out, or convert it to a template: ${homelab`proxmox ${tool} template ${source.vmid}`}`,
    })
  }

  if (linked && storage !== undefined) {
    return failure(
      'usage',
      `a linked clone stays on the storage of its template: --storage cannot be combined with --linked`,
      {
        hint: 'Leave one of them out',
        details: {field: 'storage', value: storage},
      },
    )
  }

  const running = source.status !== 'stopped' && snapshot === undefined
  if (source.type === 'lxc' && running) {
    return failure(
      'conflict',
      `${label} is ${source.status}, and a running container can only be cloned from a snapshot`,
      {
        hint: prose`Take a snapshot and clone that with --snapshot, or shut it down first: ${homelab`proxmox lxc shutdown ${source.vmid}`}`,
        details: {reason: 'is-running', vmid: source.vmid, node: source.node},
      },
    )
  }

  if (source.type === 'qemu' && running && config['tpmstate0'] !== undefined) {
    return failure(
      'conflict',
      `${label} is ${source.status}, and its TPM state can only be copied while it is stopped`,
      {
        hint: prose`Shut it down first: ${homelab`proxmox vm shutdown ${source.vmid}`}`,
        details: {reason: 'is-running', vmid: source.vmid, node: source.node},
      },
    )
  }

  return undefined
}

function sourceObstacle({config, source}: CloneFacts, {nodes}: ClusterResources): Failure | undefined {
  const label = guestLabel(source)
  const node = nodes.find((entry) => entry.node === source.node)
  if (node?.status === 'offline') {
    return failure('node-offline', `${label} is on ${source.node}, which is offline`, {
      hint: prose`To list the nodes: ${homelab`proxmox node list`}`,
      details: {node: source.node},
    })
  }

  // Another clone locks its source container until it is finished; this command waits for that.
  if (config['lock'] !== undefined && !(source.type === 'lxc' && config['lock'] === 'disk')) {
    return failure('locked', `${label} is locked (${String(config['lock'])})`, {
      hint: prose`To see running tasks: ${homelab`proxmox task list`}`,
      details: {reason: 'guest-locked', lock: String(config['lock']), vmid: source.vmid, node: source.node},
    })
  }

  const path = parseDisks(source, config).find(({storage, volume}) => storage === undefined && /^\//.test(volume))
  return path === undefined
    ? undefined
    : refused(
        'not-on-storage',
        `${label} cannot be cloned: its ${path.key} is ${path.volume}, which is not on a storage`,
        {
          hint: `Remove it from the ${guestNoun(source.type)} first`,
          details: {key: path.key, path: path.volume},
        },
      )
}

/**
 * Checks the target node and storage. Proxmox VE clones to another node only if both nodes can access the storage. A
 * VM's disks must already be on shared storage, regardless of `--storage`.
 */
function targetObstacle(question: CloneFacts, {nodes, storages}: ClusterResources): Failure | undefined {
  const {config, source, storage, target = source.node} = question
  const label = guestLabel(source)
  const node = nodes.find((entry) => entry.node === target)
  if (node === undefined) return nodeNotFound(target, nodes)
  if (node.status !== 'online') {
    return failure('node-offline', `node ${target} is ${node.status}`, {
      hint: prose`To list the nodes: ${homelab`proxmox node list`}`,
      details: {node: target},
    })
  }

  const seen = (on: string, name: string) => storages.find((entry) => entry.node === on && entry.storage === name)
  const away = target !== source.node
  if (storage !== undefined) {
    for (const on of new Set([source.node, target])) {
      const targetStorage = seen(on, storage)
      const able = storages.filter((entry) => entry.node === on && entry.available && canHoldDisks(entry, source.type))
      const hint = `Storages on ${on}: ${able.map((entry) => entry.storage).join(', ') || 'none'}`
      if (targetStorage === undefined) {
        return refused('storage-not-on-node', `storage ${storage} is not on node ${on}`, {
          hint,
          details: {storage, node: on},
        })
      }

      if (!targetStorage.available) {
        return refused('storage-inactive', `storage ${storage} is not active on node ${on}`, {
          hint,
          details: {storage, node: on},
        })
      }

      if (!canHoldDisks(targetStorage, source.type)) {
        return refused('storage-content', `storage ${storage} does not hold disks of ${guestNoun(source.type)}s`, {
          hint,
          details: {storage, node: on},
        })
      }

      if (away && !targetStorage.shared) {
        return refused('local-storage', `storage ${storage} is local to each node, but the clone goes to ${target}`, {
          hint: 'Use a shared storage, or clone it here and migrate the clone',
          details: {storage, node: on},
        })
      }
    }
  }

  if (!away) return undefined
  // A container's disks may be copied to shared storage during the clone; a VM's must already be on shared storage.
  if (source.type === 'lxc' && storage !== undefined) return undefined

  const local = parseDisks(source, config).find(
    (disk) => disk.storage !== undefined && !seen(source.node, disk.storage)?.shared,
  )
  if (local !== undefined) {
    return refused(
      'local-storage',
      `${label} cannot be cloned to ${target}: its ${local.key} is on ${local.storage}, local to ${source.node}`,
      {
        hint: `Clone it on ${source.node} and migrate the clone, or move its disks to shared storage first`,
        details: {key: local.key, storage: local.storage, node: target},
      },
    )
  }

  const missing = parseDisks(source, config).find(
    (disk) => disk.storage !== undefined && seen(target, disk.storage) === undefined,
  )
  return missing === undefined || storage !== undefined
    ? undefined
    : refused(
        'storage-not-on-node',
        `${label} cannot be cloned to ${target}: storage ${missing.storage} of its ${missing.key} is not there`,
        {
          hint: 'Choose a node that has it, or name a shared storage with --storage',
          details: {key: missing.key, storage: missing.storage, node: target},
        },
      )
}

function parseDisks({type}: Guest, config: Readonly<Record<string, unknown>>): DiskLine[] {
  return Object.entries(config).flatMap(([key, value]) =>
    isDiskKey(type, key) && !key.startsWith('unused') && typeof value === 'string' ? [readDisk(type, key, value)] : [],
  )
}

function refused(
  reason: FailureReason,
  message: string,
  {details, hint}: {readonly hint: Prose; readonly details?: FailureDetails},
): Failure {
  return failure('refused', message, {hint, details: {reason, ...details}})
}
