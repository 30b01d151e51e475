import {randomBytes} from 'node:crypto'
import type {GuestRecord, NodeRecord, StorageRecord} from '../kernel/state.js'
import type {World} from '../kernel/world.js'
import {AGENT_COMMANDS} from '../qemu/agent/commands.js'
import {Figures, isEnabledOn, isShared} from '../views/node-figures.js'
import {type ClusterFault, FaultError} from './fault.js'
import {bringOnline, hang, mount, stopNfsd, storageOfType, takeOffline, unmount} from './storage-faults.js'

/** The parts of the simulator outside the cluster's state that faults can change. */
export interface FaultGround {
  readonly world: World
  powerOff(node: string): Promise<void>
  powerOn(node: string): Promise<void>
  /** Creates a new certificate for a node. */
  changeCertificate(node: string): Promise<void>
  restoreCertificate(node: string): void
  stopApi(node: string): Promise<void>
  startApi(node: string): Promise<void>
}

/**
 * Applies a fault to the cluster.
 * @throws FaultError if this is not possible
 */
export async function applyFault(ground: FaultGround, fault: ClusterFault): Promise<void> {
  const {world} = ground
  switch (fault.kind) {
    case 'lock': {
      const guest = guestOf(world, fault.vmid)
      if (guest.config['lock'] !== undefined) {
        throw new FaultError('refused', `guest ${fault.vmid} is locked already (${guest.config['lock']})`)
      }

      world.store.of('guests').update(fault.vmid, {config: {...guest.config, lock: lockOf(fault)}})
      break
    }

    case 'guest-disk-full': {
      const {behaviour} = guestOf(world, fault.vmid)
      world.store.of('guests').update(fault.vmid, {behaviour: {...behaviour, isDiskFull: true}})
      break
    }

    // the guest agent checks for these faults itself
    case 'agent-hang':
    case 'agent-refusal': {
      if (guestOf(world, fault.vmid).type !== 'qemu') throw new FaultError('refused', 'only VMs have a guest agent')
      if (fault.kind === 'agent-refusal' && !AGENT_COMMANDS.includes(fault.command)) {
        throw new FaultError('usage', `the agent's commands are ${[...AGENT_COMMANDS].sort().join(', ')}`)
      }

      break
    }

    // each boot checks for these faults itself
    case 'cloud-init-hang':
    case 'install-fail': {
      break
    }

    // rollbacks, backups and updates check for these faults themselves
    case 'foreign-snapshot':
    case 'leftover-snapshot':
    case 'needs-reboot':
    case 'bad-update': {
      guestOf(world, fault.vmid)
      break
    }

    case 'root-squash': {
      storageOfType(world, fault.storage, ['nfs'])
      break
    }

    case 'storage-full': {
      fill(world, fault)
      break
    }

    case 'storage-offline': {
      takeOffline(world, fault.storage)
      break
    }

    case 'nfsd-down': {
      stopNfsd(world, fault.storage)
      break
    }

    case 'storage-hang': {
      hang(world, fault.storage)
      break
    }

    case 'storage-unmounted': {
      unmount(world, fault.storage)
      break
    }

    case 'zfs-errors': {
      const storages = world.store.of('storages')
      if (storages.get(fault.storage)?.type !== 'zfspool') {
        throw new FaultError('not-found', `there is no ZFS storage ${fault.storage}`)
      }

      storages.update(fault.storage, {hasDataErrors: true})
      break
    }

    case 'node-offline': {
      requireOn(world, fault.node)
      await ground.powerOff(fault.node)
      break
    }

    case 'api-down': {
      requireOn(world, fault.node)
      world.store.of('nodes').update(fault.node, {power: 'refusing'})
      await ground.stopApi(fault.node)
      break
    }

    case 'daemon-down': {
      if (nodeOf(world, fault.node).power !== 'on') throw new FaultError('refused', `node ${fault.node} is not running`)

      world.store.of('nodes').update(fault.node, {daemonDown: true})
      break
    }

    case 'pvestatd-hang': {
      if (nodeOf(world, fault.node).power === 'off') {
        throw new FaultError('refused', `node ${fault.node} is not running`)
      }

      if (world.broadcasts.isSilent(fault.node)) {
        throw new FaultError('refused', `pvestatd of node ${fault.node} hangs already`)
      }

      world.broadcasts.silence(fault.node)
      break
    }

    case 'no-quorum': {
      if (world.members().length < 2) throw new FaultError('refused', 'a node alone has no quorum to lose')

      for (const {node} of cutNodes(world, fault)) world.cutNode(node)

      break
    }

    case 'certificate': {
      for (const {node} of certificateNodes(world, fault)) await ground.changeCertificate(node)

      break
    }
  }
}

/** Undoes a fault, as far as it still has an effect. */
export async function undoFault(ground: FaultGround, fault: ClusterFault): Promise<void> {
  const {world} = ground
  const nodes = world.store.of('nodes')
  switch (fault.kind) {
    case 'guest-disk-full': {
      const guest = world.store.of('guests').get(fault.vmid)
      if (guest) world.store.of('guests').update(fault.vmid, {behaviour: {...guest.behaviour, isDiskFull: false}})

      break
    }

    case 'agent-hang':
    case 'agent-refusal':
    case 'cloud-init-hang':
    case 'install-fail':
    case 'foreign-snapshot':
    case 'leftover-snapshot':
    case 'root-squash':
    case 'needs-reboot':
    case 'bad-update': {
      break
    }

    case 'lock': {
      const guest = world.store.of('guests').get(fault.vmid)
      if (guest?.config['lock'] !== lockOf(fault)) break

      const {lock: _, ...config} = guest.config
      world.store.of('guests').update(fault.vmid, {config})
      break
    }

    case 'storage-full': {
      for (const storage of siblings(world, fault.storage)) {
        const filled = Object.entries(storage.filled ?? {}).filter(
          ([node]) => fault.node !== undefined && node !== fault.node,
        )
        world.store
          .of('storages')
          .update(storage.storage, {filled: filled.length === 0 ? undefined : Object.fromEntries(filled)})
      }

      break
    }

    case 'zfs-errors': {
      const storages = world.store.of('storages')
      if (storages.has(fault.storage)) storages.update(fault.storage, {hasDataErrors: undefined})

      break
    }

    case 'nfsd-down':
    case 'storage-offline': {
      bringOnline(world, fault.storage)
      break
    }

    case 'storage-hang': {
      const storages = world.store.of('storages')
      if (storages.has(fault.storage)) storages.update(fault.storage, {isHung: undefined})
      if ([...storages.values()].some(({isHung}) => isHung)) break

      for (const {node} of world.members()) {
        nodes.update(node, {blockedWorkers: undefined})
        resumePvestatd(world, node)
      }

      break
    }

    case 'storage-unmounted': {
      mount(world, fault.storage)
      break
    }

    case 'node-offline': {
      if (nodes.get(fault.node)?.power === 'off') await ground.powerOn(fault.node)

      break
    }

    case 'api-down': {
      if (nodes.get(fault.node)?.power !== 'refusing') break

      nodes.update(fault.node, {power: 'on'})
      await ground.startApi(fault.node)
      break
    }

    case 'daemon-down': {
      nodes.update(fault.node, {daemonDown: undefined})
      break
    }

    case 'pvestatd-hang': {
      resumePvestatd(world, fault.node)
      break
    }

    case 'no-quorum': {
      for (const {node} of cutNodes(world, fault)) world.joinNode(node)

      break
    }

    case 'certificate': {
      for (const {node} of certificateNodes(world, fault)) ground.restoreCertificate(node)

      break
    }
  }
}

/** Lets a node send status updates again after `pvestatd-hang`. */
export function resumePvestatd({broadcasts, store}: World, node: string): void {
  if (store.of('nodes').get(node)?.power !== 'off' && broadcasts.isSilent(node)) broadcasts.speakIn(1, node)
}

/** Invalidates all tickets and CSRF tokens; API tokens stay valid. */
export function expireTickets(world: World): void {
  world.store.of('meta').put('world', {...world.meta, authKey: randomBytes(32).toString('base64')})
}

const lockOf = (fault: {readonly lock?: string}): string => fault.lock ?? 'backup'

function guestOf(world: World, vmid: number): GuestRecord {
  const guest = world.store.of('guests').get(vmid)
  if (!guest) throw new FaultError('not-found', `there is no guest ${vmid}`)
  return guest
}

/** A node by its name. @throws FaultError if there is none */
export function nodeOf(world: World, name: string): NodeRecord {
  const node = world.store.of('nodes').get(name)
  if (!node) throw new FaultError('not-found', `there is no node ${name}`)
  return node
}

function requireOn(world: World, name: string): void {
  if (nodeOf(world, name).power !== 'on') throw new FaultError('refused', `node ${name} is not running`)

  const alive = world.members().filter(({power}) => power === 'on')
  if (alive.length < 2) throw new FaultError('refused', `node ${name} is the last one that answers`)
}

const cutNodes = (world: World, {node}: {readonly node?: string}): readonly NodeRecord[] =>
  node === undefined ? world.members() : [nodeOf(world, node)]

const certificateNodes = cutNodes

/** Storages that share their space with the given one. */
function siblings(world: World, id: string): readonly StorageRecord[] {
  const storage = world.store.of('storages').get(id)
  if (!storage) return []
  return [...world.store.of('storages').values()].filter(
    (other) => other === storage || (storage.filesystem !== undefined && other.filesystem === storage.filesystem),
  )
}

function fill(world: World, {storage: id, node, freeBytes = 0}: ClusterFault & {kind: 'storage-full'}): void {
  const storage = world.store.of('storages').get(id)
  if (!storage) throw new FaultError('not-found', `there is no storage ${id}`)
  if (node !== undefined) nodeOf(world, node)

  const figures = new Figures(world)
  const filled: Record<string, number> = {...storage.filled}
  for (const member of world.members()) {
    if (!isEnabledOn(storage, member.node) || (node !== undefined && !isShared(storage) && node !== member.node)) {
      continue
    }

    const key = isShared(storage) ? '' : member.node
    const missing = figures.storage(storage, member.node).avail - freeBytes
    filled[key] = (storage.filled?.[key] ?? 0) + Math.max(0, missing)
  }

  for (const other of siblings(world, id)) world.store.of('storages').update(other.storage, {filled})
}
