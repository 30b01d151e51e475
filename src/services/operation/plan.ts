import type {ResultAsync} from 'neverthrow'
import type {Failure} from '../../domain/failure.js'
import type {NativeLine} from '../../domain/guest/native-command.js'
import type {TaskReport} from '../../domain/task/task.js'
import type {Prose} from '../../domain/text/advice.js'
import type {WaitOptions} from './wait-options.js'

/** The task of a change. If the command did not wait, there is `upid` but no `task`. */
export interface TaskResult {
  readonly upid?: string
  readonly task?: TaskReport
  /** Additional steps, e.g. after the main task. */
  readonly steps?: readonly {readonly task?: TaskReport}[]
}

/** The content of a plan that has nothing to show. */
export type NoFields = Record<never, never>

/** A change that was checked against the cluster but not made yet; only GET requests were sent for it. */
export interface Plan<Preview extends object = object, Done extends TaskResult = TaskResult> {
  /** What will change, as data. */
  readonly preview: Preview
  /** False if there is nothing to do. */
  readonly changes: boolean
  readonly warnings: readonly Prose[]
  /** The equivalent commands of Proxmox VE's own tools, for a shell on the node. */
  readonly commands: readonly NativeLine[]
  /** True if data is lost. */
  readonly destructive: boolean
  apply(options: ApplyOptions): ResultAsync<Done, Failure>
}

export interface ApplyOptions extends WaitOptions {
  /** Return as soon as the task has started. */
  readonly detach?: boolean
}

type Optional = 'changes' | 'commands' | 'destructive' | 'warnings'

/** Creates a plan. Defaults: there is something to change, and no data is lost. */
export function makePlan<Preview extends object, Done extends TaskResult>(
  plan: Omit<Plan<Preview, Done>, Optional> & Partial<Pick<Plan<Preview, Done>, Optional>>,
): Plan<Preview, Done> {
  return {changes: true, commands: [], destructive: false, warnings: [], ...plan}
}
