import {Flags} from '@oclif/core'
import * as z from 'zod/mini'
import {timeZoneValue} from '../../domain/create/container-setup.js'
import {wholeMib} from '../../domain/create/memory.js'
import {memoryFlag, textFlag, textsFlag} from '../flags.js'
import {variableFlags} from '../guest-config/variable-flags.js'
import {accessFlags, keyOption} from './access-flags.js'
import {specField} from './description-file.js'
import {bootOptions, creationFlags, guestOptions} from './guest-options.js'
import {asIs, count, disk, toFileFields, toFlags, inGroup, list, memory, only, option, text, yesNo} from './options.js'

export const containerOptions = {
  ...guestOptions,
  ...bootOptions(asIs),
  ...inGroup('SOURCE', {
    oci: text(
      'Create the container from an OCI image, e.g. docker.io/library/nginx:1.27. The default tag is latest. Requires Proxmox VE 9.1 or later.',
      'REFERENCE',
    ),
    pull: only('Pull the OCI image even if it is stored. The tag latest is always pulled.'),
    download: yesNo('Download the template if it is not on any storage yet. Default: on.'),
    'template-storage': text('Storage to download the template or OCI image to.', 'STORAGE'),
  }),
  cores: count('Number of CPU cores. Default: all cores of the node.', {max: 8192}),
  memory: memory('Amount of memory. Default: 512MiB, unless cloned.'),
  swap: option(memoryFlag({description: 'Amount of swap, e.g. 512MiB, or 0 for none.'}), specField.memoryOrNone, {
    send: (bytes: number) => wholeMib(bytes, 'swap'),
  }),
  'disk-size': disk('Size of the root disk. Default: 8GiB, unless cloned.', {exclusive: ['rootfs']}),
  rootfs: text('Storage, size and options of the root disk, e.g. local-lvm:16GiB,mountoptions=noatime.', 'DISK'),
  mount: list('Add a mount point, e.g. local-lvm:32GiB,mp=/data,backup', 'DISK', {
    key: 'mounts',
    api: String.raw`mp\d+`,
  }),
  privileged: only('Create a privileged container, whose root user is also root on the node.'),
  nesting: yesNo('Enable nesting, which systemd needs. Default: on for unprivileged containers.'),
  feature: list('Enable container features, e.g. fuse or keyctl=1,mount=nfs (needs SSH)', 'FEATURE', {
    key: 'features',
    api: 'features',
  }),
  timezone: text("Time zone, e.g. Europe/Berlin, or host to use the node's.", 'ZONE', {send: timeZoneValue}),
  ...inGroup('NETWORK', {
    net: list(
      'Define a network interface in one value, e.g. name=eth0,bridge=vmbr1,ip=dhcp. The first one is net0, also in a clone. Use "none" for no network',
      'NET',
      {
        key: 'nets',
        api: String.raw`net\d+`,
      },
    ),
    bridge: text('Default bridge for the network interfaces.', 'BRIDGE'),
    vlan: text('VLAN tag of the network interface.', 'TAG'),
    mac: text('MAC address of the network interface.', 'MAC'),
    ip: text('IPv4 address in CIDR notation, or dhcp. Default: dhcp.', 'CIDR'),
    gateway: text('IPv4 gateway.', 'ADDRESS'),
    ip6: text('IPv6 address in CIDR notation, auto (SLAAC) or dhcp.', 'CIDR'),
    gateway6: text('IPv6 gateway.', 'ADDRESS'),
    firewall: only('Enable the Proxmox VE firewall on the network interface.'),
    dns: list("DNS servers to use instead of the node's", 'ADDRESS[,ADDRESS]', {
      api: 'nameserver',
      send: (servers: string[]) => asIs(servers.flatMap((list) => list.split(/[\s,]+/)).join(' ')),
    }),
    search: text('DNS search domain.', 'DOMAIN', {key: 'searchDomain', api: 'searchdomain', send: asIs}),
  }),
}

export const containerFlags = {
  ...toFlags(containerOptions),
  set: textsFlag('Set any other Proxmox VE option, e.g. dev0=/dev/net/tun; repeatable.', 'KEY=VALUE'),
  ...variableFlags,
  'no-net': Flags.boolean({
    description: 'Create the container without a network interface.',
    helpGroup: 'NETWORK',
    exclusive: ['net', 'ip', 'ip6', 'bridge'],
  }),
  // A guest file has no such key, so that it cannot send a local file to the server.
  'user-data': textFlag(
    'Start the container and run this script in it once as root, or - for stdin (needs SSH).',
    'SCRIPT',
  ),
  ...accessFlags('ACCESS', 'the root password'),
  ...creationFlags,
}

/** The format of a container in a file; sizes are in bytes. */
export const containerSpec = z.strictObject({
  kind: z.optional(z.enum(['lxc'])),
  name: specField.text,
  template: specField.text,
  ...toFileFields({...containerOptions, ...keyOption}),
})

export type ContainerOptions = z.infer<typeof containerSpec>
