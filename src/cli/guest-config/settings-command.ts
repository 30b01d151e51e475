import {Flags} from '@oclif/core'
import {startupValue} from '../../domain/guest-config/startup-order.js'
import type {GuestType} from '../../domain/guest.js'
import {nameKey} from '../../services/guest-config/config.js'
import {BaseCommand} from '../base-command.js'
import {countFlag, memoryFlag, textFlag} from '../flags.js'
import type {FlagValues} from '../list-command.js'
import {GuestConfigSetCommand, setConfig} from './set-command.js'

/** The settings that people change most. */
const settingFlags = {
  cores: countFlag({description: 'Number of CPU cores.'}),
  memory: memoryFlag({description: 'Amount of memory, e.g. 8GiB.'}),
  name: textFlag('New name of the guest.', 'NAME'),
  description: textFlag('Description, shown as notes in the Proxmox VE web UI. Use @FILE to read a file.', 'TEXT'),
  tags: textFlag("Replace the guest's tags with this comma-separated list.", 'a,b'),
  'on-boot': Flags.boolean({allowNo: true, description: 'Start the guest when its node boots.'}),
  startup: textFlag(
    "Position of the guest in the node's startup order, and delays in seconds, e.g. order=2,up=30,down=60.",
    'ORDER',
  ),
  protection: Flags.boolean({allowNo: true, description: 'Protect the guest and its disks from deletion.'}),
}

export const swapFlag = {swap: memoryFlag({description: 'Amount of swap, e.g. 512MiB, or 0 for none.'})}

/** Sizes are in bytes. Only `lxc set` has `--swap`. */
type SetFlags = Partial<FlagValues<typeof settingFlags & typeof swapFlag>>

/** `vm set` and `lxc set`: `config set` with flags for the keys that people change most. */
export abstract class GuestSetCommand extends BaseCommand {
  static override strict = false
  static override description =
    'Common guest settings have their own flags. Pass any other Proxmox VE option as key=value. The output lists any changes that take effect only after the guest restarts.'

  static override args = GuestConfigSetCommand.args
  static override flags = {...settingFlags, ...GuestConfigSetCommand.flags}

  override async run() {
    const {argv, flags} = await this.parse(this.ctor as typeof GuestSetCommand)
    const startup = flags.startup === undefined ? undefined : this.unwrap(startupValue(flags.startup))
    const words = [...(argv as string[]), ...pairsFromFlags(this.guestType, {...flags, startup})]
    return setConfig(this, this.guestType, words, flags)
  }
}

/** Translates flags to the `key=value` arguments of `config set`, e.g. `--on-boot` to `onboot=true`. */
function pairsFromFlags(type: GuestType, flags: SetFlags): string[] {
  const withUnit = (bytes: number | undefined) => (bytes === undefined ? undefined : `${bytes}B`)
  const values = {
    cores: flags.cores,
    description: flags.description,
    [nameKey(type)]: flags.name,
    onboot: flags['on-boot'],
    protection: flags.protection,
    startup: flags.startup,
    tags: flags.tags,
    memory: withUnit(flags.memory),
    swap: withUnit(flags.swap),
  }
  return Object.entries(values)
    .filter(([, value]) => value !== undefined)
    .map(([key, value]) => `${key}=${value}`)
}
