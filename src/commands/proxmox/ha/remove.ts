import {GuestActionCommand, guestActionFlags, type GuestActionFlags} from '../../../cli/guest/action-command.js'
import {guestLabel, type Guest} from '../../../domain/guest.js'
import {HaService, type HaPreview} from '../../../services/cluster/ha.js'
import type {GuestChange} from '../../../services/lookup/guests.js'

export default class HaRemove extends GuestActionCommand<GuestActionFlags, GuestChange, HaPreview> {
  static override summary = 'Remove guests from HA.'
  static override description = 'Running guests keep running after they are removed from HA.'
  static override examples = ['<%= config.bin %> <%= command.id %> web']
  static override flags = guestActionFlags

  protected override readonly selectedType = undefined
  protected readonly verb = 'remove from HA'
  protected readonly past = 'removed from HA'

  protected async plan(guest: Guest) {
    return (await this.use(HaService)).planRemove(guest)
  }

  protected override planned(guest: Guest, {changed}: HaPreview): string {
    return changed ? `would remove ${guestLabel(guest)} from HA` : `${guestLabel(guest)} is not under HA`
  }

  protected override sentence(changed: GuestChange): string {
    return `${guestLabel(changed)} is ${changed.changed ? 'no longer' : 'not'} under HA`
  }
}
