import type {Result} from 'neverthrow'
import type {Failure} from '../../domain/failure.js'
import type {ServiceSettings} from '../settings/settings.js'
import type {Credentials} from './access/scopes.js'

/** Everything that the dashboard needs in addition to the autopilot. */
export interface Site {
  /** Starts a run in the background, and returns its id. */
  readonly start: (kind: string, services: readonly string[]) => Result<string, Failure>
  /** What can be done with a service, by the last part of its address. */
  readonly actions: Readonly<Record<string, Action>>
  /** Called with internal errors, which are not shown to visitors. */
  readonly onError: (error: Error) => void
  /** Script and style sheet for the browser. */
  readonly assets: Readonly<Record<'script' | 'style', string>>
  readonly access: Access
}

/** Settings that restrict the access to the dashboard. */
export interface Access {
  readonly credentials: Credentials
  /** Host names and addresses of the server. The first one is the address that it listens on. */
  readonly hosts: readonly string[]
  /** True if nothing can be started or changed. */
  readonly isReadOnly?: boolean
}

/** Something that can be done with a service. Visitors see its plan before it begins. */
export interface Action {
  /** Text of the button: `Back up`. */
  readonly label: string
  /** True if the action replaces data or interrupts the service. Its buttons are red. */
  readonly isDestructive?: boolean
  fits(service: ServiceSettings): boolean
  /** @param chosen the values of its fields; those that are missing have defaults */
  plan(service: ServiceSettings, chosen: Readonly<Record<string, string>>): Promise<Result<ActionPlan, Failure>>
}

export interface ActionPlan {
  /** What it will do, as the command says it. A confirmation is refused if this text or `command` has changed. */
  readonly text: string
  /** Overrides the action's label on the confirmation button. */
  readonly label?: string
  readonly warnings?: readonly string[]
  /** The command that does the same. */
  readonly command: string
  /** What a visitor can choose. */
  readonly fields?: readonly Field[]
  /** The name that has to be typed first, because data is lost. */
  readonly answer?: string
  /** Begins it in the background. Returns its run, or undefined if it is done already. */
  begin(): Result<string | undefined, Failure>
}

export interface Field {
  readonly name: string
  readonly label: string
  readonly value: string
  /** Values and their texts; absent if anything can be typed. */
  readonly options?: readonly (readonly [value: string, text: string])[]
}
