import type {ResultAsync} from 'neverthrow'
import {defined} from '../../domain/defined.js'
import type {Failure} from '../../domain/failure.js'
import type {CloudInitSpec} from '../../domain/guest-config/cloud-init.js'
import type {Secret} from '../../domain/text/secret.js'
import {accessFlags, readAccess, type AccessFlags, type AccessInput} from './access-flags.js'
import {toFlags, inGroup, list, text, typedOptions, yesNo, type toFileFields} from './options.js'

export const cloudInitOptions = inGroup('CLOUD-INIT', {
  user: text('Name of the cloud-init user account that gets the SSH keys and the password.', 'NAME', {api: 'ciuser'}),
  ip: list(
    'IPv4 address in CIDR notation, or dhcp. Can include the interface and gateway, e.g. net1=192.0.2.5/24,gw=192.0.2.1',
    'ADDRESS',
    {
      api: String.raw`ipconfig\d+`,
    },
  ),
  gateway: text('IPv4 gateway. With several --ip, add ,gw=ADDRESS to each instead.', 'ADDRESS'),
  ip6: list('IPv6 address in CIDR notation, dhcp or auto (SLAAC). Same syntax as --ip', 'ADDRESS'),
  gateway6: text('IPv6 gateway. With several --ip6, add ,gw6=ADDRESS to each instead.', 'ADDRESS'),
  dns: list('IP addresses of the DNS servers', 'ADDRESS[,ADDRESS]', {api: 'nameserver'}),
  search: text('DNS search domain.', 'DOMAIN', {key: 'searchDomain', api: 'searchdomain'}),
  cicustom: list('Use a custom cloud-init file, e.g. user=local:snippets/web.yml', 'KIND=VOLUME', {key: 'custom'}),
  upgrade: yesNo('Upgrade packages on first boot.', {api: 'ciupgrade'}),
})

/** Cloud-init flags of `cloudinit set` and of commands that create VMs. */
export const cloudInitFlags = {...toFlags(cloudInitOptions), ...accessFlags('CLOUD-INIT', "the user's password")}

/** The settings that the flags give. Fails the type check if a flag has no counterpart in `CloudInitSpec`. */
type FlagSettings = Pick<CloudInitSpec, keyof ReturnType<typeof toFileFields<typeof cloudInitOptions>>>

/** The requested settings. The password is separate, because it is sent as `cipassword`. */
export interface CloudInitRequest {
  readonly spec: CloudInitSpec
  readonly password?: Secret
}

/**
 * Reads the settings from the flags, and the keys and password from the sources that they name. Fails like
 * `readAccess`.
 */
export function readCloudInit(flags: AccessFlags, input: AccessInput): ResultAsync<CloudInitRequest, Failure> {
  const settings: FlagSettings = typedOptions(cloudInitOptions, {...flags})
  return readAccess(flags, input).map(({password, sshKeys}) => ({
    spec: {...settings, ...defined({sshKeys})},
    ...defined({password}),
  }))
}
