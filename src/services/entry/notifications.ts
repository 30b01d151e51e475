import {err, ok, ResultAsync} from 'neverthrow'
import {NOTIFICATION_MATCHER, NOTIFICATION_TARGET} from '../../domain/entry/cluster.js'
import type {EntryKind, Parameters} from '../../domain/entry/kind.js'
import type {Failure} from '../../domain/failure.js'
import {EntryRepository} from '../../repositories/entry.js'
import {makePlan, type Plan, type TaskResult} from '../operation/plan.js'
import {Service} from '../service.js'
import {EntryService} from './entries.js'
import {PlaceService} from './place.js'

/** Events to be notified about, as conditions of a matcher. */
export const EVENTS = {
  'failed-backups': {'match-field': ['exact:type=vzdump'], 'match-severity': ['error']},
  errors: {'match-severity': ['error']},
  all: {},
} as const satisfies Readonly<Record<string, Parameters>>

interface Subscription extends TaskResult {
  readonly target: string
  readonly url: string
  readonly event: keyof typeof EVENTS
}

const base64 = (text: string): string => Buffer.from(text).toString('base64')

/** Manages the notifications that Proxmox VE itself sends. */
export class NotificationService extends Service {
  readonly #entries = this.pve.service(EntryService)
  readonly #places = this.pve.service(PlaceService)

  /** Sends a test message to a target. */
  test(name: string): ResultAsync<void, Failure> {
    return this.pve
      .repository(EntryRepository)
      .act(`send a test to ${name}`, '/cluster/notifications/targets/{id}/test', name)
      .map(() => undefined)
  }

  /**
   * Plans a target that posts the text to a URL, as ntfy and similar services expect, and a matcher for the event. Targets and
   * matchers cannot have the same name.
   */
  planSubscribe(subscription: Subscription): ResultAsync<Plan<Subscription, Subscription>, Failure> {
    const {event, target, url} = subscription
    const webhook = {
      type: 'webhook',
      method: 'post',
      url,
      header: [`name=Title,value=${base64('{{ title }}')}`],
      body: base64('{{ message }}'),
    }

    return this.steps(async function* () {
      const place = yield* this.#places.of(NOTIFICATION_TARGET, {})
      const create = (kind: EntryKind, id: string, parameters: Parameters) =>
        new ResultAsync(this.#entries.planCreate(kind, place, id, {parameters}))
      const [targetPlan, matcherPlan] = yield* ResultAsync.combine([
        create(NOTIFICATION_TARGET, target, webhook),
        create(NOTIFICATION_MATCHER, `${target}-${event}`, {target: [target], ...EVENTS[event]}),
      ])

      const plan = makePlan<Subscription, Subscription>({
        preview: subscription,
        apply: (options) =>
          targetPlan
            .apply(options)
            .andThen(() => matcherPlan.apply(options).orElse((failed) => this.#undo(target, failed)))
            .map(() => subscription),
      })
      return ok(plan)
    })
  }

  /**
   * Removes the target if its matcher could not be created. The target would receive nothing, and would block a retry.
   */
  #undo(target: string, cause: Failure): ResultAsync<never, Failure> {
    return this.steps<never>(async function* () {
      const place = yield* this.#places.of(NOTIFICATION_TARGET, {})
      const plan = yield* this.#entries.planDelete(NOTIFICATION_TARGET, place, target)
      yield* plan.apply({deadline: Number.POSITIVE_INFINITY})
      return err(cause)
    }).mapErr(() => cause)
  }
}
