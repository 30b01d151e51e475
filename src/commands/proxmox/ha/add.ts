import {Flags} from '@oclif/core'
import {countFlag, textFlag} from '../../../cli/flags.js'
import {GuestActionCommand, guestActionFlags, type GuestActionFlags} from '../../../cli/guest/action-command.js'
import type {FlagValues} from '../../../cli/list-command.js'
import {defined} from '../../../domain/defined.js'
import {guestLabel, type Guest} from '../../../domain/guest.js'
import {isRecoveredByHa} from '../../../domain/placement/ha-stranding.js'
import {HaService, type HaPreview} from '../../../services/cluster/ha.js'
import type {GuestChange} from '../../../services/lookup/guests.js'
import {HaStrandingService} from '../../../services/placement/ha-stranding.js'

const haFlags = {
  state: Flags.string({
    description: 'State that HA should keep the guest in. Default: started.',
    options: ['started', 'stopped', 'disabled', 'ignored'],
  }),
  'max-restart': countFlag({
    description: 'Maximum number of attempts to restart the guest on the same node. Default: 1.',
    min: 0,
  }),
  'max-relocate': countFlag({
    description: 'Maximum number of attempts to start the guest on another node after restarts fail. Default: 1.',
    min: 0,
  }),
  comment: textFlag('Free-text comment.', 'TEXT'),
}

type HaFlags = FlagValues<typeof haFlags> & GuestActionFlags

export default class HaAdd extends GuestActionCommand<HaFlags, GuestChange, HaPreview> {
  static override hiddenAliases = ['proxmox:ha:set']
  static override summary = 'Add guests to HA or change their HA settings.'
  static override description =
    'High availability (HA) starts the guests and keeps them running. If a node fails, HA restarts its guests on another node. The disks of HA guests must be on shared or replicated storage, and the command warns if they are not.'
  static override examples = [
    '<%= config.bin %> <%= command.id %> web',
    '<%= config.bin %> <%= command.id %> web db --max-restart 3',
  ]
  static override flags = {...haFlags, ...guestActionFlags}

  protected override readonly selectedType = undefined
  protected readonly verb = 'put under HA'
  protected past = 'put under HA'

  protected override async prepare(_guests: readonly Guest[], {state}: HaFlags): Promise<void> {
    if (state !== undefined) this.past = `set to the HA state ${state}`
  }

  protected async plan(guest: Guest, flags: HaFlags) {
    const {comment, state} = flags
    const settings = defined({
      comment,
      state,
      maxRestart: flags['max-restart'],
      maxRelocate: flags['max-relocate'],
    })
    const planned = (await this.use(HaService)).planAdd(guest, settings)
    if (!isRecoveredByHa(state ?? guest.haState)) return planned

    const stranding = await this.use(HaStrandingService)
    return planned.andThen((plan) => stranding.warnings(guest.vmid).map((warnings) => ({...plan, warnings})))
  }

  protected override planned(guest: Guest, {changed}: HaPreview, {state}: HaFlags): string {
    if (state !== undefined) return `would set the HA state of ${guestLabel(guest)} to ${state}`
    return changed ? `would put ${guestLabel(guest)} under HA` : `${guestLabel(guest)} is already under HA`
  }

  protected override sentence(changed: GuestChange): string {
    if (changed.changed && changed.status !== 'started') {
      return `${guestLabel(changed)} now has the HA state ${changed.status}`
    }

    return `${guestLabel(changed)} is ${changed.changed ? 'now' : 'already'} under HA`
  }
}
