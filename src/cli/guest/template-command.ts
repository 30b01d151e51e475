import {guestLabel, type Guest} from '../../domain/guest.js'
import type {Prose} from '../../domain/text/advice.js'
import type {GuestChange} from '../../services/lookup/guests.js'
import {TemplateService, type TemplatePreview} from '../../services/template/convert.js'
import {nativeFlag} from '../flags.js'
import {
  GuestActionCommand,
  type AskWhen,
  guestActionFlags,
  type GuestActionFlags,
  type GuestPlan,
} from './action-command.js'

/** Converts guests to templates. Always asks for confirmation, because this cannot be undone. */
export abstract class GuestTemplateCommand extends GuestActionCommand<GuestActionFlags, GuestChange, TemplatePreview> {
  static override description =
    'A template can be cloned but not started. You cannot convert a template back to a guest, or convert a guest that has snapshots to a template.'

  static override flags = {...guestActionFlags, ...nativeFlag}

  protected readonly verb = 'make a template of'
  protected readonly past = 'converted to a template'

  protected override get ask(): AskWhen {
    return 'always'
  }

  protected async plan(guest: Guest) {
    return (await this.use(TemplateService)).plan(guest)
  }

  protected override async question(
    plans: readonly GuestPlan<TemplatePreview, GuestChange>[],
    flags: GuestActionFlags,
  ): Promise<void> {
    const plain = plans.filter(({target}) => !target.template)
    await super.question(plain, flags)
  }

  protected override sentence(changed: GuestChange): Prose {
    return changed.changed ? super.sentence(changed) : `${guestLabel(changed)} is already a template`
  }

  protected override planned(guest: Guest, {status}: TemplatePreview, flags: GuestActionFlags): Prose {
    return status === undefined ? super.planned(guest, {}, flags) : `${guestLabel(guest)} is already a template`
  }
}
