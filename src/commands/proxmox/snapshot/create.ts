import {Flags} from '@oclif/core'
import type {Typed} from '../../../cli/ask-missing.js'
import {BaseCommand} from '../../../cli/base-command.js'
import {keepExistingFlag, nativeFlag, textFlag} from '../../../cli/flags.js'
import {guestActionFlags, isSelection, selectGuests} from '../../../cli/guest/action-command.js'
import {changeSnapshots, guestsAndSnapshot, type SnapshotOutput} from '../../../cli/snapshot/change.js'
import {localClock} from '../../../cli/snapshot/local-clock.js'
import type {Question} from '../../../cli/terminal/questions.js'
import {defined} from '../../../domain/defined.js'
import {guestLabel, type Guest} from '../../../domain/guest.js'
import {DEFAULT_NAME_PATTERN} from '../../../domain/snapshot/snapshot.js'
import {GuestService} from '../../../services/lookup/guests.js'
import {SnapshotCreateService, type SnapshotPreview, type CreatedSnapshot} from '../../../services/snapshot/create.js'

type SnapshotCreateOutput = SnapshotOutput<SnapshotPreview, CreatedSnapshot>

export default class SnapshotCreate extends BaseCommand<SnapshotCreateOutput> {
  static override summary = 'Take snapshots of VMs and containers.'
  static override description = `Pass one or more guests, followed by the snapshot name, which you can also set with --name. If you pass a single guest and no name, the default is ${DEFAULT_NAME_PATTERN}.

The name can contain the placeholders {name}, {vmid}, {date} and {time}. A snapshot named with {date} or {time} is marked as automatic, by adding homelab:auto to its description. By default, "snapshot prune" deletes only automatic snapshots.`
  static override usage = '<%= command.id %> GUEST... [NAME] [--name PATTERN] [-l key=value...] [--all] [--ram]'
  static override examples = [
    '<%= config.bin %> <%= command.id %> web before-upgrade --description "Debian 12 to 13"',
    '<%= config.bin %> <%= command.id %> web before-upgrade --ram',
    '<%= config.bin %> <%= command.id %> -l tag=prod "nightly-{date}"',
    '<%= config.bin %> <%= command.id %> web db dns --name "lab-{vmid}"',
  ]
  static override strict = false
  static override args = guestsAndSnapshot
  static override flags = {
    ...guestActionFlags,
    ...keepExistingFlag,
    ...nativeFlag,
    name: textFlag('Name of the snapshot, e.g. nightly-{date}.', 'PATTERN'),
    description: Flags.string({
      char: 'd',
      description: 'Description, shown as notes in the Proxmox VE web UI.',
      helpValue: 'TEXT',
    }),
    ram: Flags.boolean({
      allowNo: true,
      default: false,
      description: 'Also save the memory state of running VMs.',
    }),
    automatic: Flags.boolean({
      allowNo: true,
      description: 'Mark the snapshot as automatic, so that "snapshot prune" can delete it.',
    }),
  }

  async run(): Promise<SnapshotCreateOutput> {
    const {argv, flags} = await this.parse(SnapshotCreate)
    const words = argv as string[]
    const selection = isSelection(flags)
    const endsWithName = flags.name === undefined && words.length > (selection ? 0 : 1)
    const guestNames = endsWithName ? words.slice(0, -1) : words
    const name = (endsWithName ? words.at(-1) : flags.name) ?? DEFAULT_NAME_PATTERN
    const guests = await selectGuests(this, undefined, guestNames, flags)
    if (endsWithName) await this.refuseGuestName(name)

    const ramMode = selection || guests.length > 1 ? 'possible' : 'required'
    const request = defined({
      name,
      description: flags.description,
      ram: flags.ram ? ramMode : 'no',
      automatic: flags.automatic,
      keepExisting: flags['if-not-exists'],
    } as const)
    const service = await this.use(SnapshotCreateService)
    return changeSnapshots<SnapshotPreview, CreatedSnapshot>(this, flags, {
      verb: 'take a snapshot of',
      past: 'snapshotted',
      targets: guests,
      several: selection || guestNames.length > 1,
      plan: (guest) => service.plan(guest, request, localClock(this.runtime)),
      planned: plannedText,
      done: createdText,
    })
  }

  protected override async questions({argv, flags}: Typed): Promise<readonly Question[]> {
    return argv.length > 0 || isSelection(flags) ? [] : [{key: 'name', ask: 'Which guest?'}]
  }

  private async refuseGuestName(word: string): Promise<void> {
    const guests = await this.use(GuestService)
    const found = await guests.find(undefined, word)
    if (found.isOk()) {
      this.fail('usage', `"${word}" is a guest: do you want to snapshot it, or use it as the snapshot name?`, {
        hint: `To snapshot that guest, pass the snapshot name with --name. To use it as the name: --name ${word}`,
        details: {field: 'name', value: word},
      })
    }
  }
}

function plannedText({changed, ram, snapshot}: SnapshotPreview, guest: Guest): string {
  if (changed === false) return `${guestLabel(guest)}: snapshot ${snapshot} already exists`
  return `would take snapshot ${snapshot} of ${guestLabel(guest)} on ${guest.node}${ram ? ', with its memory' : ''}`
}

function createdText(changed: CreatedSnapshot): string {
  if (changed.upid !== undefined) return changed.upid
  if (!changed.changed) return `${guestLabel(changed)}: snapshot ${changed.snapshot} already exists`

  const warned = changed.task?.outcome === 'warnings' ? ` (${changed.task.exitStatus})` : ''
  return `${guestLabel(changed)}: snapshot ${changed.snapshot} taken${changed.ram ? ' with its memory' : ''}${warned}`
}
