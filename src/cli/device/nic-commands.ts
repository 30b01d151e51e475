import {Args, Flags} from '@oclif/core'
import {NIC_MODELS} from '../../domain/device/net-spec.js'
import type {GuestNic} from '../../domain/device/nics.js'
import {dictionary} from '../../domain/dictionary.js'
import type {Guest, GuestType} from '../../domain/guest.js'
import {NicService, type NicChanges} from '../../services/device/nics.js'
import {duplicateAddressFlag, ifExistsFlag, confirmFlags, textFlag} from '../flags.js'
import {GuestRowsCommand} from '../guest/rows-command.js'
import type {FlagValues} from '../list-command.js'
import type {Column} from '../output/columns.js'
import {asYes} from '../output/human.js'
import {DeviceChangeCommand, deviceFlags, guestArg} from './change-command.js'

const nicArg = Args.string({
  description: 'Network interface name in the guest configuration, e.g. net0.',
  required: true,
})

interface NicArgs {
  readonly name: string
  readonly nic: string
}

const addFlags = {
  ...deviceFlags,
  ...duplicateAddressFlag,
  slot: textFlag('Slot for the interface, e.g. net1. Default: the next free slot.', 'netN'),
  'if-not-exists': Flags.boolean({
    dependsOn: ['slot'],
    description: 'Succeed without a change if --slot already has an interface.',
  }),
}

type AddFlags = FlagValues<typeof addFlags>

/** Adds a NIC. */
export abstract class GuestNicAddCommand extends DeviceChangeCommand<NicArgs, AddFlags> {
  static override args = {
    name: guestArg,
    nic: Args.string({
      description:
        "Options of the new network interface, e.g. bridge=vmbr0,vlan=20 (default bridge: same as the guest's first interface).",
      required: true,
    }),
  }
  static override flags = addFlags

  protected plan(
    {name, nic}: NicArgs,
    {'allow-duplicate': allowDuplicate, 'if-not-exists': keepExisting, slot}: AddFlags,
  ) {
    return this.use(NicService).then((nics) =>
      nics.add(this.guestType, name, nic, {allowDuplicate, keepExisting, slot}),
    )
  }
}

/** Removes a NIC. */
export abstract class GuestNicRemoveCommand extends DeviceChangeCommand<NicArgs> {
  static override args = {name: guestArg, nic: nicArg}
  static override flags = {...deviceFlags, ...ifExistsFlag, ...confirmFlags}

  protected plan({name, nic}: NicArgs) {
    return this.use(NicService).then((nics) => nics.remove(this.guestType, name, nic))
  }
}

const sharedSetFlags = {
  ...deviceFlags,
  ...duplicateAddressFlag,
  bridge: textFlag('Bridge or SDN virtual network to connect to.', 'BRIDGE'),
  vlan: textFlag('VLAN tag, or "none" to remove the tag.', '1-4094|none'),
  firewall: Flags.boolean({allowNo: true, description: 'Enable the Proxmox VE firewall on the network interface.'}),
  'link-down': Flags.boolean({
    description: 'Disconnect the network interface, like unplugging its cable.',
    exclusive: ['link-up'],
  }),
  'link-up': Flags.boolean({description: 'Reconnect the network interface.'}),
  rate: textFlag('Bandwidth limit of the network interface in MB/s, or "none" to remove the limit.', 'MB/s|none'),
  mac: textFlag('MAC address of the network interface.', 'MAC'),
  mtu: textFlag('MTU in bytes, or "none" to use the default.', 'BYTES|none'),
}

export const vmNicFlags = {
  ...sharedSetFlags,
  model: Flags.option({description: 'Network card model to emulate.', options: NIC_MODELS})(),
  queues: textFlag('Number of packet queues (multiqueue), or "none" to use the default.', 'N|none'),
}

export const containerNicFlags = {
  ...sharedSetFlags,
  interface: textFlag('Interface name inside the container, e.g. eth0.', 'NAME'),
  ip: textFlag('IPv4 address in CIDR notation, dhcp, manual or none.', 'IP/PREFIX|dhcp|none'),
  gateway: textFlag('IPv4 gateway, or "none" to remove the gateway.', 'IP|none'),
  ip6: textFlag('IPv6 address in CIDR notation, auto (SLAAC), dhcp, manual or none.', 'IP6/PREFIX|auto|none'),
  gateway6: textFlag('IPv6 gateway, or "none" to remove the gateway.', 'IP6|none'),
}

/** Names of options in Proxmox VE that differ from the flags. */
const NAMES = dictionary<string>({vlan: 'tag', interface: 'name', gateway: 'gw', gateway6: 'gw6'})
const TEXTS = [
  'bridge',
  'vlan',
  'rate',
  'mtu',
  'model',
  'queues',
  'interface',
  'ip',
  'gateway',
  'ip6',
  'gateway6',
] as const

/** Options that cannot be removed. */
const FIXED: ReadonlySet<string> = new Set(['bridge', 'interface', 'model'])

type SetFlags = Partial<FlagValues<typeof containerNicFlags & typeof vmNicFlags>>

/** Changes some options of a NIC. */
export abstract class GuestNicSetCommand extends DeviceChangeCommand<NicArgs, SetFlags> {
  static override args = {name: guestArg, nic: nicArg}

  protected async plan({name, nic}: NicArgs, flags: SetFlags) {
    const changes = this.changesFrom(flags)
    if (Object.keys(changes).length === 0) {
      this.fail('usage', `nothing to change on ${nic}`, {
        hint: 'Add a setting, such as --bridge, --vlan or --link-down',
      })
    }

    const nics = await this.use(NicService)
    return nics.set(this.guestType, name, nic, changes, flags['allow-duplicate'])
  }

  private changesFrom(flags: SetFlags): NicChanges {
    const changes: Record<string, string | undefined> = {}
    for (const flag of TEXTS) {
      const value = flags[flag]
      if (value !== undefined) changes[NAMES[flag] ?? flag] = value === 'none' && !FIXED.has(flag) ? undefined : value
    }

    const {firewall, mac} = flags
    if (mac !== undefined) changes[this.guestType === 'qemu' ? 'macaddr' : 'hwaddr'] = mac.toUpperCase()
    if (firewall !== undefined) changes['firewall'] = firewall ? '1' : undefined
    if (flags['link-down'] === true) changes['link_down'] = '1'
    if (flags['link-up'] === true) changes['link_down'] = undefined
    return changes
  }
}

const columns: readonly (Column<GuestNic> & {readonly only?: GuestType})[] = [
  {key: 'key'},
  {key: 'model', only: 'qemu'},
  {key: 'interface', only: 'lxc'},
  {key: 'mac', header: 'MAC'},
  {key: 'bridge'},
  {key: 'vlan', header: 'VLAN', align: 'right'},
  {key: 'ip', header: 'IP', only: 'lxc'},
  {key: 'gateway', only: 'lxc', default: false},
  {key: 'ip6', header: 'IP6', only: 'lxc'},
  {key: 'gateway6', only: 'lxc', default: false},
  {key: 'firewall', format: asYes},
  {key: 'linkDown', header: 'LINK DOWN', format: asYes},
  {key: 'rateMegabytesPerSecond', header: 'MB/S', align: 'right', default: false},
  {key: 'mtu', header: 'MTU', align: 'right', default: false},
  {key: 'queues', only: 'qemu', align: 'right', default: false},
  {key: 'trunks', default: false},
  {key: 'pending'},
]

/** `nic list`: one request for each guest. */
export abstract class GuestNicListCommand extends GuestRowsCommand<GuestNic> {
  protected readonly noun = 'NICs'

  protected get columns(): readonly Column<GuestNic>[] {
    return columns.filter(({only}) => only === undefined || only === this.guestType)
  }

  protected async rowsOf(guest: Guest) {
    return (await this.use(NicService)).list(guest)
  }
}
