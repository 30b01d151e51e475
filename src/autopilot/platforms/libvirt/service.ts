import {posix} from 'node:path'
import {okAsync, ResultAsync} from 'neverthrow'
import * as z from 'zod/mini'
import {optional} from '../../../domain/described.js'
import {path} from '../../core/settings/fields.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import {fileSettings} from '../files/settings.js'
import {fromHypervisor, missingUpdateHost, type ServiceKind} from '../service-kind.js'
import {domainFiles} from './capture.js'
import {libvirtGuest} from './hypervisor.js'
import {UPDATE_OVERLAYS} from './overlays.js'
import {domainOf, runOfTestGuest} from './virsh.js'

interface DomainService extends ServiceSettings {
  readonly domain: string
}

const {host, post, pre} = fileSettings

/** The service type for a libvirt virtual machine. */
export const libvirt: ServiceKind = {
  type: 'libvirt',
  description:
    'A libvirt virtual machine. The backup of a libvirt VM contains the domain definition, the disks, the UEFI variables and the TPM state. The built-in health check tests that the VM is running.',
  settings: {
    domain: optional(
      z.string().check(z.regex(/^[^\s/-][^\s/]*(?: +[^\s/]+)*$/)),
      'Name of the libvirt domain, as `virsh list` shows it. Default: the name of the service.',
    ),
    backup_paths: optional(
      z.array(path),
      'Additional folders for the restored disks of a libvirt VM. To restore a deleted VM in place, list its disk folders here, unless they are in `/var/lib/libvirt` or `/mnt/user/domains`. Restore tests and restores under a new name use the first folder in the list.',
    ),
    host,
    post,
    pre,
  },
  withoutFiles: 'to back up files, add a second service of type generic',
  read: ({backup_paths: folders, domain, name}) => ({
    domain: String(domain ?? name),
    paths: [],
    // Each disk is a source of its own, and a name pattern would match only below a source.
    volatile: [`/**/${UPDATE_OVERLAYS}`],
    ...(Array.isArray(folders) && {restorePaths: folders.map((folder) => posix.resolve(String(folder)))}),
  }),
  missing: (settings) => missingUpdateHost(settings, 'VM'),
  checks: ({domain}: DomainService) => [
    {
      type: 'command',
      command: ['virsh', '--connect', 'qemu:///system', 'domstate', '--domain', domain],
      outputs: ['running'],
    },
  ],
  finder: {
    script: `if command -v virsh >/dev/null; then
  virsh --connect qemu:///system --quiet list --all --name | sed '/^ *$/d; s/^/libvirt /' || exit
fi`,
    read: (name) => okAsync(runOfTestGuest(name) === undefined ? [{name, nameSetting: 'domain'}] : []),
  },
  limitations: (service, {programs}) =>
    ResultAsync.fromSafePromise(import('./limitations.js')).andThen(({domainLimitations}) =>
      domainLimitations(domainOf(service, programs)),
    ),
  ...fromHypervisor(libvirtGuest),
  layout: domainFiles,
}
