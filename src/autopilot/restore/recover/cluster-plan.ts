import os from 'node:os'
import {ok, safeTry, type ResultAsync} from 'neverthrow'
import type {Failure} from '../../../domain/failure.js'
import {interfaceName} from '../../../domain/resource/network/interface-order.js'
import type {Pve} from '../../../repositories/pve.js'
import type {NodeShell} from '../../../services/node/node-shell.js'
import {Readers} from '../../../services/resource/read.js'
import {checkCapacity, checkPrivileges, fitData} from './cluster/capacity.js'
import {toDesired} from './cluster/desired.js'
import {planHostFirewalls, type Client} from './cluster/firewall.js'
import {bridgesOf, planGuest, volumesOf, type PlannedGuest} from './cluster/guests.js'
import {distinct, mapNodes, parseUserMap, type Names} from './cluster/mapping.js'
import {isBridge, NetworkPlan} from './cluster/network.js'
import {ofKind, readSaved, type SavedResource} from './cluster/saved.js'
import {settingsAfter} from './cluster/settings-after.js'
import {settingsBefore} from './cluster/settings.js'
import {planStorages} from './cluster/storages.js'
import {pathProbe, readTarget} from './cluster/target.js'
import type {ClusterPlan, NameMapping, SavedGuest} from './cluster/types.js'

export interface ClusterRequest {
  /** The files of the exported cluster configuration, by relative path. Empty if the recovery bundle has none. */
  readonly exportFiles: ReadonlyMap<string, string>
  /** The guests to restore, filtered by the `--only` flag. */
  readonly guests: readonly SavedGuest[]
  /** The values of the `--map` flag, which replace the lost cluster's node, storage and bridge names with new ones. */
  readonly map: readonly string[]
  /** Also restore guests whose data does not fit on a thin storage. */
  readonly overcommit?: boolean | undefined
  /**
   * SSH access to the nodes. The recovery uses it to check folders and devices, and to restore guest settings that need
   * root. Without SSH, the affected guests are either skipped or restored without those settings.
   */
  readonly ssh?: NodeShell
}

/**
 * Plans how to restore the cluster's settings and guests. Changes nothing.
 * A storage can be checked only once it exists. So apply the plan's prerequisites (`before`), such as network storages,
 * and then plan again.
 * Fails with `usage` for a wrong `--map`, with `check-failed` for a malformed export, or like `readTarget`.
 */
export function planCluster(pve: Pve, request: ClusterRequest): ResultAsync<ClusterPlan, Failure> {
  const {ssh} = request
  const pathExists = pathProbe(ssh)
  return safeTry(async function* () {
    const {saved, manual: unusable} = yield* readSaved(request.exportFiles)
    const reader = yield* pve.service(Readers).open()
    const target = yield* readTarget(reader)
    const old = oldNames(saved, request.guests)
    const available = {...namesIn(target.present), node: target.nodes.map(({name}) => name)}
    const chosen = yield* parseUserMap(request.map, old, {
      ...available,
      // The recovery may recreate the lost cluster's storages and bridges. So accept their names as NEW in `--map
      // OLD=NEW`, even if they do not exist yet.
      storage: [...available.storage, ...namesIn(saved).storage],
      bridge: [...available.bridge, ...old.bridge],
    })

    const nodes = mapNodes(old.node, target.nodes, chosen.node)
    const storages = await planStorages(saved, target, nodes, chosen.storage, pathExists)
    const network = new NetworkPlan(saved, target, nodes, chosen.bridge)
    const translation = {saved, target, nodes, storages, network}
    const early = settingsBefore(translation)
    const firewalls = planHostFirewalls(translation, clientOf(pve))
    const mappings = [...target.present, ...early.resources]
    const context = {reader, nodes, targetNodes: target.nodes, storages, network, pathExists, ssh, mappings}
    const placed: PlannedGuest[] = []
    for (const guest of request.guests) placed.push(yield* planGuest(guest, context))

    const guests = await fitData(pve, placed, target, request.overcommit === true)
    const privileges = yield* checkPrivileges(reader, target.login)
    const capacity = checkCapacity(guests, target)
    const ofGuests = guests.flatMap(({mapping}) => mapping)
    const ofSettings = old.storage
      .filter((from) => !ofGuests.some((mapped) => mapped.from === from))
      .map((from): NameMapping => ({
        kind: 'storage',
        from,
        to: storages.rename(from) ?? from,
        reason: 'the original storage does not exist',
      }))
    const mapping = [...nodes.mapping, ...ofGuests, ...ofSettings, ...network.mapping]
    const manual = [unusable, storages.manual, network.manual, early.manual, ...guests.map((guest) => guest.manual)]
    return ok<ClusterPlan, Failure>({
      mapping: distinct(mapping.filter(({from, to}) => from !== to)),
      problems: distinct([...privileges.problems, ...capacity.problems]),
      warnings: distinct([privileges, capacity, storages, ...guests].flatMap(({warnings}) => warnings)),
      manual: distinct(manual.flat()),
      guests: guests.map(({plan}) => plan),
      createsBackupStorage: storages.createsBackupStorage,
      before: toDesired([...early.resources, ...network.resources(), ...storages.resources, ...firewalls.items]),
      after(restored) {
        const back = guests.map(({plan}) => plan).filter(({vmid}) => restored.includes(vmid))
        const late = settingsAfter(translation, new Map(back.map(({node, vmid}) => [String(vmid), node])))
        return {
          desired: toDesired([...late.resources, ...firewalls.rules]),
          manual: distinct([...late.manual, ...firewalls.manual]),
        }
      },
    })
  })
}

function namesIn(resources: readonly SavedResource[]): Names {
  const ids = (kind: string) => ofKind(resources, kind).map(({id}) => id)
  const bridges = ofKind(resources, 'interface').filter(({settings}) => isBridge(settings))
  return {
    node: ids('node'),
    storage: ids('storage'),
    bridge: [...bridges.map(({id}) => interfaceName(id)), ...ids('sdn-vnet')],
  }
}

function oldNames(saved: readonly SavedResource[], guests: readonly SavedGuest[]): Names {
  const {bridge, node, storage} = namesIn(saved)
  return {
    node: distinct([...node, ...guests.map((guest) => guest.node)]).filter((name) => name !== ''),
    storage: distinct([...storage, ...guests.flatMap(volumesOf).map((volume) => volume.storage)]),
    bridge: distinct([...bridge, ...guests.flatMap(bridgesOf)]),
  }
}

function clientOf({connection}: Pve): Client {
  const url = connection.endpoints.current?.url
  const addresses = Object.values(os.networkInterfaces()).flatMap((entries = []) => entries.map(({address}) => address))
  return {endpoint: url === undefined ? '' : new URL(url).hostname, addresses}
}
