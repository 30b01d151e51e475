import type {KnownGuest} from './known-guest.js'

/** Everything that settings were made from, as plain data for another process. The texts may contain secrets. */
export interface ConfigSnapshot {
  readonly file: string
  readonly text: string
  /** The files in `services.d`. */
  readonly services: readonly {readonly file: string; readonly text: string}[]
  /** The time zone to use if the config file sets none. */
  readonly timeZone: string
  readonly approvedDigest?: string
  readonly guests?: readonly KnownGuest[]
}
