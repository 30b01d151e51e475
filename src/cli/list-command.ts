import type {Interfaces} from '@oclif/core'
import type {Result} from 'neverthrow'
import type {Failure} from '../domain/failure.js'
import {BaseCommand} from './base-command.js'
import type {QueryKind} from './command-parser.js'
import {listFlags} from './flags.js'
import {globalFlags} from './global-flags.js'
import type {Column} from './output/columns.js'

/** The values of a group of flags: `FlagValues<typeof selectorFlags>`. */
export type FlagValues<T> = Interfaces.InferredFlags<T>

/**
 * Base of commands that print a list. They only define the columns, and how to fetch the rows. `Flags` and `Args` are the values
 * that the command itself declares.
 */
export abstract class ListCommand<Row extends object, Flags = unknown, Args = unknown> extends BaseCommand<Row[]> {
  static override baseFlags = {...globalFlags, ...listFlags}

  protected override readonly queryKind: QueryKind | undefined = 'list'

  /** All fields that a row can have. Those with `default: false` are shown on request. */
  protected abstract readonly columns: readonly Column<Row>[]
  /** Plural for the message about an empty list: `VMs`. */
  protected abstract readonly noun: string

  /** The field that `-o name` prints, if it is not the name. */
  protected readonly nameKey: string | undefined = undefined

  /** Like `nameKey`, if the name consists of more than one field. */
  protected nameOf: ((row: Row) => string) | undefined

  /** True if Proxmox VE omits rows that the login may not see. */
  protected readonly ofCluster: boolean = false

  protected abstract fetch(flags: Flags, args: Args): PromiseLike<Result<Row[], Failure>>

  /** Text that replaces the table, unless a flag for tables is given. */
  protected textOf?(rows: readonly Row[]): string

  override async run(): Promise<Row[]> {
    const {args, flags} = await this.parse()
    const rows = await this.unwrap(this.fetch(flags as Flags, args as Args))
    if (this.ofCluster) await this.warnIfLackingPrivileges(rows)

    const {columns, nameKey, nameOf, noun} = this
    const wantsTable = ['columns', 'sort', 'wide', 'no-header'].some((name) => Boolean(flags[name]))
    const text = wantsTable ? undefined : this.textOf?.(rows)
    return this.present<Row[], Row>(rows, {
      columns,
      ...(nameKey !== undefined && {nameKey}),
      ...(nameOf !== undefined && {nameOf}),
      ...(text !== undefined && {text, verbatim: true}),
      empty: `no ${noun} found`,
    })
  }
}
