import {Args} from '@oclif/core'
import type {Result} from 'neverthrow'
import type {Failure} from '../../domain/failure.js'
import {guestNoun, guestNameOrId, type Guest} from '../../domain/guest.js'
import {GuestService} from '../../services/lookup/guests.js'
import {fanOut} from '../../services/operation/fan-out.js'
import {NodeLimit} from '../../services/operation/node-limit.js'
import type {Typed} from '../ask-missing.js'
import {BaseCommand} from '../base-command.js'
import {listFlags, selectorFlags} from '../flags.js'
import {globalFlags} from '../global-flags.js'
import type {FlagValues} from '../list-command.js'
import type {Column} from '../output/columns.js'
import {exitCodeOfResults, targetErrors} from '../output/results.js'
import type {Question} from '../terminal/questions.js'
import {isSelection} from './action-command.js'

/** The guest of a row. Absent if the command was given one name. */
interface Owner {
  readonly vmid?: number
  readonly guest?: string
}

type Selection = Partial<FlagValues<typeof selectorFlags>>

const ownerColumns: readonly Column<object>[] = [
  {key: 'vmid', header: 'VMID', align: 'right', whole: true},
  {key: 'guest', whole: true},
]

/**
 * Base of commands that list the parts of one or more guests in one table. A failed guest does not hide the others.
 * `Single` is the result for one named guest, if that is not a list of rows.
 */
export abstract class GuestRowsCommand<Row extends object, Single extends object = never> extends BaseCommand {
  static override strict = false
  static override baseFlags = {...globalFlags, ...listFlags}
  static override args = {name: Args.string({description: 'Names or VMIDs of the guests.', required: false})}
  static override flags = selectorFlags

  protected override readonly queryKind = 'list'

  /** True if selectors and `--all` leave out stopped guests. */
  protected readonly skipsStopped: boolean = false

  protected abstract readonly columns: readonly Column<Row>[]
  /** Plural for the message about an empty list: `NICs`. */
  protected abstract readonly noun: string

  protected abstract rowsOf(guest: Guest): Promise<Result<readonly Row[], Failure>>

  override async run() {
    const {argv, flags} = await this.parse(undefined, this.withJsonField())
    return this.presentGuests(argv as string[], flags)
  }

  protected async presentGuests(names: readonly string[], flags: Selection): Promise<(Owner & Row)[] | Single> {
    const finder = await this.use(GuestService)
    if (names.length === 1 && !isSelection(flags)) {
      return this.presentGuest(await this.unwrap(finder.find(this.guestType, names[0]!)))
    }

    const {all = false, selector: selectors = []} = flags
    const selected = await this.unwrap(
      finder.select(this.guestType, {names, selectors, all, allowEmpty: true, isReadOnly: true}),
    )
    const skipped = this.skipsStopped && isSelection(flags) ? selected.filter(({status}) => status === 'stopped') : []
    if (skipped.length > 0) this.note(`skipped, not running: ${skipped.map(guestNameOrId).join(', ')}`)

    const rows = await this.rowsOfSeveral(selected.filter((guest) => !skipped.includes(guest)))
    return this.present<Row[], Row>(rows, {columns: [...ownerColumns, ...this.columns], empty: `no ${this.noun} found`})
  }

  /** Prints the result for a single named guest. */
  protected async presentGuest(guest: Guest): Promise<Row[] | Single> {
    const rows = await this.unwrap(this.rowsOf(guest))
    return this.present<Row[], Row>([...rows], {columns: this.columns, empty: `no ${this.noun} found`})
  }

  protected override async questions({argv, flags}: Typed): Promise<readonly Question[]> {
    return argv.length > 0 || isSelection(flags) ? [] : [{key: 'name', ask: `Which ${guestNoun(this.guestType)}?`}]
  }

  /** In `db --json user`, the parser would take the field for a second guest. */
  private withJsonField(): string[] {
    const index = this.argv.indexOf('--json')
    const word = this.argv[index + 1] ?? ''
    const fields = ['vmid', 'name', 'node', ...this.columns.map(({key}) => key)]
    return index > 0 && fields.includes(word) ? this.argv.toSpliced(index, 2, `--json=${word}`) : this.argv
  }

  private async rowsOfSeveral(guests: readonly Guest[]): Promise<(Owner & Row)[]> {
    const limit = new NodeLimit()
    const read = async (guest: Guest) => {
      const result = await limit.run(guest.node, () => this.rowsOf(guest))
      return result.map((rows) => rows.map((row) => ({vmid: guest.vmid, guest: guestNameOrId(guest), ...row})))
    }

    const parallel = Math.max(1, guests.length)
    const done = await fanOut(guests, guestNameOrId, read, {parallel, failFast: false, signal: this.signal})
    this.endWith(exitCodeOfResults(done, guests.length))
    for (const failed of targetErrors(done)) await this.printError(failed)
    return done.flatMap((result) => (result.ok ? result.value : []))
  }
}
