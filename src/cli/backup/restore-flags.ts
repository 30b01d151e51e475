import {Flags} from '@oclif/core'
import {err, ok, type Result} from 'neverthrow'
import type {ContextSettings} from '../../config/configuration.js'
import {parseStorageMap} from '../../domain/backup/restore-plan.js'
import {defined} from '../../domain/defined.js'
import {fail, type Failure} from '../../domain/failure.js'
import {splitVmid} from '../../domain/guest/vmid.js'
import {MIB} from '../../domain/units.js'
import type {GuestRestoreRequest} from '../../services/backup/restore-request.js'
import {bandwidthFlag, countFlag, duplicateFlag, memoryFlag, textFlag, textsFlag} from '../flags.js'
import type {FlagValues} from '../list-command.js'
import {memoryCeilingFlag, newGuestPlacement, overcommitDataFlag, vmidFlag} from '../placement-flags.js'

export const restoreFlags = {
  as: textFlag('Name of a new guest to create from the backup.', 'NAME'),
  vmid: vmidFlag({
    description: 'Unused VMID for the restored guest, or a range such as 2000-2999 for its first free one.',
    exclusive: ['in-place'],
  }),
  'keep-identity': Flags.boolean({
    description: 'Keep the name, MAC addresses and network under a free VMID, or the one in --vmid.',
    exclusive: ['in-place'],
  }),
  ...duplicateFlag,
  'in-place': Flags.boolean({
    description: 'Overwrite the original guest, after you type its name to confirm.',
  }),
  stop: Flags.boolean({
    description: 'With --in-place, stop the guest first if it is running.',
    dependsOn: ['in-place'],
  }),
  'safety-copy': Flags.boolean({
    allowNo: true,
    default: true,
    description: 'With --in-place, back up the guest before overwriting it.',
  }),
  node: textFlag('Node to restore to. Default: chosen automatically.', 'NODE'),
  ...memoryCeilingFlag,
  'backup-node': textFlag('Node that stores the backup, if several have the same volume ID.', 'NODE'),
  storage: textsFlag(
    'Storage for the restored disks, or OLD:NEW to map one storage to another; repeatable.',
    'STORAGE',
  ),
  ...overcommitDataFlag,
  start: Flags.boolean({
    allowNo: true,
    description: 'Start the guest after the restore. Default: only if it replaces a running guest.',
  }),
  live: Flags.boolean({
    description: 'Start the VM while the restore is still running. Requires Proxmox Backup Server.',
  }),
  bandwidth: bandwidthFlag({
    description: 'Limit the bandwidth per second, e.g. 50MiB. The default unit is KiB.',
  }),
  pool: textFlag('Add the restored guest to this resource pool.', 'POOL'),
  'keep-network': Flags.boolean({
    allowNo: true,
    description: 'Keep the network connected when restoring as a new guest.',
    helpGroup: 'Overrides',
  }),
  'keep-mounts': Flags.boolean({
    allowNo: true,
    description:
      'Keep the bind mounts and raw LXC options of a container (needs root@pam or SSH). By default, a new guest has no bind mounts.',
    helpGroup: 'Overrides',
  }),
  bridge: textFlag(
    'Connect all network interfaces of the restored guest to this bridge and remove their VLAN tags.',
    'BRIDGE',
    'Overrides',
  ),
  memory: memoryFlag({description: 'Amount of memory, e.g. 2GiB.', helpGroup: 'Overrides'}),
  cores: countFlag({description: 'Number of CPU cores.', helpGroup: 'Overrides', max: 8192}),
  tag: textsFlag('Give the restored guest this tag instead of the tags in the backup; repeatable.', 'TAG', 'Overrides'),
  'on-boot': Flags.boolean({
    allowNo: true,
    description: 'Start the guest when its node boots. Default: off for a new guest.',
    helpGroup: 'Overrides',
  }),
  set: textsFlag(
    'Override a configuration option of the restored guest, e.g. description=test. Not for disks; repeatable.',
    'KEY=VALUE',
    'Overrides',
  ),
}

type RestoreFlagValues = FlagValues<typeof restoreFlags>

/** Builds the restore request from the flags. Fails with `usage` for an invalid `--storage` or `--set`. */
export function restoreRequest(
  backup: string,
  flags: RestoreFlagValues,
  context: Pick<ContextSettings, 'defaults' | 'memoryCeiling' | 'nodes'>,
): Result<GuestRestoreRequest, Failure> {
  const storage = parseStorageMap(flags.storage ?? [])
  if (storage.isErr()) return err(storage.error)

  // Whether the guest keeps its identity must not depend on which VMID happens to be free.
  const {vmid, vmids} = splitVmid(flags.vmid)
  if (vmids !== undefined && flags.as === undefined && !flags['keep-identity']) {
    return fail('usage', `--vmid ${vmids.first}-${vmids.last} needs a name for the restored guest`, {
      hint: 'Add --as NAME for a new guest, or --keep-identity',
      details: {field: 'vmid'},
    })
  }

  const options: Record<string, string> = {}
  for (const pair of flags.set ?? []) {
    const [, key, value] = /^([a-z][\w-]*)=(.*)$/s.exec(pair) ?? []
    if (key === undefined || value === undefined) {
      return fail('usage', `--set: invalid value "${pair}"`, {
        hint: 'Use KEY=VALUE, e.g. --set description=test',
        details: {field: 'set', value: pair},
      })
    }

    options[key] = value
  }

  if (flags.memory !== undefined) options['memory'] = String(Math.round(flags.memory / MIB))
  if (flags.cores !== undefined) options['cores'] = String(flags.cores)
  if (flags.tag !== undefined) options['tags'] = flags.tag.flatMap((tag) => tag.split(',')).join(';')
  if (flags['on-boot'] !== undefined) options['onboot'] = flags['on-boot'] ? '1' : '0'
  return ok({
    backup,
    places: flags['backup-node'] === undefined ? {} : {node: flags['backup-node']},
    inPlace: flags['in-place'],
    allowDuplicate: flags['allow-duplicate'],
    stop: flags.stop,
    safetyCopy: flags['safety-copy'],
    live: flags.live,
    settings: {storage: storage.value, options, ...(flags.bridge !== undefined && {bridge: flags.bridge})},
    ...defined({name: flags.as, vmid}),
    ...(flags.node !== undefined && flags.node !== 'auto' && {node: flags.node}),
    ...newGuestPlacement(flags, context),
    ...defined({
      start: flags.start,
      overcommit: flags.overcommit,
      keepNetwork: flags['keep-network'],
      keepIdentity: flags['keep-identity'],
      // On another server, the path of a bind mount may hold unrelated data.
      keepMounts: flags['keep-mounts'] ?? (flags['keep-identity'] ? false : undefined),
      pool: flags.pool,
      bandwidthKib: flags.bandwidth,
    }),
  })
}
