import {ok, type Result} from 'neverthrow'
import type {DiskSpec} from '../device/disk-spec.js'
import type {NetSpec} from '../device/net-spec.js'
import {fail, type Failure} from '../failure.js'
import type {GuestOptions} from '../guest-config/options.js'
import {isTimeZone} from '../time/zone.js'

/**
 * The requested container. Absent values default to those of a new container, or for a clone to those of its template.
 */
export interface ContainerSetup {
  /** Complete root file system, instead of size and storage. */
  readonly rootDisk?: DiskSpec
  readonly mounts: readonly DiskSpec[]
  /** Settings of the first NIC, without its bridge; may be empty. */
  readonly net: NetSpec
  /** Fully specified NICs. If there are any, `net` is empty. */
  readonly nets: readonly NetSpec[]
  /** Create no NIC, not even the default one. */
  readonly netless?: boolean
  /** Public SSH keys for root, one per line. */
  readonly sshKeys?: readonly string[]
  readonly privileged?: boolean
  readonly nesting?: boolean
  /** The other features, e.g. `keyctl=1`. */
  readonly features: readonly string[]
  /** Simple options by their names in the API: `swap`, `onboot`. */
  readonly options: GuestOptions
}

/** Checks a value for `timezone`; `host` is the time zone of the node. Fails with `usage` for an invalid time zone. */
export function timeZoneValue(zone: string): Result<string, Failure> {
  if (zone === 'host' || isTimeZone(zone)) return ok(zone)
  return fail('usage', `invalid value for --timezone: "${zone}"`, {
    hint: 'Use a time zone, e.g. Europe/Berlin, or host for that of the node',
    details: {field: 'timezone'},
  })
}

/** True for a directory or device of the node instead of a volume. */
export function isBindMount({source}: DiskSpec): boolean {
  return source.kind === 'volume' && source.volume.startsWith('/')
}
