import type {Result} from 'neverthrow'
import {cloneOptions} from '../create/vm-clone.js'
import type {VmHardware} from '../create/vm-hardware.js'
import {defined} from '../defined.js'
import type {Failure} from '../failure.js'
import type {CloudInitSpec} from '../guest-config/cloud-init.js'
import type {GuestOptions} from '../guest-config/options.js'
import {withoutMac} from './carry-over.js'

/** The network of a template while it is booted. Other settings in these fields are ignored. */
export interface BootNetwork {
  readonly bridge?: string | undefined
  readonly hardware: Pick<VmHardware, 'firstNic' | 'nets' | 'options'>
  readonly cloudInit: CloudInitSpec
}

const NETWORK_KEY = /^(?:net\d+|ipconfig\d+|nameserver|searchdomain)$/

/**
 * The options that connect a VM to this network, with MAC addresses of its own. Fails with `usage` for an invalid
 * address.
 * @param previous configuration of the template to replace. Its NIC and DNS server are the defaults, but not its
 * address, which a clone may be using
 */
export function bootNetworkOptions(
  {bridge, cloudInit, hardware: {firstNic, nets, options}}: BootNetwork,
  config: Readonly<Record<string, unknown>>,
  previous: Readonly<Record<string, unknown>> = {},
): Result<GuestOptions, Failure> {
  const inherited = defined({net0: previous['net0'], nameserver: previous['nameserver']})
  const hardware = {disks: [], nets, options, ...defined({firstNic})}
  return cloneOptions({hardware, cloudInit, creation: defined({bridge})}, {...config, ...inherited}).map((changes) => {
    const network = Object.entries({...inherited, ...changes}).filter(([key]) => NETWORK_KEY.test(key))
    return Object.fromEntries(network.map(([key, value]) => [key, withoutMac(String(value))]))
  })
}

/** Returns a configuration whose network options are replaced by those in `options`. */
export function withNetworkOf(
  options: GuestOptions,
  config: Readonly<Record<string, unknown>>,
): Record<string, unknown> {
  return Object.fromEntries([
    ...Object.entries(config).filter(([key]) => !NETWORK_KEY.test(key)),
    ...Object.entries(options).filter(([key]) => NETWORK_KEY.test(key)),
  ])
}
