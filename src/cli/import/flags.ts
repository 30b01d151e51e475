import {Flags, type Interfaces} from '@oclif/core'
import {alwaysWaitFlags, dryRunFlag, nativeFlag, textFlag, textsFlag, warningsFlag, confirmFlags} from '../flags.js'
import {memoryCeilingFlag, overcommitFlag, vmidFlag} from '../placement-flags.js'

/** Default for `--timeout`. ESXi sends thin disks at their full size, at about 100 MB/s. */
export const IMPORT_TIMEOUT_MS = 24 * 60 * 60 * 1000

export const importFlags = {
  name: textFlag('Name of the new VM. Default: the name of the original, reduced to a DNS name.', 'NAME'),
  node: textFlag('Node to create the VM on. Default: chosen automatically.', 'NODE'),
  vmid: vmidFlag({
    description: 'VMID of the new VM, or a range such as 2000-2999 for its first free one. Default: a free VMID.',
  }),
  pool: textFlag('Add the VM to this resource pool.', 'POOL'),
  storage: textFlag('Storage for the disks. Default: the disk pool with the most free space.', 'STORAGE'),
  disk: textsFlag('Put one disk of the original on another storage, e.g. scsi1=nas; repeatable.', 'SLOT=STORAGE'),
  bridge: textFlag('Connect all NICs that have no --net to this bridge.', 'BRIDGE'),
  net: textsFlag(
    'Connect one NIC, e.g. net0=vmbr0,vlan=20 or net0=vmbr0,model=virtio. To leave a NIC out, use net1=none; repeatable.',
    'SLOT=SPEC',
  ),
  unique: Flags.boolean({description: 'Generate new MAC addresses and a new SMBIOS UUID instead of keeping them.'}),
  'allow-duplicate': Flags.boolean({description: 'Allow a name or MAC address that another guest already uses.'}),
  'if-not-exists': Flags.boolean({
    dependsOn: ['name'],
    description: 'Succeed without importing if the VM of --name already exists.',
    exclusive: ['print-native'],
  }),
  start: Flags.boolean({description: 'Start the VM after its disks are verified.'}),
  checksum: textFlag('Expected checksum of a local or downloaded OVA file.', 'ALGORITHM:DIGEST', 'OVA'),
  'image-storage': textFlag(
    'Storage to upload or download the OVA file to. Default: local, or another storage with the "import" content type.',
    'STORAGE',
    'OVA',
  ),
  'working-storage': textFlag(
    'File-based storage to extract the disks of an OVA file on. Default: the one with the most free space.',
    'STORAGE',
    'OVA',
  ),
  ...overcommitFlag,
  ...memoryCeilingFlag,
  ...alwaysWaitFlags,
  timeout: {
    ...alwaysWaitFlags.timeout,
    description:
      'Maximum time to wait for the import. On timeout, the command exits with code 124 and the task keeps running. Default: 24h.',
  },
  ...confirmFlags,
  ...dryRunFlag,
  ...nativeFlag,
  ...warningsFlag,
}

export type ImportFlags = Interfaces.InferredFlags<typeof importFlags>
