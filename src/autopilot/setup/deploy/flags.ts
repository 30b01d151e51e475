import {Flags} from '@oclif/core'
import {containerFlags} from '../../../cli/create/container-options.js'
import {confirmFlags, diskSizeFlag, dryRunFlag, textFlag, waitFlags} from '../../../cli/flags.js'

const {bridge, cores, gateway, ip, mount, node, storage, vlan, vmid} = containerFlags
const memory = {...containerFlags.memory, description: 'Memory size, e.g. 4GiB. Default: 2GiB.'}
const disk = diskSizeFlag({description: 'Size of the root disk, e.g. 32GiB. Default: 8GiB.'})

/** The `deploy` flags that configure the new container. */
export const CONTAINER_FLAGS = {bridge, cores, disk, gateway, ip, memory, mount, node, storage, vlan, vmid}

export const deployFlags = {
  ...CONTAINER_FLAGS,
  template: textFlag('Container template. Default: the latest Debian template.', 'TEMPLATE'),
  program: textFlag(
    'Path to the standalone homelab binary for Linux amd64. Default: the running binary, the file of the last deployment if neither it nor the version of homelab has changed, or a new build in a clone.',
    'FILE',
  ),
  adopt: Flags.integer({
    description:
      'Trust the existing container with this VMID to run the autopilot. Needed once after you restore the container from a backup. If this machine has no config file, it gets that of the container.',
    helpValue: 'VMID',
  }),
  kit: textFlag(
    'Recovery kit for a restored container that has lost its secrets. They come from the kit, or from an encrypted recovery bundle that it opens.',
    'FILE',
  ),
  'allow-missing': Flags.boolean({
    description:
      'Deploy to such a container even without the signing key, or without a recovery bundle that cannot be read.',
  }),
  tls: Flags.boolean({
    allowNo: true,
    default: true,
    description: 'Serve the dashboard over HTTPS, with a self-signed certificate. Use --no-tls behind a reverse proxy.',
  }),
  remove: Flags.boolean({
    description: 'Delete the autopilot container, its API token and its SSH key. A stopped container is kept.',
  }),
  'delete-backups': Flags.boolean({
    description: 'With --remove, delete the autopilot container even if it holds backups.',
  }),
  timeout: waitFlags.timeout,
  'poll-interval': waitFlags['poll-interval'],
  ...dryRunFlag,
  ...confirmFlags,
}
