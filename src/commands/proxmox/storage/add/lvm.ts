import {Flags} from '@oclif/core'
import {textFlag} from '../../../../cli/flags.js'
import {StorageAddCommand} from '../../../../cli/storage/add-command.js'
import {addFlags, chainFlag, sharedFlag} from '../../../../cli/storage/flags.js'

export default class StorageAddLvm extends StorageAddCommand {
  static override summary = 'Add an LVM volume group as storage.'
  static override description = `LVM allocates the full size of each disk when the disk is created.

Pass --shared if several nodes can access the volume group, for example over iSCSI or a SAN. Use --base to create the volume group on a LUN of an existing iSCSI storage.`
  static override examples = [
    '<%= config.bin %> <%= command.id %> fast --vgname fast --nodes pve1',
    '<%= config.bin %> <%= command.id %> san-disks --vgname san --base san:0.0.1.scsi-360014051 --shared',
  ]

  static override flags = {
    vgname: Flags.string({description: 'Name of the volume group.', helpValue: 'NAME', required: true}),
    base: textFlag('Create the volume group on this volume of an iSCSI storage.', 'VOLUME'),
    saferemove: Flags.boolean({description: 'Wipe deleted disks by overwriting them with zeros.'}),
    'saferemove-throughput': Flags.string({
      description: 'Maximum speed for wiping deleted disks, in bytes per second.',
      helpValue: 'BYTES',
      dependsOn: ['saferemove'],
    }),
    'saferemove-stepsize': Flags.string({
      description: 'Step size in MiB for wiping deleted disks. Setting the step size requires Proxmox VE 9.1 or later.',
      options: ['1', '2', '4', '8', '16', '32'],
      dependsOn: ['saferemove'],
    }),
    'tagged-only': Flags.boolean({description: 'Use only logical volumes that are tagged pve-vm-VMID.'}),
    ...addFlags('lvm'),
    ...sharedFlag,
    ...chainFlag,
  }

  protected readonly type = 'lvm'
}
