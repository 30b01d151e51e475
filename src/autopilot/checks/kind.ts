import type * as z from 'zod/mini'
import type {Autopilot} from '../autopilot.js'
import type {Plugin} from '../programs/plugin.js'
import type {Programs, RemoteHost} from '../programs/program.js'
import type {HealthCheck} from '../settings/health-check.js'
import type {Report} from './reports.js'

/** Description of what is wrong; undefined if the check succeeded. */
export type Problem = string | undefined

/** A check that runs inside a guest. It succeeds without output, or prints the problem. */
export interface InsideCheck {
  readonly name: string
  /** Script for `sh`. */
  readonly script: string
}

/** The state of something that can fail while its service still works, such as a disk. */
export interface ComponentResult {
  readonly name: string
  readonly problem?: Problem
  /** True if there is no new result, so that the previous state stays. */
  readonly isPending?: boolean
}

/** What a check can use of the service that it belongs to. */
export interface CheckedService {
  readonly name: string
  /** Parses the setting `host`. Default: the host of the service. */
  hostOf(host: string | undefined): {readonly host?: RemoteHost}
  /** Returns the plugin that the settings name. Default: that of the service. */
  pluginOf(settings: object): Plugin
}

export interface CheckMeans {
  /** Programs that are killed when the time of the check is up. */
  readonly programs: Programs
  readonly signal: AbortSignal
  /** Lets the checks of guests share the login to their hypervisor. */
  readonly autopilot?: Autopilot | undefined
  /** Returns the last report of a script about a service. */
  lastReport(service: string): Report
}

/** Settings of a check in the autopilot file. */
export type CheckSettings = Readonly<Record<string, z.ZodMiniType>>

/** A health check with the settings of its kind. */
export type CheckWith<S extends CheckSettings> = HealthCheck & {readonly [K in keyof S]: z.output<S[K]>}

/** One way to find out whether a service works, e.g. a request. Each kind has its own file with all that differs between them. */
export interface CheckKind {
  /** The `type` of the check in the autopilot file. */
  readonly type: string
  /** Explains the type in editors and in the reference. */
  readonly description: string
  /** Other types in the autopilot file that mean the same. */
  readonly otherTypes?: readonly string[]
  /** Absent if the file cannot contain such checks, because they follow from the type of a service. */
  readonly settings?: CheckSettings
  /** Converts the settings of the file, also to those of another kind if the result has a `type`. Default: they are used unchanged. */
  read?(settings: object, service: CheckedService): object
  /** True if the check starts programs, whose number is limited. */
  readonly usesPrograms?: boolean
  /** Returns the name or address of the computer that the check connects to. Public ones need an internet connection. */
  hostOf?(check: HealthCheck): string
  /** Returns the server that a check without `hostOf` asks. Each check that uses the network needs one of the two. */
  serverOf?(check: HealthCheck): string
  /** Returns the target as shown in the dashboard, without possible secrets: no passwords and queries of URLs, no arguments of commands. */
  targetOf(check: HealthCheck): string | undefined
  /** Runs the check. */
  find(check: HealthCheck, means: CheckMeans): Promise<Problem>
  /** Checks the components of the target, each of which gets its own alerts. Returns undefined if they cannot be judged now. */
  components?(check: HealthCheck, programs: Programs): Promise<readonly ComponentResult[] | undefined>
  /** Converts the check into one that works inside a guest without a network. Absent if that is impossible. */
  inside?(check: HealthCheck): InsideCheck
}
