import * as z from 'zod/mini'
import {optional} from '../../../domain/described.js'
import {text} from '../../core/settings/fields.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import type {GuestCheck} from '../../monitoring/checks/guest.js'
import {fromHypervisor, missingUpdateHost, type ServiceKind} from '../service-kind.js'
import {esxiGuest, esxiLimitations} from './hypervisor.js'
import {ESXI_BACKUP_MODES, esxiHostname} from './settings.js'

/** A virtual machine on an ESXi host. */
export const esxi: ServiceKind = {
  type: 'esxi',
  description:
    'A virtual machine on an ESXi 7 or 8 host (experimental). The backup of an ESXi VM contains its disks, its `.vmx` file and its NVRAM. The built-in health check tests that the VM is running.',
  settings: {
    esxi_host: optional(text, 'Name of the entry in `esxi_hosts` on which the VM runs. Default: the only entry.'),
    vm: optional(text, 'Name of the VM on its ESXi host. Default: the name of the service.'),
    uuid: optional(
      z.string().check(z.regex(/^[\da-fA-F]{8}(?:-[\da-fA-F]{4}){3}-[\da-fA-F]{12}$/)),
      'BIOS UUID of the ESXi VM. With `uuid`, the autopilot finds the VM after a rename, and among VMs with the same name.',
    ),
    backup_mode: optional(
      z.enum(ESXI_BACKUP_MODES),
      'How a running ESXi VM is backed up. `snapshot` is crash-consistent, `quiesce` first lets VMware Tools flush the filesystems, and `shutdown` keeps the VM off during the backup.',
      'snapshot',
    ),
    restore_datastore: optional(
      text,
      'ESXi datastore for restored VMs and for the VMs of restore tests. Default: the original datastore of each disk.',
    ),
  },
  withoutFiles: 'to back up files, add a second service of type generic',
  read: ({esxi: vm}: Pick<ServiceSettings, 'esxi'>) => (vm === undefined ? {} : {esxi: vm}),
  missing: (settings) => missingUpdateHost(settings, 'VM'),
  checks({esxi: vm}) {
    if (vm === undefined) return []

    const findProblem: GuestCheck['findProblem'] = async (autopilot, signal) => {
      const {findVmProblem} = await import('./health.js')
      return findVmProblem(vm, autopilot, signal)
    }

    return [{type: 'guest', guest: vm.vm, server: esxiHostname(vm.host), findProblem} satisfies GuestCheck]
  },
  limitations: esxiLimitations,
  ...fromHypervisor(esxiGuest),
}
