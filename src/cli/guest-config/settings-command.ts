import {Flags} from '@oclif/core'
import {nameKey} from '../../services/guest-config/config.js'
import {countFlag, memoryFlag, textFlag} from '../flags.js'
import {GuestConfigSetCommand, type ConfigSetFlags} from './set-command.js'

/** The settings that people change most. */
export const settingFlags = {
  cores: countFlag({description: 'Number of CPU cores.'}),
  memory: memoryFlag({description: 'Amount of memory, e.g. 8GiB.'}),
  name: textFlag('New name of the guest.', 'NAME'),
  description: textFlag(
    'Description, shown as notes in the Proxmox VE web UI. Use @FILE to read the description from a file.',
    'TEXT',
  ),
  tags: textFlag("Replace the guest's tags with this comma-separated list.", 'a,b'),
  'on-boot': Flags.boolean({allowNo: true, description: 'Start the guest when its node boots.'}),
  protection: Flags.boolean({allowNo: true, description: 'Protect the guest and its disks from deletion.'}),
}

/** `config set` with flags for the keys that people change most. */
export abstract class GuestSetCommand extends GuestConfigSetCommand {
  static override description =
    'Common guest settings have their own flags. Pass any other Proxmox VE option as key=value. The output lists any changes that take effect only after the guest restarts.'

  static override args = GuestConfigSetCommand.args
  static override flags = {...settingFlags, ...GuestConfigSetCommand.flags}

  protected override read(words: readonly string[], flags: ConfigSetFlags) {
    const {cores, description, memory, name, 'on-boot': onboot, protection, swap, tags} = flags as Settings
    const sizes = {memory, swap}
    const values = {cores, description, [nameKey(this.guestType)]: name, onboot, protection, tags}
    const pairs = [
      ...Object.entries(values).flatMap(([key, value]) => (value === undefined ? [] : [`${key}=${value}`])),
      ...Object.entries(sizes).flatMap(([key, bytes]) => (bytes === undefined ? [] : [`${key}=${bytes}B`])),
    ]
    return super.read([...words, ...pairs], flags)
  }
}

type Settings = Readonly<Partial<Record<'cores' | 'memory' | 'swap', number>>> &
  Readonly<Partial<Record<'description' | 'name' | 'tags', string>>> &
  Readonly<Partial<Record<'on-boot' | 'protection', boolean>>>
