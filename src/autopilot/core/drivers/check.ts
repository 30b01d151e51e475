import type * as z from 'zod/mini'
import type {Plugin} from '../programs/plugin.js'
import type {Programs} from '../programs/program.js'
import type {RemoteHost} from '../programs/remote-host.js'
import type {CheckOutcome} from '../settings/check-outcome.js'
import type {CrashWatch} from '../settings/crashes.js'
import type {HealthCheck} from '../settings/health-check.js'
import type {ReadSecret} from '../settings/settings.js'

/**
 * A health check that runs as a script inside a guest. The script prints nothing if the check passes, and the problem
 * otherwise. If the check cannot run, that line begins with `cannot check: `.
 */
export interface InsideCheck {
  readonly name: string
  /** The script, in POSIX `sh` syntax. */
  readonly script: string
}

/** The health of a component, such as a disk, that can fail while its service keeps working. */
export interface ComponentResult {
  readonly name: string
  readonly problem?: CheckOutcome
  /** True if the component, such as a disk, has no new check result yet. It then keeps its previous health state. */
  readonly isPending?: boolean
}

/** The properties of a service that its health checks can use as defaults. */
interface CheckedService {
  readonly name: string
  /** Parses the `host` setting of a health check. Default: the host of the service. */
  hostOf(host: string | undefined): {readonly host?: RemoteHost}
  /** Returns the plugin that is configured for a health check. Default: the service's own plugin. */
  pluginOf(settings: object): Plugin
  /** Returns the secret that `fields` give as `name`, `name_file`, `name_command` or `name_env`. */
  secretOf(fields: object, name: string): ReadSecret | undefined
}

export interface HealthCheckContext {
  /** Runs external programs, and kills them when the health check times out. */
  readonly programs: Programs
  readonly signal: AbortSignal
  /** Runs a `guest` check. The checks of several guests share one login to their hypervisor. */
  readonly askHypervisor?: ((check: HealthCheck, signal: AbortSignal) => Promise<CheckOutcome>) | undefined
  /** Called for each certificate that a check sees, with a warning if it expires too soon. */
  readonly onCertificate?: ((warning: string | undefined) => void) | undefined
  /** Set if the check should report the crashes of its containers. */
  readonly crashWatch?: CrashWatch | undefined
  /** Returns the last status report that a user's script sent to the service's push (check-in) URL. */
  lastReport(service: string): Report
}

/** A mistake in the entry of a health check. `path` starts at that entry. */
export interface CheckViolation {
  readonly path: readonly string[]
  readonly message: string
  readonly remedy: string
}

/** The schemas of a health check's settings in the config file. */
type CheckSettings = Readonly<Record<string, z.ZodMiniType>>

/** A health check together with the settings that are specific to its type. */
export type CheckWith<S extends CheckSettings> = HealthCheck & {readonly [K in keyof S]: z.output<S[K]>}

/** A type of health check, such as `http` or `ping`. Each type is implemented in its own source file. */
export interface CheckKind {
  /** The `type` of the health check in the config file. */
  readonly type: string
  /** Describes the check type in the JSON Schema and in the configuration reference. */
  readonly description: string
  /** Aliases for the check's `type` in the config file. */
  readonly otherTypes?: readonly string[]
  /**
   * The config keys that this type of health check accepts. Absent for internal checks, which users cannot configure.
   */
  readonly settings?: CheckSettings
  /**
   * Converts a health check's settings from the config file to their internal form. The result can set `type` to run a
   * different type of check. By default, the settings are used unchanged.
   */
  read?(settings: object, service: CheckedService): object
  /** Finds the mistakes in a check's entry in the config file that its schema cannot express. */
  violations?(entry: Readonly<Record<string, unknown>>): CheckViolation[]
  /** True if the health check starts external programs. Only a limited number of such checks run at the same time. */
  readonly usesPrograms?: boolean
  /**
   * Returns the host that the health check connects to. If the host is public, the check depends on the internet
   * connection.
   */
  hostOf?(check: HealthCheck): string
  /**
   * Returns the server that the health check asks about the service, such as a DNS server or a hypervisor. Checks that
   * connect to the service directly must implement `hostOf` instead.
   */
  serverOf?(check: HealthCheck): string
  /**
   * Returns the address or command that the health check tests, for display in the dashboard. Omits URL passwords,
   * query strings and command arguments, which may be secret.
   */
  targetOf(check: HealthCheck): string | undefined
  /** Runs the health check. */
  find(check: HealthCheck, means: HealthCheckContext): Promise<CheckOutcome>
  /**
   * Checks the parts of a service, such as its disks, each of which gets its own alerts. Returns undefined if their
   * health is unknown at the moment.
   */
  components?(check: HealthCheck, programs: Programs): Promise<readonly ComponentResult[] | undefined>
  /**
   * Converts the health check to a script that runs inside a guest without a network. Absent if the check type does not
   * support that.
   */
  inside?(check: HealthCheck): InsideCheck
}

/** What a user's script has reported to a service's push URL. */
export interface JobResult {
  readonly isGood: boolean
  readonly exitCode?: number | undefined
  /** The script's own words. */
  readonly message?: string | undefined
}

/** The last check-in of a user's script, which it made by requesting a service's push URL. */
export interface Report {
  readonly agoMs: number
  /** Set if there is no report yet. `agoMs` then counts from the first check. */
  readonly isAwaited?: true
  /** The failure that the script has reported last, or since the last recorded check, whatever came afterwards. */
  readonly failure?: JobResult
}
