import type {Failure} from '../../domain/failure.js'
import type {Component} from '../settings/component.js'
import type {Target} from '../settings/target.js'
import type {ServiceSettings} from '../settings/settings.js'
import type {Destination} from './destination.js'
import type {Async, Payload} from './payload.js'
import type {Receipt} from './records.js'
import type {Restorer} from './restorer.js'

/** Reads the data of a service for a backup. */
export interface Capturer {
  /** Checks that the data could be read now, without running hooks. */
  check(): Async<void>
  /** Runs the hooks, takes dumps and freezes the service, passes the data to `use`, and always cleans up afterwards. */
  capture<T>(context: CaptureContext, use: (payload: Payload) => Async<T>): Async<Captured<T>>
}

export interface CaptureContext {
  readonly run: string
  /** The intact backups of the service, newest first. */
  readonly earlier: readonly Receipt[]
  /** The `reason` with which the previous backup was refused, if the user has now accepted that with `--accept-changes`. */
  readonly acceptedRefusal?: string
}

export interface Captured<T> {
  /** The result of `use`. */
  readonly value: T
  readonly components: readonly Component[]
  readonly warnings: readonly string[]
  /** Set if the data was read, but thawing or the `post` hook failed, so that the service may still be stopped. */
  readonly cleanupFailure?: Failure
}

/** Produces the data of one service, and restores it. */
export interface Source extends Capturer, Restorer {}

/** Connects the jobs with the sources and destinations, which they never import. */
export interface Drivers {
  source(service: ServiceSettings): Source
  /** Fails with `config-invalid` if the settings name no destination that could store the service. */
  destination(target: Target): Async<Destination>
}
