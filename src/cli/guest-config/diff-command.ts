import {Args, Flags} from '@oclif/core'
import {EXIT_CODES} from '../../domain/failure.js'
import {comparable, configDifferences, differenceLines, type ConfigValues} from '../../domain/guest-config/config.js'
import {guestLabel, type Guest} from '../../domain/guest.js'
import {ConfigService, type ConfigReading} from '../../services/guest-config/config.js'
import {GuestService} from '../../services/lookup/guests.js'
import {BaseCommand} from '../base-command.js'

interface Side {
  readonly vmid: number
  readonly name?: string
  readonly node: string
  readonly snapshot?: string
  /** Present if the configuration is that of the next start. */
  readonly pending?: true
}

/** Compares two configurations. */
export abstract class GuestConfigDiffCommand extends BaseCommand {
  static override description = `Name two guests to compare their configurations. Name one guest to compare its configuration with a snapshot (--at) or with its pending changes (--pending).

A comparison of two guests ignores values that are unique to each guest, such as names, MAC addresses and the VMIDs in volume names. Use --all-keys to also compare the values that are unique to each guest.

The exit code is 0 if the configurations match and 1 if they differ.`

  static override args = {
    left: Args.string({description: 'Name or VMID of the guest.', required: true}),
    right: Args.string({description: 'Name or VMID of the guest to compare with.', required: false}),
  }

  static override flags = {
    at: Flags.string({
      description: 'Compare the current configuration with this snapshot.',
      exclusive: ['pending'],
      helpValue: 'SNAPSHOT',
    }),
    pending: Flags.boolean({
      description: 'Show the configuration changes that will take effect when the guest next restarts.',
    }),
    'all-keys': Flags.boolean({
      description: 'Also compare values that are unique to each guest, such as MAC addresses.',
    }),
  }

  override async run() {
    const {args, flags} = await this.parse(GuestConfigDiffCommand)
    const {left: first, right: second} = args
    if ((second === undefined) === (flags.at === undefined && !flags.pending)) {
      this.fail(
        'usage',
        second === undefined ? 'nothing to compare with' : 'cannot combine a second guest with --at or --pending',
        {
          hint: 'Name a second guest, or --at SNAPSHOT, or --pending',
        },
      )
    }

    const [left, right] = second === undefined ? await this.#ofOne(first, flags.at) : await this.#ofTwo(first, second)
    const all = flags['all-keys']
    const differences = configDifferences(
      all ? left.values : comparable(left.values, second === undefined ? undefined : left.side.vmid),
      all ? right.values : comparable(right.values, second === undefined ? undefined : right.side.vmid),
    )
    if (differences.length > 0) this.endWith(EXIT_CODES.differences)

    const text =
      differences.length === 0
        ? ''
        : [`--- ${left.label}`, `+++ ${right.label}`, ...differenceLines(differences)].join('\n')
    return this.present(
      {
        left: left.side,
        right: right.side,
        same: differences.length === 0,
        differences: differences.map(({key, before, after}) => ({
          key,
          ...(before !== undefined && {left: before}),
          ...(after !== undefined && {right: after}),
        })),
      },
      {text, verbatim: true},
    )
  }

  async #ofOne(name: string, at: string | undefined): Promise<[Compared, Compared]> {
    const configs = await this.use(ConfigService)
    const guest = await this.#find(name)
    if (at !== undefined) {
      const then = await this.unwrap(configs.read(guest, {snapshot: at}))
      const now = await this.unwrap(configs.read(guest))
      return [compared(then, `at ${at}`, {snapshot: at}), compared(now, 'now')]
    }

    const now = await this.unwrap(configs.read(guest, {current: true}))
    const next = await this.unwrap(configs.read(guest))
    return [compared(now, 'now'), compared(next, 'after a restart', {pending: true})]
  }

  async #ofTwo(first: string, second: string): Promise<[Compared, Compared]> {
    const configs = await this.use(ConfigService)
    const [left, right] = [await this.#find(first), await this.#find(second)]
    return [compared(await this.unwrap(configs.read(left))), compared(await this.unwrap(configs.read(right)))]
  }

  async #find(name: string): Promise<Guest> {
    const guests = await this.use(GuestService)
    return this.unwrap(guests.find(this.guestType, name))
  }
}

interface Compared {
  readonly side: Side
  readonly label: string
  readonly values: ConfigValues
}

function compared({guest, values}: ConfigReading, when = '', more: Partial<Side> = {}): Compared {
  const {vmid, name, node} = guest
  return {
    side: {vmid, ...(name !== undefined && {name}), node, ...more},
    label: `${guestLabel(guest)}${when === '' ? '' : ` ${when}`}`,
    values,
  }
}
