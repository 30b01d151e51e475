import {Args} from '@oclif/core'
import {defined} from '../../domain/defined.js'
import {homelab} from '../../domain/text/advice.js'
import type {GuestChange} from '../../services/lookup/guests.js'
import type {BaseCommand} from '../base-command.js'
import type {ChangeFlags, ChangeOutput} from '../change.js'
import {changeGuests, type GuestAction, type GuestPreview} from '../guest/action-command.js'

export const guestsAndSnapshot = {
  name: Args.string({description: 'Guest name or VMID, followed by the snapshot name.', required: false}),
}

/** A preview or result as it is printed. As in `snapshot list`, `name` is the snapshot, and `guest` its guest. */
type AboutSnapshot<T> = Omit<T, 'name' | 'snapshot'> & {readonly name?: string; readonly guest?: string}

/** The JSON output of a command that changes snapshots. */
export type SnapshotOutput<Preview, Change> = ChangeOutput<AboutSnapshot<GuestPreview<Preview>>, AboutSnapshot<Change>>

/** Like `changeGuests`, but the output has the field names of `snapshot list`. */
export async function changeSnapshots<Preview extends object, Change extends GuestChange>(
  command: BaseCommand,
  flags: ChangeFlags,
  action: GuestAction<Preview, Change>,
): Promise<SnapshotOutput<Preview, Change>> {
  if (action.targets.length === 0) command.note('no guests found')

  const output: ChangeOutput<unknown, GuestChange> = await changeGuests(command, flags, {
    ...action,
    row: aboutSnapshot,
    check: ({vmid}) => homelab`proxmox snapshot list ${vmid}`,
  })
  const renamed = 'results' in output ? {...output, results: output.results.map(aboutSnapshot)} : aboutSnapshot(output)
  return renamed as SnapshotOutput<Preview, Change>
}

function aboutSnapshot(result: object): object {
  const {name, snapshot, ...rest}: {name?: string; snapshot?: string} = result
  return {...defined({name: snapshot, guest: name}), ...rest}
}
