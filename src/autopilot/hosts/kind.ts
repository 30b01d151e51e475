import type {Result} from 'neverthrow'
import type {Failure} from '../../domain/failure.js'
import type {Plugin} from '../programs/plugin.js'
import type {Programs} from '../programs/program.js'
import type {Found} from '../services/kind.js'
import type {Consistency} from '../settings/database.js'

/** A service that was found on a host, for a new autopilot file. */
export interface FoundService extends Found {
  readonly type: string
  /** SSH destination of the host; absent for this computer. */
  readonly host?: string
  readonly consistency?: Consistency
}

/** A kind of host that runs services. The cluster of Proxmox VE needs no name, so it is found by itself. */
export interface HostKind {
  /** Prefix of the names of these hosts in `autopilot init --host`. */
  readonly prefix: string
  /** Finds the services on a host. */
  find(
    host: string,
    programs: Programs,
    pluginOf: (name: string) => Plugin,
  ): Promise<Result<readonly FoundService[], Failure>>
}
