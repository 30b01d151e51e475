import type {Result} from 'neverthrow'
import type {Failure} from '../../../../domain/failure.js'
import type {TagEditor} from '../../../core/settings/tag-change.js'
import type {ComposeService, Container} from '../compose/types.js'

interface StackDefinition {
  readonly services: readonly ComposeService[]
}

export interface StartOrder {
  /** The image ID to run for each image name. The caller has already tagged these images. */
  readonly images: ReadonlyMap<string, string>
  /** The image names that replace those of the definitions, by service. */
  readonly renamed: ReadonlyMap<string, string>
  /** True if these are the newest images, so that pulling again is harmless. */
  readonly areNewest: boolean
  /** The services that must be neither recreated nor started. */
  readonly skipped: readonly string[]
}

/**
 * A group of Docker containers that are updated together, with the operations of the tool that creates them, such as
 * Compose.
 */
export interface Stack {
  /** The hint to show if an image cannot be pulled. */
  readonly pullHint: string
  /** Changes the image names that `read` returns. Absent if the tool has no files with them. */
  readonly tags?: TagEditor
  /**
   * Returns the definitions of the containers that are updated together. If `change` is given, also checks that
   * recreating them loses no data, and fails with `conflict` otherwise.
   */
  read(change?: 'rollback' | 'update'): Promise<Result<StackDefinition, Failure>>
  /** Returns the existing containers, each with the name of its service. */
  containers(): Promise<Result<readonly Container[], Failure>>
  /** Fails with `conflict` if `start` with these images would break a container outside the stack. */
  checkOutsiders?(images: ReadonlyMap<string, string>): Promise<Result<void, Failure>>
  /** Recreates the containers whose image has changed, and starts all containers except the skipped ones. */
  start(order: StartOrder): Promise<Result<void, Failure>>
  /** Starts the containers of some services as they are. Only for a tool whose `start` waits for dependencies. */
  startExisting?(services: readonly string[]): Promise<Result<void, Failure>>
}

/**
 * True if an update should include this Compose service. A service in a Compose profile is included only if it is
 * running, because `docker compose up` would otherwise start it.
 */
export function isActive({isOptional, name}: ComposeService, containers: readonly Container[]): boolean {
  return !isOptional || containers.some(({service, status}) => service === name && status === 'running')
}
