import {defined} from '../../domain/defined.js'
import type {GuestChange} from '../../services/lookup/guests.js'
import {GuestActionCommand, type GuestActionFlags} from '../guest/action-command.js'
import type {View} from '../output/format.js'

/** Base of commands that change snapshots. As in `snapshot list`, `name` is the snapshot, and `guest` its guest. */
export abstract class SnapshotActionCommand<
  Flags extends GuestActionFlags,
  Change extends GuestChange,
  Preview extends object,
> extends GuestActionCommand<Flags, Change, Preview> {
  // oclif stops collecting inherited flags at a class without static members.
  static override strict = false

  override present<T extends object, Row>(value: T, view: View<Row> = {}): T {
    const rows = view.rows?.map((row) => aboutSnapshot(row as object) as Row)
    return super.present(aboutSnapshot(value) as T, {...view, ...defined({rows})})
  }
}

function aboutSnapshot(result: object): object {
  const {name, results, snapshot, ...rest} = result as {name?: string; results?: object[]; snapshot?: string}
  return {...defined({name: snapshot, guest: name, results: results?.map((row) => aboutSnapshot(row))}), ...rest}
}
