import {ok, ResultAsync} from 'neverthrow'
import type {ClusterResources} from '../../domain/cluster/resources.js'
import type {Failure} from '../../domain/failure.js'
import {guestLabel, type GuestOnNode} from '../../domain/guest.js'
import type {PlacementFacts} from '../../domain/placement/facts.js'
import {withPositiveAffinities, type NodeAffinity} from '../../domain/placement/ha-rules.js'
import {STRANDING_ADVICE, strandingRisk} from '../../domain/placement/ha-stranding.js'
import {guestNeeds} from '../../domain/placement/needs.js'
import {homelab, prose, type Prose} from '../../domain/text/advice.js'
import {Service} from '../service.js'
import {PlacementFactsService} from './facts.js'

interface StrandingFacts extends PlacementFacts {
  /** The targets of replication jobs by VMID. */
  readonly replicas: ReadonlyMap<number, readonly string[]>
}

/** Changes that are made together with putting a guest under HA. */
interface PlannedSetup {
  readonly affinities?: readonly NodeAffinity[]
  readonly replicaNodes?: readonly string[]
}

/** Finds guests that HA could move away from their disks. */
export class HaStrandingService extends Service {
  private readonly placement = this.pve.service(PlacementFactsService)

  /** Reads the HA rules and replication jobs, once for any number of guests. */
  facts(resources: ClusterResources): ResultAsync<StrandingFacts, Failure> {
    return ResultAsync.combine([
      this.placement.complete(resources, () => false),
      this.placement.replicaNodes(resources.guests, resources),
    ] as const).map(([facts, replicas]) => ({...facts, replicas}))
  }

  /** Reads the guest's configuration, and returns its `strandingRisk`. */
  riskOf(
    guest: GuestOnNode,
    facts: StrandingFacts,
    planned: PlannedSetup = {},
  ): ResultAsync<string | undefined, Failure> {
    const replicaNodes = [...(facts.replicas.get(guest.vmid) ?? []), ...(planned.replicaNodes ?? [])]
    const nodeAffinities = [...(planned.affinities ?? []), ...facts.rules.nodeAffinities]
    const nodes = facts.nodes.map(({node}) => node)
    const rules = withPositiveAffinities({...facts.rules, nodeAffinities}, nodes)
    return this.guests.config(guest).andThen((config) => {
      const {disks} = guestNeeds(guest.type, config)
      return strandingRisk({...guest, replicaNodes}, disks, {...facts, rules})
    })
  }

  /** The warnings for putting a guest under HA. A failed check is a warning too, because it must not block the change. */
  warnings(vmid: number, planned?: PlannedSetup): ResultAsync<Prose[], never> {
    return this.steps(async function* () {
      const resources = yield* this.cluster.resources()
      if (resources.nodes.length === 1) return ok([])

      const guest = resources.guests.find((candidate) => candidate.vmid === vmid)
      if (guest === undefined) {
        return ok([prose`after guest ${vmid} is created, check its disks with: ${homelab`doctor --check ha`}`])
      }

      const facts = yield* this.facts(resources)
      const risk = yield* this.riskOf(guest, facts, planned)
      if (risk === undefined) return ok([])
      return ok([
        `if ${guest.node} fails, HA can move ${guestLabel(guest)} to a node where it cannot start: ${risk}. ${STRANDING_ADVICE}`,
      ])
    }).orElse(({message}) => ok([`cannot check that other nodes have the disks of guest ${vmid}: ${message}`]))
  }
}
