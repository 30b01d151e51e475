import type {Result, ResultAsync} from 'neverthrow'
import type {Failure} from '../../domain/failure.js'
import type {Prose} from '../../domain/text/advice.js'
import type {Clock} from '../../domain/time/clock.js'
import type {Plugin} from '../core/programs/plugin.js'
import type {Programs} from '../core/programs/program.js'
import type {Consistency} from '../core/settings/database.js'
import type {ServiceSettings} from '../core/settings/settings.js'
import type {EsxiHost} from './esxi/settings.js'
import type {Fields, Found} from './service-kind.js'

/** A service that `autopilot init` has discovered on a host. */
export interface FoundService extends Found {
  readonly type: string
  /** SSH destination of the host; absent for this machine. */
  readonly host?: string
  readonly consistency?: Consistency
  /**
   * An additional config entry that the discovered service needs, such as the entry for its ESXi host. All services on
   * that host share the same entry object.
   */
  readonly declaration?: Declaration
  /**
   * Tests whether a service in the config file is the same as this auto-detected one. The default test compares their
   * hosts and identifying settings.
   */
  readonly matches?: (service: ServiceSettings) => boolean
}

/** An entry to add to a top-level section of the config file, such as the entry for an ESXi host. */
export interface Declaration {
  readonly section: string
  readonly entry: Fields
}

export interface EsxiLogin {
  readonly host: EsxiHost
  /**
   * Saves the ESXi host's password, and returns the entry to add to the config file. Call this after a successful
   * login. Returns undefined if the config file already lists the host.
   */
  readonly declare: () => Declaration | undefined
}

/** The helpers that `autopilot init` provides for connecting to a new host, such as logging in to ESXi. */
export interface HostSetup {
  readonly clock: Clock
  readonly signal: AbortSignal
  esxiLogin(target: string): ResultAsync<EsxiLogin, Failure>
  note(text: Prose): void
  warn(text: Prose): Promise<unknown>
}

/**
 * A type of host on which `autopilot init --host` discovers services. The Proxmox VE cluster is discovered separately.
 */
export interface HostKind {
  /** The prefix that selects this host type in `autopilot init --host`, such as `esxi:`. */
  readonly prefix: string
  /** Finds the services on a host. */
  find(
    host: string,
    programs: Programs,
    pluginOf: (name: string) => Plugin,
    setup?: HostSetup,
  ): Promise<Result<readonly FoundService[], Failure>>
}
