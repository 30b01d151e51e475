import {err, ok, ResultAsync, safeTry, type Result} from 'neverthrow'
import * as z from 'zod/mini'
import {fail, failure, type Failure} from '../../../domain/failure.js'
import type {PowerChange} from '../../core/drivers/hypervisor.js'
import {callPlugin, guestList, type AnswerWith, type Plugin} from '../../core/programs/plugin.js'
import type {Programs} from '../../core/programs/program.js'
import type {Component} from '../../core/settings/component.js'

const text = z.string().check(z.minLength(1), z.maxLength(500))
const warnings = z.optional(z.array(text))
const component = z.strictObject({name: text, leftOut: z.optional(text), remedy: z.optional(text)})

/**
 * The fields that a plugin's response has for each action. The protocol is described in
 * docs/reference/plugin-protocol.md.
 */
const RESPONSES = {
  capabilities: {actions: z.array(z.string())},
  services: {guests: guestList},
  state: {state: z.enum(['running', 'stopped', 'paused'])},
  start: {},
  stop: {},
  components: {components: z.array(component)},
  export: {warnings},
  cleanup: {},
  import: {bytes: z.int()},
  rename: {},
  delete: {},
  snapshots: {snapshots: z.array(z.string())},
  snapshot_create: {},
  snapshot_revert: {},
  snapshot_delete: {},
  test_boot: {booted: text},
}
export type Action = keyof typeof RESPONSES
type Response<A extends Action> = AnswerWith<(typeof RESPONSES)[A]>

/**
 * The plugin actions that each feature requires. Every plugin must also support `capabilities`, `services` and `state`.
 */
export const FEATURES = {
  backup: ['components', 'export'],
  power: ['start', 'stop'],
  restore: ['import', 'rename', 'delete'],
  'restore-test': ['import', 'test_boot', 'delete'],
  rollback: ['snapshots', 'snapshot_create', 'snapshot_revert', 'snapshot_delete', 'start'],
} as const satisfies Record<string, readonly Action[]>

/**
 * A client for a hypervisor that is controlled through a plugin. It confirms each change with a second request, because
 * a plugin might report success before the work is done. All methods fail with `task-failed` if the plugin misbehaves.
 */
export class PluginHost {
  constructor(
    readonly plugin: Plugin,
    readonly programs: Programs,
  ) {}

  /** Runs plugin actions that must finish even if the user presses Ctrl-C. */
  uninterrupted<T>(work: (host: PluginHost) => ResultAsync<T, Failure>): ResultAsync<T, Failure> {
    const host = new PluginHost(this.plugin, this.programs.uninterruptible())
    return new ResultAsync(this.programs.finish(Promise.resolve(work(host))))
  }

  /**
   * Asks the hypervisor plugin to perform one action.
   * @param movedBytes for actions that transfer data, returns the number of bytes transferred so far
   */
  call<A extends Action>(action: A, fields: object = {}, movedBytes?: () => number): ResultAsync<Response<A>, Failure> {
    const call = {request: {action, ...fields}, keys: RESPONSES[action], ...(movedBytes && {movedBytes})}
    return new ResultAsync(callPlugin(this.plugin, call, this.programs))
  }

  /** Returns which of the given actions the plugin does not support. */
  missing(actions: readonly Action[]): ResultAsync<Action[], Failure> {
    return this.call('capabilities').map((declared) => actions.filter((action) => !declared.actions.includes(action)))
  }

  /**
   * Fails with `not-supported` unless the plugin implements all of the given actions.
   * @param purpose the text for the error message, which follows "The plugin cannot"
   */
  require(actions: readonly Action[], purpose: string): ResultAsync<void, Failure> {
    return this.missing(actions).andThen((missing) =>
      missing.length === 0 ? ok() : fail('not-supported', this.cannot(purpose, missing)),
    )
  }

  cannot(purpose: string, missing: readonly Action[]): string {
    return `plugin ${this.plugin.name} cannot ${purpose}: it does not implement ${missing.join(', ')}`
  }

  guests(): ResultAsync<string[], Failure> {
    return this.call('services').map(({guests}) => guests.map(({name}) => name))
  }

  /** Fails with `not-found` if the guest does not exist. */
  checkExists(guest: string): ResultAsync<void, Failure> {
    const missing = failure('not-found', `plugin ${this.plugin.name} does not list a guest named ${guest}`, {
      hint: 'Check the "guest" and "options" settings of the service in the config file',
    })
    return this.guests().andThen((guests) => (guests.includes(guest) ? ok() : err(missing)))
  }

  state(guest: string): ResultAsync<Response<'state'>['state'], Failure> {
    return this.call('state', {guest}).map(({state}) => state)
  }

  components(guest: string): ResultAsync<Component[], Failure> {
    // The cast is safe, because values parsed from JSON are never undefined.
    return this.call('components', {guest}).map(({components}) => components as Component[])
  }

  /** Starts or stops a guest, unless it is already in that state. */
  power(guest: string, change: PowerChange): ResultAsync<void, Failure> {
    const wanted = change === 'start' ? 'running' : 'stopped'
    return safeTry(
      async function* (this: PluginHost) {
        const before = yield* this.state(guest)
        if (before === wanted) return ok()

        yield* this.call(change, {guest})
        const state = yield* this.state(guest)
        return this.confirm(state === wanted, change, `${guest} is ${state}`)
      }.bind(this),
    )
  }

  rename(guest: string, name: string): ResultAsync<void, Failure> {
    return this.call('rename', {guest, name})
      .andThen(() => this.guests())
      .andThen((guests) => {
        const isRenamed = guests.includes(name) && !guests.includes(guest)
        return this.confirm(isRenamed, 'rename', `the guest ${guest} was not renamed to ${name}`)
      })
  }

  /** Deletes a guest, if it exists. */
  delete(guest: string): ResultAsync<void, Failure> {
    const exists = () => this.guests().map((guests) => guests.includes(guest))
    return safeTry(
      async function* (this: PluginHost) {
        const existed = yield* exists()
        if (!existed) return ok()

        yield* this.call('delete', {guest})
        const remains = yield* exists()
        return this.confirm(!remains, 'delete', `${guest} still exists`)
      }.bind(this),
    )
  }

  /**
   * Checks an action that a plugin has reported as successful. Fails if `isDone` shows that the action had no effect.
   */
  confirm(isDone: boolean, action: Action, observation: string): Result<void, Failure> {
    if (isDone) return ok()
    return fail('task-failed', `plugin ${this.plugin.name} reported success for ${action}, but ${observation}`)
  }
}
