import {ok, okAsync, type ResultAsync} from 'neverthrow'
import type {EntryKind, Place} from '../../domain/entry/kind.js'
import {fail, failAsync, type Failure} from '../../domain/failure.js'
import type {Guest} from '../../domain/guest.js'
import {naturalOrder} from '../../domain/text/natural-order.js'
import {ReleaseGate} from '../access/release.js'
import {GuestService} from '../lookup/guests.js'
import {checkNode} from '../lookup/node.js'
import {Service} from '../service.js'

/** The owner of the entries. Default: the cluster, or its only node. */
export interface PlaceChoice {
  readonly node?: string | undefined
  /** Name or VMID. */
  readonly guest?: string | undefined
  /** A security group of the firewall. */
  readonly group?: string | undefined
  /** The object that entries of some kinds belong to, e.g. the VNet of a subnet. */
  readonly parent?: string | undefined
}

export const CLUSTER_FIREWALL_PLACE: Place = {base: '/cluster/firewall', values: {}}

/** Path of a guest's firewall settings, or only of its rules. */
export function guestFirewallPlace({node, type, vmid}: Guest, rules = false): Place {
  return {base: `/nodes/{node}/${type}/{vmid}/firewall${rules ? '/rules' : ''}`, values: {node, vmid: String(vmid)}}
}

/** Determines the API path of an owner's entries. */
export class PlaceService extends Service {
  private readonly lookup = this.pve.service(GuestService)
  private readonly releases = this.pve.service(ReleaseGate)

  /** @returns `not-supported` on releases that do not have this kind */
  of(kind: EntryKind, choice: PlaceChoice): ResultAsync<Place, Failure> {
    const {noun, owner, parent, plural = `${noun}s`, since} = kind
    const gate =
      since === undefined
        ? okAsync<void, Failure>(undefined)
        : this.releases.require(
            plural.replace(/^./, (first) => first.toUpperCase()),
            since,
          )
    const values = parent === undefined ? {} : {[parent.name]: choice.parent ?? ''}
    return gate
      .andThen(() => this.ownerPlace(owner, choice))
      .map((place) => ({...place, values: {...place.values, ...values}}))
  }

  private ownerPlace(owner: EntryKind['owner'], choice: PlaceChoice): ResultAsync<Place, Failure> {
    if (owner === undefined) return okAsync({base: '', values: {}})
    if (owner === 'node') return this.node(choice.node).map((node) => ({base: '', values: {node}}))
    return this.firewall(choice, owner === 'firewall-rules')
  }

  /**
   * Path of the firewall settings of the cluster, a node, a guest or a security group.
   * @param rules only the rules
   */
  firewall({group, guest, node}: PlaceChoice, rules = false): ResultAsync<Place, Failure> {
    const end = rules ? '/firewall/rules' : '/firewall'
    if ([group, guest, node].filter((scope) => scope !== undefined).length > 1) {
      return failAsync('usage', 'only one of --guest, --node and --group can be used')
    }

    if (group !== undefined) return okAsync({base: '/cluster/firewall/groups/{group}', values: {group}})
    if (node !== undefined) return this.node(node).map((name) => ({base: `/nodes/{node}${end}`, values: {node: name}}))
    if (guest === undefined) return okAsync({base: `/cluster${end}`, values: {}})
    return this.lookup.find(undefined, guest).map((found) => guestFirewallPlace(found, rules))
  }

  /** The requested node, which must be online, or the only one. */
  node(named: string | undefined): ResultAsync<string, Failure> {
    return this.cluster.resources('node').andThen((resources) => {
      if (named !== undefined) return checkNode(named, undefined, resources).map(() => named)

      const [only, ...others] = resources.nodes.map(({node}) => node).sort(naturalOrder)
      return only !== undefined && others.length === 0
        ? ok(only)
        : fail('usage', 'missing --node', {hint: `Use one of: ${[only, ...others].join(', ')}`})
    })
  }
}
