import {Args, Flags, type Interfaces} from '@oclif/core'
import {readTags, type TagEdit} from '../../domain/guest-config/tags.js'
import {guestNoun, type Guest} from '../../domain/guest.js'
import {checkSingleSelection} from '../../domain/guest/choose.js'
import type {Prose} from '../../domain/text/advice.js'
import type {ConfigChange, ConfigPreview} from '../../services/guest-config/config.js'
import {tagUses, TagService, type TagUse} from '../../services/guest-config/tags.js'
import {GuestService} from '../../services/lookup/guests.js'
import {BaseCommand} from '../base-command.js'
import {listFlags, selectorFlag} from '../flags.js'
import {GuestActionCommand, guestActionFlags, isSelection, type GuestActionFlags} from '../guest/action-command.js'
import type {FlagValues} from '../list-command.js'
import {changedSentence, plannedSentence} from './change-text.js'

const VERBS = {
  add: {verb: 'tag', past: 'tagged'},
  remove: {verb: 'untag', past: 'untagged'},
  rename: {verb: 'rename a tag of', past: 'retagged'},
  set: {verb: 'tag', past: 'tagged'},
} as const

export const tagSetFlags = {...guestActionFlags, none: Flags.boolean({description: 'Remove all tags from the guest.'})}

type TagFlags = GuestActionFlags & Partial<FlagValues<typeof tagSetFlags>>

export const tagRenameArgs = {
  name: Args.string({description: 'The old tag, followed by the new tag.', required: false}),
}

/** Changes tags. The first argument is the guest, all others are tags; with -l or --all, all arguments are tags. */
export abstract class GuestTagCommand extends GuestActionCommand<TagFlags, ConfigChange, ConfigPreview> {
  static override usage: string | undefined = undefined
  static override args = {
    name: Args.string({
      description:
        'Guest name or VMID, followed by the tags. If you select guests with -l or --all, pass only the tags as arguments.',
      required: false,
    }),
  }

  static override flags: Interfaces.FlagInput = guestActionFlags

  protected abstract readonly action: TagEdit['kind']
  #edit!: TagEdit

  protected get verb(): string {
    return VERBS[this.action].verb
  }

  protected get past(): string {
    return VERBS[this.action].past
  }

  /** Renaming a tag also applies to templates, which selectors otherwise skip. */
  protected override get withTemplates(): boolean {
    return this.action === 'rename'
  }

  protected override read(typed: readonly string[], flags: TagFlags) {
    if (this.action === 'rename') {
      const {from} = this.#fromTo(typed)
      const selector = flags.selector?.map((text) => `${text},tag=${from}`) ?? [`tag=${from}`]
      return {names: [], words: typed, flags: {...flags, all: false, selector}}
    }

    const named = isSelection(flags) ? 0 : 1
    return {names: typed.slice(0, named), words: typed.slice(named), flags}
  }

  protected override async prepare(_guests: readonly Guest[], {none = false}: TagFlags): Promise<void> {
    if (none && this.words.length > 0) this.fail('usage', 'cannot combine --none with tags')

    const kind = this.action
    if (kind === 'rename') this.#edit = {kind, ...this.#fromTo(this.words)}
    else this.#edit = {kind, tags: none ? [] : this.unwrap(readTags(this.words))}
  }

  protected async plan(guest: Guest) {
    return (await this.use(TagService)).plan(guest, this.#edit)
  }

  protected override planned(guest: Guest, preview: ConfigPreview): string {
    return plannedSentence(guest, preview, this.verb)
  }

  protected override sentence(changed: ConfigChange): Prose {
    return changedSentence(changed, this.past)
  }

  #fromTo(words: readonly string[]): {readonly from: string; readonly to: string} {
    const [from, to, ...more] = words
    const tags = this.unwrap(readTags(words))
    if (from !== undefined && to !== undefined && more.length === 0 && tags.length === 2) return {from, to}
    return this.fail('usage', 'missing old or new tag', {hint: 'Write: tag rename OLD NEW'})
  }
}

/** Lists all tags with their guests. */
export abstract class GuestTagListCommand extends BaseCommand<TagUse[]> {
  static override args = {
    name: Args.string({description: 'Name or VMID of a guest, to list only its tags.', required: false}),
  }

  static override flags = {...listFlags, ...selectorFlag}

  protected override readonly queryKind = 'list'

  override async run(): Promise<TagUse[]> {
    const {args, flags} = await this.parse(GuestTagListCommand)
    const {selector} = flags
    const names = args.name === undefined ? [] : [args.name]
    this.unwrap(checkSingleSelection({names, selectors: selector ?? [], all: false}))
    const guests = await this.use(GuestService)
    const chosen =
      args.name === undefined
        ? await this.unwrap(guests.list(this.guestType, selector))
        : [await this.unwrap(guests.find(this.guestType, args.name))]
    return this.present(tagUses(chosen), {
      columns: [
        {key: 'tag', whole: true},
        {key: 'count', header: `${guestNoun(this.guestType)}S`.toUpperCase()},
        {key: 'guests', header: 'NAMES'},
      ],
      empty: 'no tags found',
    })
  }
}
