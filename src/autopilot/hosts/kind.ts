import type {Result} from 'neverthrow'
import type {Failure} from '../../domain/failure.js'
import type {Clock} from '../../domain/time/clock.js'
import type {Async} from '../catalog/payload.js'
import type {Plugin} from '../programs/plugin.js'
import type {Programs} from '../programs/program.js'
import type {Fields, Found} from '../services/kind.js'
import type {Consistency} from '../settings/database.js'
import type {EsxiHost} from '../settings/esxi.js'
import type {ServiceSettings} from '../settings/settings.js'

/** A service that was found on a host, for a new autopilot file. */
export interface FoundService extends Found {
  readonly type: string
  /** SSH destination of the host; absent for this computer. */
  readonly host?: string
  readonly consistency?: Consistency
  /** What the config file needs besides the service. The services of one host share the same object. */
  readonly declaration?: Declaration
  /** True if a service in the config file is this one. Default: its host and its `settings` are compared. */
  readonly matches?: (service: ServiceSettings) => boolean
}

/** An entry for a top-level list of the config file. */
export interface Declaration {
  readonly section: string
  readonly entry: Fields
}

export interface EsxiLogin {
  readonly host: EsxiHost
  /** Stores the password, once it has worked. Returns undefined if the config file has the host already. */
  readonly declare: () => Declaration | undefined
}

/** What hosts with a login of their own need from `autopilot init`. */
export interface HostSetup {
  readonly clock: Clock
  readonly signal: AbortSignal
  esxiLogin(target: string): Async<EsxiLogin>
  warn(text: string): Promise<unknown>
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
    setup?: HostSetup,
  ): Promise<Result<readonly FoundService[], Failure>>
}
