import {guestLabel, type Guest} from '../../domain/guest.js'
import {sentences, type Prose} from '../../domain/text/advice.js'
import {UnlockService, type UnlockChange, type UnlockPreview} from '../../services/guest/unlock.js'
import {nativeFlag} from '../flags.js'
import {
  GuestActionCommand,
  type AskWhen,
  guestActionFlags,
  type GuestActionFlags,
  type GuestPlan,
} from './action-command.js'

/** Removes locks of guests, after checking that no running task has set them. */
export abstract class GuestUnlockCommand extends GuestActionCommand<GuestActionFlags, UnlockChange, UnlockPreview> {
  static override flags = {...guestActionFlags, ...nativeFlag}

  protected readonly verb = 'unlock'
  protected readonly past = 'unlocked'

  protected override get ask(): AskWhen {
    return 'always'
  }

  protected async plan(guest: Guest) {
    return (await this.use(UnlockService)).plan(guest)
  }

  protected override planned(guest: Guest, {lock, meaning, refused}: UnlockPreview): Prose {
    if (lock === undefined) return `${guestLabel(guest)} is not locked`
    return refused === undefined
      ? `${guestLabel(guest)} is locked (${lock}): ${meaning}`
      : sentences(refused.message, refused.hint)
  }

  protected override async question(
    plans: readonly GuestPlan<UnlockPreview, UnlockChange>[],
    flags: GuestActionFlags,
  ): Promise<void> {
    const locked = plans.filter(({plan}) => plan.isOk() && plan.value.changes)
    for (const {text} of locked) this.note(text)

    await super.question(locked, flags)
  }

  protected override sentence(changed: UnlockChange): string {
    return changed.changed
      ? `${guestLabel(changed)} unlocked (it was ${changed.lock ?? 'locked'})`
      : `${guestLabel(changed)} is not locked`
  }
}
