import {ok, Result, safeTry, type ResultAsync} from 'neverthrow'
import {defined} from '../../domain/defined.js'
import {fail, isOutcomeUnknown, type Failure} from '../../domain/failure.js'
import {splitKey} from '../../domain/resource/firewall/items.js'
import type {Desired, Resource, ResourceId} from '../../domain/resource/resource.js'
import {restoring} from '../../domain/resource/restore.js'
import type {Settings} from '../../domain/resource/settings.js'
import {awakeTime} from '../../domain/time/clock.js'
import {Service} from '../service.js'
import {ApplyService, differs} from './apply.js'
import type {ApplySettings} from './kind.js'
import {inParallel, Readers} from './read.js'
import {resourceKindOf} from './stages.js'

/** A resource that is about to change. */
export interface ChangingResource extends ResourceId {
  /** The settings that change. Default: all. */
  readonly keys?: readonly string[]
}

/** A resource as it was before a change. It is plain JSON, so that another process can restore it. */
export interface Recorded extends ChangingResource, Pick<Resource, 'identity'> {
  /** Absent if the resource did not exist. */
  readonly settings?: Settings
}

/**
 * Which requests of a change may still be in flight. `only`: its single request, so the wait ends once the change is
 * seen. `last`: the last of several, so the wait continues after the others are reverted.
 */
export type InFlight = 'last' | 'none' | 'only'

/**
 * The polls take about 30 seconds in total, after which Proxmox VE gives up on a request. The pause is short enough to
 * keep a connection open.
 */
const POLLS = 15
const PAUSE_MS = 2000
const TIMEOUT_MS = 5 * 60_000

/** Reverts network and firewall changes that were not confirmed. */
export class RevertService extends Service {
  private readonly readers = this.pve.service(Readers)
  private readonly engine = this.pve.service(ApplyService)

  /** Checks the login and preloads the API schema, so that a later revert is fast. */
  prepare(): ResultAsync<unknown, Failure> {
    return this.readers.open()
  }

  record(targets: readonly ChangingResource[]): ResultAsync<Recorded[], Failure> {
    return this.readers
      .open()
      .map((reader) =>
        inParallel(targets, (target) => {
          const named = target.keys && restoring({...target, identity: {}}, {}, target.keys)
          return resourceKindOf(target)
            .read(reader, target.id, named)
            .map((found) => ({...target, identity: found?.identity ?? {}, ...defined({settings: found?.settings})}))
        }),
      )
      .andThen((results) => Result.combine(results))
  }

  /**
   * Restores the recorded settings. It waits up to 30 seconds for a server that does not respond, and for requests in flight.
   * @returns `unchanged` if nothing differed; otherwise the failure of the last attempt
   */
  async revert(recorded: readonly Recorded[], inFlight: InFlight): Promise<Result<'unchanged' | 'undone', Failure>> {
    const goals = [recorded.flatMap(accessPartOf), recorded].map((part) => part.map(goalOf))
    const settings: ApplySettings = {undoOf: this.clock.now(), isUrgent: true, staged: new Map()}
    let hasWritten = false
    for (let poll = 1; ; poll++) {
      let result: Result<void, Failure> = ok(undefined)
      for (const desired of goals.filter((goal) => goal.length > 0)) {
        result = await this.restore(desired, settings, () => (hasWritten = true))
      }

      const isWaiting = inFlight === 'last' || (inFlight === 'only' && !hasWritten)
      const goesOn = result.isOk() ? isWaiting : isOutcomeUnknown(result.error)
      if (!goesOn || poll === POLLS) return result.map(() => (hasWritten ? 'undone' : 'unchanged'))

      await this.clock.sleep(PAUSE_MS)
    }
  }

  /** Restores what is possible, and fails if anything is left. */
  private restore(desired: Desired[], settings: ApplySettings, onWrite: () => void): ResultAsync<void, Failure> {
    const {clock, engine} = this
    return safeTry(async function* () {
      const plan = yield* engine.plan(desired, settings)
      if (plan.changes) onWrite()

      yield* plan.apply({deadline: awakeTime(clock) + TIMEOUT_MS})
      // An undo plan omits refused changes, so an empty plan alone does not prove that everything was restored.
      const isDone = !plan.changes && plan.preview.resources.every(({irreversible}) => irreversible === undefined)
      const {resources} = isDone ? plan.preview : yield* engine.diff(desired, {})
      const left = resources.find((report) => differs(report) || report.pending !== undefined)
      if (left === undefined) return ok(undefined)

      const {code = 'conflict', message = 'the old settings are not in effect'} = left.problems?.[0] ?? {}
      return fail(code, `${left.title}: ${message}`)
    })
  }
}

function goalOf(recorded: Recorded): Desired {
  return restoring(recorded, recorded.settings, recorded.keys)
}

/**
 * The firewall settings that restore access to the nodes. They are reverted first: a lockout leaves only one
 * connection, which Proxmox VE closes after 100 requests, and deleting an alias takes several requests for each guest.
 */
function accessPartOf(recorded: Recorded): Recorded[] {
  const {id, keys = [], kind, settings = {}} = recorded
  if (kind !== 'firewall' || id.startsWith('guest/')) return []

  const isDeleted = (key: string) => settings[key] === undefined && !['option', 'rules'].includes(splitKey(key).type)
  return [{...recorded, keys: keys.filter((key) => !isDeleted(key))}]
}
