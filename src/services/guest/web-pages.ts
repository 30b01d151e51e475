import type {ResultAsync} from 'neverthrow'
import type {Failure} from '../../domain/failure.js'
import type {GuestType} from '../../domain/guest.js'
import {ConsoleRepository} from '../../repositories/guest/console.js'
import {GuestService} from '../lookup/guests.js'
import {Service} from '../service.js'

/** Links to the web UI of Proxmox VE. They contain no secret, because the browser has its own login. */
export class WebPageService extends Service {
  private readonly consoles = this.pve.repository(ConsoleRepository)
  private readonly lookup = this.pve.service(GuestService)

  /** Returns the URL of a guest's page. Fails if the name or VMID does not identify one guest. */
  guestUrl(type: GuestType | undefined, name: string): ResultAsync<string, Failure> {
    return this.lookup.find(type, name).map((guest) => this.consoles.guestPageUrl(guest))
  }

  /** Returns the URL of a guest's console, also if the guest is stopped. Fails like `guestUrl`. */
  consoleUrl(type: GuestType, name: string): ResultAsync<string, Failure> {
    return this.lookup.find(type, name).map((guest) => this.consoles.webUrl(guest))
  }
}
