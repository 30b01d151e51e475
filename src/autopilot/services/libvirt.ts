import {ok, type Result} from 'neverthrow'
import * as z from 'zod/mini'
import {fail, type Failure} from '../../domain/failure.js'
import {CHECK_OFF, DEFINE, DOMAIN_POWER, domainPaths, FREEZE, runVirsh, THAW} from '../programs/libvirt.js'
import type {Programs} from '../programs/program.js'
import {optional} from '../../domain/described.js'
import {path} from '../settings/fields.js'
import type {ServiceSettings} from '../settings/settings.js'
import {DomainSnapshots} from '../updates/domains.js'
import {hostUpdater} from '../updates/hosts.js'
import type {Fields, ServiceKind} from './kind.js'
import {fileSettings} from './paths.js'

interface DomainService extends ServiceSettings {
  readonly domain: string
}

const {host, post, pre} = fileSettings

/** A virtual machine of libvirt. */
export const libvirt: ServiceKind = {
  type: 'libvirt',
  description:
    'A libvirt virtual machine. The backup of a libvirt VM contains the domain definition, the disks and the UEFI variables. The built-in health check tests that the VM is running.',
  settings: {
    domain: optional(
      z.string().check(z.regex(/^[^\s/-][^\s/]*$/)),
      'Name of the libvirt domain, as `virsh list` shows it. Default: the name of the service.',
    ),
    backup_paths: optional(
      z.array(path),
      'Additional folders into which an in-place restore may write the disks of a libvirt VM. Set `backup_paths` to restore a deleted libvirt VM whose disks were outside `/var/lib/libvirt`.',
    ),
    host,
    post,
    pre,
  },
  withoutFiles: 'add a second service of type generic',
  read: ({domain, name}) => ({domain: String(domain ?? name)}),
  missing({update}) {
    const {host: address, strategy} = Object(update) as Fields
    return update === undefined || address !== undefined || strategy === 'plugin'
      ? []
      : [{path: ['update', 'host'], remedy: 'add the address of the VM for SSH, e.g. root@nas'}]
  },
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
    read: (name) => ({name, nameSetting: 'domain'}),
  },
  power: (change, service, {programs}) => runVirsh(DOMAIN_POWER[change], service, programs),
  async updater(service, update, autopilot) {
    const snapshots = update.snapshot ? new DomainSnapshots(service, autopilot.programs) : undefined
    return ok(hostUpdater(service, update, autopilot, autopilot.signal, snapshots))
  },
  files: {
    paths: domainPaths,
    async restorable(service, programs) {
      // The definition of the virtual machine names its disks. Without it, only the usual folders and those of the file are known.
      const disks = (await domainPaths(service, programs)).unwrapOr([])
      return ok([...disks, ...service.paths, '/etc/libvirt/qemu', '/var/lib/libvirt'])
    },
    foreignHint: ({name}) =>
      `If its disks belong there, add the folder to backup_paths of ${name}. To look at the backup: --to DIR`,
    freeze: (service, programs) => run(FREEZE, service, programs),
    thaw: (service, programs) => run(THAW, service, programs),
    async beforeRestore(service, programs) {
      const ready = await run(CHECK_OFF, service, programs)
      return ready.isOk()
        ? ready
        : fail('refused', `cannot replace the disks of ${service.name}: ${ready.error.message}`, {
            hint: `Shut it down first: homelab autopilot stop ${service.name}`,
          })
    },
    afterRestore: (service, programs) => run(DEFINE, service, programs),
  },
}

async function run(script: string, service: ServiceSettings, programs: Programs): Promise<Result<void, Failure>> {
  return (await runVirsh(script, service, programs)).map(() => undefined)
}
