import {ok, type ResultAsync} from 'neverthrow'
import type {ParsedCommandLine} from '../../domain/access/command-line.js'
import {byPath, type PathPrivileges} from '../../domain/access/command-privileges.js'
import type {Failure} from '../../domain/failure.js'
import {guestLabel} from '../../domain/guest.js'
import type {GuestNeeds} from '../../domain/placement/facts.js'
import {guestNeeds} from '../../domain/placement/needs.js'
import {fitsInPool, missingTemplates, namedGuests, namedPools, withinPools} from '../../domain/role/pool-scope.js'
import {homelab, prose, type Prose} from '../../domain/text/advice.js'
import {CommandAccess} from '../access/command-access.js'
import {Readers} from '../resource/read.js'
import {Service} from '../service.js'

interface LimitedRole {
  readonly privileges: readonly PathPrivileges[]
  readonly warnings: readonly Prose[]
}

/** Determines the privileges of commands that work inside a pool. */
export class PoolRole extends Service {
  /**
   * Like `CommandAccess.needed`, but on the named pools, and on the templates, storages and bridges that the commands use.
   * Also fails if the configuration of a named guest cannot be read.
   */
  needed(lines: readonly ParsedCommandLine[], seedStorage?: string): ResultAsync<LimitedRole, Failure> {
    return this.steps(async function* () {
      const general = yield* this.pve.service(CommandAccess).grantsByLine(lines, seedStorage)
      const resources = yield* this.cluster.resources()
      const fitting = lines.filter(fitsInPool)
      const named = new Set(fitting.flatMap((line) => namedGuests(line, resources.guests)))

      const needs = new Map<number, GuestNeeds>()
      for (const guest of named) needs.set(guest.vmid, guestNeeds(guest.type, yield* this.guests.config(guest)))

      const scope = {lines, resources, needs, zones: await this.zones()}
      const privileges = byPath(lines.flatMap((line, index) => withinPools(line, general[index] ?? [], scope)))

      const pools = namedPools(lines)
      const exposed = resources.guests.filter(({pool = '', template}) => template && pools.includes(pool))
      const warnings = [
        ...exposed.map(
          (template) =>
            prose`the role can also change or delete the template ${guestLabel(template)}. To take it out of the pool: ${homelab`proxmox pool remove ${template.pool ?? ''} ${template.vmid}`}`,
        ),
        ...missingTemplates(fitting, resources.guests).map(
          (name) =>
            prose`the role cannot clone the template "${name}", which does not exist. Build it, and then repeat this command: ${homelab`proxmox template build ${name}`}`,
        ),
      ]
      return ok({privileges, warnings})
    })
  }

  /** The SDN zone of each VNet. Listing them may fail, because SDN is an optional package in Proxmox VE 7. */
  async zones(): Promise<ReadonlyMap<string, string>> {
    const vnets = await this.pve
      .service(Readers)
      .open()
      .andThen((reader) => reader.rows('/cluster/sdn/vnets'))
      .unwrapOr([])
    return new Map(vnets.map(({vnet, zone}) => [String(vnet), String(zone)]))
  }
}
