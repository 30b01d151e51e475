import type {Result} from 'neverthrow'
import type {Failure} from '../../../domain/failure.js'
import type {Advice, Prose} from '../../../domain/text/advice.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import type {LogEntry} from '../daemon/log-entry.js'
import type {Credentials} from './access/scopes.js'

/** The callbacks, assets and access settings that the `serve` command passes to the dashboard. */
export interface Site {
  /** Starts a run in the background, and returns the run's ID. */
  readonly start: (kind: string, services: readonly string[]) => Result<string, Failure>
  /**
   * The dashboard actions that users can run on a service, such as a backup. Each key is the action's name in its URL.
   */
  readonly actions: Readonly<Record<string, Action>>
  /** Reloads the config file if it has changed. Absent if the dashboard runs with fixed settings. */
  readonly reloadSettings?: () => Promise<void>
  /** Scans the primary destinations outside this thread. If absent, the dashboard scans them itself. */
  readonly listBackups?: () => Promise<void>
  /** Returns the end of the daemon's log, oldest first. Absent if there is no log. */
  readonly readLog?: () => Result<readonly LogEntry[], Failure>
  /** Receives internal errors. Error pages never show their details. */
  readonly onError: (error: Error) => void
  /** Script and style sheet for the browser. */
  readonly assets: Readonly<Record<'script' | 'style', string>>
  readonly access: Access
}

/** Settings that restrict access to the dashboard. */
export interface Access {
  readonly credentials: Credentials
  /**
   * The host names and IP addresses that the dashboard accepts in request URLs. The first entry is the address that the
   * server listens on.
   */
  readonly hosts: readonly string[]
  /** True if the dashboard refuses all actions and downloads. */
  readonly isReadOnly?: boolean
}

/** An operation that users can run on a service, such as a backup. Users review its plan before it starts. */
export interface Action {
  /** Text of the action's button, such as `Back up`. */
  readonly label: string
  /** Returns a button text specifically for this service, or undefined to use the default text. */
  labelFor?(service: ServiceSettings): string | undefined
  /** True if the action replaces data or interrupts the service. Its buttons are red. */
  readonly isDestructive?: boolean
  fits(service: ServiceSettings): boolean
  /**
   * Validates a dashboard action and returns its preview, without changing anything.
   * @param chosen the values of the form fields; missing fields use their defaults
   */
  plan(service: ServiceSettings, chosen: Readonly<Record<string, string>>): Promise<Result<ActionPlan, Failure>>
}

export interface ActionPlan {
  /**
   * The preview of a dashboard action, like the output of `--dry-run`. The server refuses to start the action if this
   * text or the equivalent CLI command has changed since the user saw it.
   */
  readonly text: Prose
  /** The part of `text` that must not have changed. Default: all of it. */
  readonly comparedText?: string
  /** The text of the confirmation button. Defaults to the label of the dashboard action. */
  readonly label?: string
  readonly warnings?: readonly Prose[]
  /** The warnings that must not have changed. Default: all. */
  readonly comparedWarnings?: readonly Prose[]
  /** The CLI command that does the same as this dashboard action. */
  readonly command: Advice
  /** The options of the dashboard action, shown as form fields. */
  readonly fields?: readonly Field[]
  /** Values that the form submits unchanged, such as the selected files. */
  readonly hidden?: Readonly<Record<string, string>>
  /** Explains what happens to the user's data, above the preview. */
  readonly effect?: string
  /** Links to other ways of reaching the same goal. */
  readonly alternatives?: readonly Alternative[]
  /** True if the action would change nothing, so that there is nothing to confirm. */
  readonly isEmpty?: boolean
  /** The name that the user must type to confirm an action that overwrites data. */
  readonly answer?: string
  /**
   * Starts the action in the background. Returns the ID of its run, or undefined if the action finished immediately.
   */
  begin(): PromiseLike<Result<string | undefined, Failure>> | Result<string | undefined, Failure>
}

export interface Alternative {
  readonly text: string
  /** Why this is the next step. If set, the link is shown as the primary button. */
  readonly reason?: string | undefined
  /** The path below the page of the service, such as `do/restore`. */
  readonly page: string
  readonly query: Readonly<Record<string, string>>
}

export interface Field {
  readonly name: string
  readonly label: string
  readonly value: string
  /** The options of a drop-down list, as pairs of value and label. Absent for a text field. */
  readonly options?: readonly (readonly [value: string, text: string])[]
}
