import {Args} from '@oclif/core'
import {guestLabel, type Guest} from '../../domain/guest.js'
import {shellLine} from '../../domain/text/shell-words.js'
import {
  ConfigService,
  nameKey,
  type ConfigRequest,
  type ConfigPreview,
  type ConfigChange,
} from '../../services/guest-config/config.js'
import {duplicateFlag, textsFlag} from '../flags.js'
import {namesAndPairs, readPairs} from './pairs.js'
import {GuestActionCommand, guestActionFlags, type GuestActionFlags, type GuestPlan} from '../guest/action-command.js'
import {confirm} from '../change.js'
import {changedSentence, plannedSentence} from './change-text.js'

export interface ConfigSetFlags extends GuestActionFlags {
  readonly delete?: string[] | undefined
  readonly revert?: string[] | undefined
  readonly 'allow-duplicate': boolean
}

/** Keys that are often written without `=`. */
const FREQUENT: ReadonlySet<string> = new Set([
  'cores',
  'description',
  'hostname',
  'memory',
  'name',
  'onboot',
  'swap',
  'tags',
])

/** Sets, deletes and reverts keys of the configurations of guests. */
export abstract class GuestConfigSetCommand extends GuestActionCommand<ConfigSetFlags, ConfigChange, ConfigPreview> {
  static override description = `Pass each setting as key=value, using the Proxmox VE option names. Use key=@FILE to read a value from a file, or key=@- to read it from stdin. You can select guests with -l or --all instead of naming them.

The output lists any changes that take effect only after the guest restarts. If someone else changes the configuration at the same time, nothing is applied and the exit code is 6.`

  static override args = {
    name: Args.string({description: 'Guest names or VMIDs, followed by key=value settings.', required: false}),
  }

  static override flags = {
    ...guestActionFlags,
    delete: textsFlag(
      'Remove these options from the guest configuration. Removing a disk option detaches the disk as unusedN, and removing unusedN deletes its data.',
      'KEY[,KEY]',
    ),
    revert: textsFlag('Discard the pending changes to these guest options.', 'KEY[,KEY]'),
    ...duplicateFlag,
  }

  protected readonly verb = 'configure'
  protected readonly past = 'configured'
  protected override readonly ask = 'always'
  #wish: ConfigRequest = {set: {}}

  protected override read(words: readonly string[], flags: ConfigSetFlags) {
    const {names, pairs} = namesAndPairs(words)
    const [, key = '', value] = names
    if (names.length === 3 && FREQUENT.has(key))
      this.fail('usage', `"${key}" is not a guest`, {hint: `did you mean: ${shellLine([`${key}=${value ?? ''}`])}`})
    return {names, words: pairs, flags}
  }

  protected override async prepare(guests: readonly Guest[], flags: ConfigSetFlags): Promise<void> {
    const set = await this.unwrap(readPairs(this.words, this.runtime))
    const allowDuplicate = flags['allow-duplicate']
    const request = {set, delete: keysIn(flags.delete), revert: keysIn(flags.revert), allowDuplicate}
    this.#wish = await this.unwrap((await this.use(ConfigService)).check(this.guestType, request))
    const key = nameKey(this.guestType)
    const name = this.#wish.set[key]
    if (name === undefined || guests.length < 2 || allowDuplicate) return
    this.fail('already-exists', `${key}=${name} would give ${guests.length} guests the same name`, {
      hint: 'Rename them one by one, or add --allow-duplicate',
      details: {field: key, value: name, vmids: guests.map(({vmid}) => vmid)},
    })
  }

  protected async plan(guest: Guest) {
    return (await this.use(ConfigService)).plan(guest, this.#wish)
  }

  protected override planned(guest: Guest, preview: ConfigPreview): string {
    return plannedSentence(guest, preview, this.verb)
  }

  protected override sentence(changed: ConfigChange): string {
    return changedSentence(changed, this.past)
  }

  /** Only deleting a disk needs a confirmation. */
  protected override async question(
    plans: readonly GuestPlan<ConfigPreview, ConfigChange>[],
    flags: ConfigSetFlags,
  ): Promise<void> {
    const lost = (this.#wish.delete ?? []).filter((key) => /^unused\d+$/.test(key))
    const who = plans.map(({target}) => guestLabel(target)).join(', ')
    if (lost.length > 0) await confirm(this, `Remove the disk ${lost.join(', ')} of ${who} and its data?`, flags)
  }
}

function keysIn(lists: readonly string[] | undefined): string[] {
  return (lists ?? []).flatMap((list) => list.split(/[,\s]+/)).filter((key) => key !== '')
}
