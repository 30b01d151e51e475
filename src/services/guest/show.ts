import {ResultAsync} from 'neverthrow'
import type {Failure} from '../../domain/failure.js'
import {readConfig, type ConfigValues} from '../../domain/guest-config/config.js'
import type {Guest, GuestStatus, GuestType} from '../../domain/guest.js'
import {followingMigration} from '../lookup/follow-guest.js'
import {GuestService} from '../lookup/guests.js'
import {Service} from '../service.js'

/** A guest with its configuration, and the digest of the configuration file. */
export type ShownGuest = Guest & {readonly config: ConfigValues; readonly digest?: string}

/** Shows one guest. It is separate from `GuestService` so that `vm list` does not load the configuration parser. */
export class ShowGuestService extends Service {
  private readonly names = this.pve.service(GuestService)

  /** The current state of a guest, and its configuration in readable form, with flags as booleans and hidden secrets. */
  show(type: GuestType, nameOrId: string): ResultAsync<ShownGuest, Failure> {
    return this.names.find(type, nameOrId).andThen((found) =>
      followingMigration(this.cluster, found, (guest) =>
        ResultAsync.combine([this.guests.config(guest), this.guests.status(guest)] as const).map(
          ([fields, status]) => ({
            ...guest,
            status: status as GuestStatus,
            config: readConfig(guest.type, fields),
            ...(typeof fields.digest === 'string' && {digest: fields.digest}),
          }),
        ),
      ),
    )
  }
}
