import {Flags} from '@oclif/core'
import {guestActionFlags, type GuestActionFlags, isSelection} from '../../../cli/guest/action-command.js'
import {SnapshotActionCommand} from '../../../cli/snapshot/action-command.js'
import {keepExistingFlag, nativeFlag, textFlag} from '../../../cli/flags.js'
import {guestsAndSnapshot} from '../../../cli/snapshot/removal-command.js'
import {localClock} from '../../../cli/snapshot/local-clock.js'
import {defined} from '../../../domain/defined.js'
import {guestLabel, type Guest} from '../../../domain/guest.js'
import {DEFAULT_NAME_PATTERN} from '../../../domain/snapshot/snapshot.js'
import {SnapshotCreateService, type SnapshotPreview, type CreatedSnapshot} from '../../../services/snapshot/create.js'
import {GuestService} from '../../../services/lookup/guests.js'

interface CreateFlags extends GuestActionFlags {
  readonly name?: string
  readonly description?: string
  readonly ram: boolean
  readonly 'if-not-exists'?: boolean
  readonly automatic?: boolean
}

export default class SnapshotCreate extends SnapshotActionCommand<CreateFlags, CreatedSnapshot, SnapshotPreview> {
  static override summary = 'Take snapshots of VMs and containers.'
  static override description = `Pass one or more guests, followed by the snapshot name. You can also set the snapshot name with --name. If you pass a single guest and no snapshot name, the snapshot is named ${DEFAULT_NAME_PATTERN}.

Snapshot names can contain the placeholders {name}, {vmid}, {date} and {time}. A snapshot named with {date} or {time} is marked as automatic, by adding homelab:auto to its description. By default, "snapshot prune" deletes only automatic snapshots.`
  static override usage = '<%= command.id %> GUEST... [NAME] [--name PATTERN] [-l key=value...] [--all] [--ram]'
  static override examples = [
    '<%= config.bin %> <%= command.id %> web before-upgrade --description "Debian 12 to 13"',
    '<%= config.bin %> <%= command.id %> web before-upgrade --ram',
    '<%= config.bin %> <%= command.id %> -l tag=prod nightly-{date}',
    '<%= config.bin %> <%= command.id %> web db dns --name lab-{vmid}',
  ]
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

  /** The type whose fields the help names. */
  declare readonly resultType: Omit<CreatedSnapshot, 'snapshot'> & {readonly guest?: string}

  protected readonly verb = 'take a snapshot of'
  protected readonly past = 'snapshotted'
  #namedByWord = false
  #several = false

  protected override read(words: readonly string[], flags: CreateFlags) {
    const {name} = flags
    this.#namedByWord = name === undefined && words.length > (isSelection(flags) ? 0 : 1)
    return this.#namedByWord
      ? {names: words.slice(0, -1), words: words.slice(-1), flags}
      : {names: words, words: name === undefined ? [] : [name], flags}
  }

  protected override async prepare(guests: readonly Guest[]): Promise<void> {
    this.#several = guests.length > 1
    const [word = ''] = this.words
    if (this.#namedByWord && (await (await this.use(GuestService)).find(undefined, word)).isOk()) {
      this.fail('usage', `"${word}" is a guest: do you want to snapshot it, or use it as the snapshot name?`, {
        hint: `To snapshot that guest, pass the snapshot name with --name. To use it as the name: --name ${word}`,
        details: {field: 'name', value: word},
      })
    }
  }

  protected async plan(guest: Guest, flags: CreateFlags) {
    const {automatic, description, ram} = flags
    const several = isSelection(flags) || this.#several
    const ramMode = several ? 'possible' : 'required'
    const request = defined({
      name: this.words[0] ?? DEFAULT_NAME_PATTERN,
      description,
      ram: ram ? ramMode : 'no',
      automatic,
      keepExisting: flags['if-not-exists'] === true,
    } as const)
    return (await this.use(SnapshotCreateService)).plan(guest, request, localClock(this.runtime))
  }

  protected override planned(guest: Guest, {changed, ram, snapshot}: SnapshotPreview): string {
    if (changed === false) return `${guestLabel(guest)}: snapshot ${snapshot} already exists`
    return `would take snapshot ${snapshot} of ${guestLabel(guest)} on ${guest.node}${ram ? ', with its memory' : ''}`
  }

  protected override sentence(changed: CreatedSnapshot): string {
    if (changed.upid !== undefined) return changed.upid
    if (!changed.changed) return `${guestLabel(changed)}: snapshot ${changed.snapshot} already exists`
    const warned = changed.task?.outcome === 'warnings' ? ` (${changed.task.exitStatus})` : ''
    return `${guestLabel(changed)}: snapshot ${changed.snapshot} taken${changed.ram ? ' with its memory' : ''}${warned}`
  }
}
