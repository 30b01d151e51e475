import {netOptions} from '../device/nics.js'
import type {GuestType} from '../guest.js'
import {parseNics} from '../guest/address.js'
import {homelab, prose, type Advice, type Prose} from '../text/advice.js'
import {isTrueWord} from '../text/property-string.js'

/** A planned clone, or a guest that is restored beside its original. */
export interface GuestCopy {
  readonly type: GuestType
  readonly name: string
  /** The configuration of the source. */
  readonly config: Readonly<Record<string, unknown>>
  /** The options that the copy gets in addition, or instead. */
  readonly overrides: Readonly<Record<string, unknown>>
}

interface CopiedAddress {
  /** In CIDR notation. */
  readonly address: string
  /** The command that makes the address dynamic. */
  readonly command: Advice
  readonly warning: Prose
}

/** The static IP addresses that a copy inherits on connected NICs. Addresses that are set inside the guest are unknown. */
export function copiedAddresses({config, name, overrides, type}: GuestCopy): CopiedAddress[] {
  const inherited = new Set(parseNics(type, config).flatMap(({addresses}) => addresses))
  const merged = {...config, ...overrides}
  const withoutBoot = isTrueWord(config['onboot']) ? ', and will not start at boot' : ''
  const atBoot = isTrueWord(merged['onboot']) ? ', and starts at boot' : withoutBoot
  // A name of only digits would select the guest with that VMID.
  const target = /^\d+$/.test(name) ? 'VMID' : name
  const copied: CopiedAddress[] = []
  for (const {addresses, net} of parseNics(type, merged)) {
    if (isTrueWord(netOptions(type, String(merged[net])).get('link_down'))) continue

    for (const address of addresses.filter((cidr) => inherited.has(cidr))) {
      const [flag, mode] = address.includes(':') ? ['--ip6', 'auto'] : ['--ip', 'dhcp']
      const command =
        type === 'lxc'
          ? homelab`proxmox lxc nic set ${target} ${net} ${flag} ${mode}`
          : homelab`proxmox vm cloudinit set ${target} ${flag} ${net}=${mode}`
      const warning = prose`${name} inherits the static address ${address}${atBoot}. To change the address: ${command}`
      copied.push({address, command, warning})
    }
  }

  return copied
}
