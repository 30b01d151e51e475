import {err, ok, Result} from 'neverthrow'
import type {ClusterResources} from '../../domain/cluster/resources.js'
import {creationOn, type CreationLayers} from '../../domain/create/defaults.js'
import {checkNewNames} from '../../domain/create/names.js'
import {fail, type Failure} from '../../domain/failure.js'
import {guestLabel, type Guest} from '../../domain/guest.js'
import {storageOrDefault} from '../../domain/storage/choose.js'
import {homelab, joinProse, prose, type Advice} from '../../domain/text/advice.js'
import {naturalOrder} from '../../domain/text/natural-order.js'
import {importStorage} from '../create/image.js'
import {checkNode} from '../lookup/node.js'

/** The node of a template, and the nodes that can clone it without copying it first. */
export interface BuildTarget {
  readonly node: string
  readonly serves: readonly string[]
  /** The template whose name the new one takes over. */
  readonly old?: Guest & {readonly name: string}
}

interface Wish {
  readonly name: string
  readonly nodes: 'all' | readonly string[]
  readonly imageStorage?: string
  readonly layers: CreationLayers
}

/**
 * Plans one template per node, on the node's default storage. Nodes that use the same shared storage share one
 * template.
 * Fails with `not-found` or `node-offline` for a requested node, and with `refused` if a node has no
 * suitable storage.
 */
export function buildTargets(request: Wish, resources: ClusterResources): Result<BuildTarget[], Failure> {
  const {imageStorage, layers, name} = request
  const desired = request.nodes === 'all' ? onlineNodes(resources) : [...new Set(request.nodes)]
  const placed = Result.combine(
    desired.map((node) =>
      checkNode(node, name, resources).andThen(() =>
        storageFor(node, layers, resources).map((storage) => ({
          node,
          storage,
          isShared: isShared(node, storage, resources),
        })),
      ),
    ),
  )
  return placed.map((nodes) => {
    const targets: BuildTarget[] = []
    const done = new Set<string>()
    for (const {isShared: shared, node, storage} of nodes) {
      if (done.has(node)) continue

      const same = shared
        ? nodes.filter((nodeStorage) => nodeStorage.storage === storage).map((nodeStorage) => nodeStorage.node)
        : [node]
      for (const nodeName of same) done.add(nodeName)

      // Some of the nodes may have no storage for the image.
      const suitable = same.find((nodeName) => importStorage(nodeName, resources.storages, imageStorage).isOk())
      targets.push({node: suitable ?? node, serves: servedBy(suitable ?? node, storage, resources)})
    }

    return targets
  })
}

/**
 * Adds to each target the template that it replaces. Without targets, each template with the name is one. Fails with
 * `ambiguous-name` if one target would replace several.
 */
export function withOldTemplates(
  name: string,
  requested: readonly BuildTarget[] | undefined,
  guests: readonly Guest[],
): Result<BuildTarget[] | undefined, Failure> {
  const templates = guests.filter((guest) => guest.name === name && guest.template && guest.type === 'qemu')
  if (requested === undefined && templates.length === 0) return ok(undefined)

  const targets = requested ?? templates.map(({node}) => ({node, serves: [node]}))
  return Result.combine(
    targets.map((target): Result<BuildTarget, Failure> => {
      const served = templates.filter(({node}) => target.serves.includes(node))
      const [old, another] = served
      if (another === undefined) return ok(old === undefined ? target : {...target, old: {...old, name}})

      const places = served.map(({node, vmid}) => `VM ${vmid} on ${node}`).join(', ')
      return fail('ambiguous-name', `one new template cannot replace several that are named "${name}": ${places}`, {
        hint: prose`Rename or delete all but one. See: ${homelab`proxmox template list`}`,
        details: {name, candidates: served.map(({node, vmid}) => ({vmid, node}))},
      })
    }),
  )
}

/** The nodes that can use the disks of a template. */
export function servedBy(node: string, storage: string, resources: ClusterResources): string[] {
  if (!isShared(node, storage, resources)) return [node]

  const same = resources.storages
    .filter((nodeStorage) => nodeStorage.shared && nodeStorage.storage === storage)
    .map((nodeStorage) => nodeStorage.node)
  return [...new Set([node, ...same])].sort(naturalOrder)
}

/**
 * The failure if a template cannot have this name on the node.
 * @param rebuild the command that replaces an existing template
 */
export function nameTaken(
  name: string,
  spots: readonly BuildTarget[] | undefined,
  guests: readonly Guest[],
  rebuild: Advice = homelab`proxmox template build IMAGE --name ${name} --replace`,
): Result<void, Failure> {
  const usable = checkNewNames([name], [])
  if (usable.isErr()) return err({...usable.error, hint: 'Choose a name with a letter in it: --name NAME'})

  const namesakes = guests.filter((guest) => guest.name === name)
  const other = namesakes.find((guest) => !guest.template || guest.type !== 'qemu')
  if (other !== undefined) {
    return fail('already-exists', `${guestLabel(other)} on ${other.node} has this name and is not a VM template`, {
      hint: 'Use another name: --name NAME',
      details: {name, vmid: other.vmid, node: other.node},
    })
  }

  const serves = new Set(spots?.flatMap((spot) => spot.serves))
  const taken = spots === undefined ? namesakes : namesakes.filter(({node}) => serves.has(node))
  if (taken.length === 0) return ok(undefined)

  const free = spots?.filter((spot) => !spot.serves.some((node) => taken.some((guest) => guest.node === node))) ?? []
  return fail(
    'already-exists',
    `the template "${name}" already exists: ${taken.map((guest) => `VM ${guest.vmid} on ${guest.node}`).join(', ')}`,
    {
      hint: joinProse(
        [
          prose`To rebuild it: ${rebuild}`,
          ...(free.length > 0
            ? [`to build it only on the other nodes: --nodes ${free.map(({node}) => node).join(',')}`]
            : []),
          ...(spots === undefined ? ['for another node: --nodes NODE'] : []),
          'to use another name: --name NAME',
        ],
        '; ',
      ),
      details: {name, templates: taken.map(({node, vmid}) => ({vmid, node}))},
    },
  )
}

function onlineNodes({nodes}: ClusterResources): string[] {
  return nodes
    .filter(({status}) => status === 'online')
    .map(({node}) => node)
    .sort(naturalOrder)
}

function storageFor(node: string, layers: CreationLayers, {storages}: ClusterResources): Result<string, Failure> {
  return storageOrDefault(creationOn(node, layers).storage, node, 'qemu', storages).map(({storage}) => storage)
}

function isShared(node: string, storage: string, {storages}: ClusterResources): boolean {
  return storages.some(
    (nodeStorage) => nodeStorage.node === node && nodeStorage.storage === storage && nodeStorage.shared,
  )
}
