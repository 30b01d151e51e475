import {Flags} from '@oclif/core'
import {ok} from 'neverthrow'
import * as z from 'zod/mini'
import {balloonValue, machineValue, OS_TYPES, SCSI_CONTROLLERS} from '../../domain/create/vm-hardware.js'
import {DISK_FORMATS} from '../../domain/device/disk-spec.js'
import {textFlag, textsFlag} from '../flags.js'
import {openChoiceFlag} from '../open-choices.js'
import {keyOption} from './access-flags.js'
import {cloudInitFlags, cloudInitOptions} from './cloud-init-flags.js'
import {specField} from './description-file.js'
import {bootOptions, creationFlags, guestOptions} from './guest-options.js'
import {asIs, count, disk, toFileFields, toFlags, inGroup, list, memory, only, option, text, yesNo} from './options.js'

const asNumber = (value: boolean | number | string) => asIs(typeof value === 'boolean' ? Number(value) : value)

export const vmOptions = {
  ...guestOptions,
  ...bootOptions(asNumber),
  ...inGroup('SOURCE', {
    iso: text('Install from this ISO image: a file name on a storage, a volume ID, a local path or a URL.', 'FILE|URL'),
    image: text('Import this disk image, given like --iso. Both unpack .xz, .gz, .bz2 and .zst.', 'FILE|URL'),
    'image-storage': text('Storage to download the image to.', 'STORAGE'),
    checksum: text('Verify the image against this checksum, e.g. sha256:9f86d0….', 'ALGORITHM:DIGEST'),
    empty: only('Create the VM with an empty disk and no operating system.'),
  }),
  ...inGroup('HARDWARE', {
    'os-type': option(
      openChoiceFlag(
        'Guest operating system, which determines the hardware defaults. Default: detected from the ISO file name, otherwise l26 (Linux).',
        OS_TYPES,
      ),
      specField.text,
      {send: asIs},
    ),
    machine: text('QEMU machine type: q35, i440fx or a specific version of either. Default: q35.', 'MACHINE', {
      send: machineValue,
    }),
    firmware: option(
      Flags.string({
        aliases: ['bios'],
        description: 'Firmware type; uefi also adds an EFI disk.',
        options: ['bios', 'uefi'] as const,
      }),
      z.optional(z.enum(['bios', 'uefi'])),
      {api: 'bios'},
    ),
    'secure-boot': yesNo('Enroll the Secure Boot keys. Default: on for Windows.'),
    tpm: only('Add a TPM 2.0 device. Default: on for Windows 11.'),
    cpu: text('CPU type, e.g. host. Default: x86-64-v2-AES.', 'TYPE', {send: asIs}),
    cores: count("Number of CPU cores. Default: the template's, or 2.", {max: 128}),
    sockets: count('Number of CPU sockets.', {max: 4}, {send: asIs}),
    numa: yesNo('Enable NUMA.', {send: asNumber}),
    memory: memory("Amount of memory. Default: the template's, or 2GiB."),
    balloon: text('Minimum memory for ballooning, e.g. 1GiB, or "off".', 'SIZE|off', {
      send: balloonValue,
    }),
    'disk-size': disk('Boot disk size. Default: that of the template or image.'),
    'disk-format': option(
      Flags.string({
        description: 'Format of the disks on a file-based storage. Default: qcow2, or that of the template.',
        options: DISK_FORMATS,
      }),
      z.optional(z.enum(DISK_FORMATS)),
      {},
    ),
    disk: list(
      'Add a disk, e.g. local-lvm:32GiB,ssd,discard,iothread. Other disk options include bus=sata, slot=scsi3 and import=VOLUME. Use "none" for no disk',
      'DISK',
      {key: 'disks', api: String.raw`(?:ide|sata|scsi|virtio)\d+`},
    ),
    net: list(
      'Define a network interface, e.g. bridge=vmbr0,vlan=20,model=virtio,firewall. The first one is net0, also in a clone. Use "none" for no network',
      'NET',
      {
        key: 'nets',
        api: String.raw`net\d+`,
      },
    ),
    bridge: text('Default bridge for the network interfaces.', 'BRIDGE'),
    vlan: text('VLAN tag of the first network interface.', 'TAG'),
    'nic-model': text('Model of the first network interface, e.g. virtio or e1000.', 'MODEL'),
    mac: text('MAC address of the first network interface. Default: a random one.', 'ADDRESS'),
    boot: option(
      Flags.custom<string[]>({parse: async (keys) => keys.split(/[,;\s]+/)})({
        description: 'Boot order, e.g. scsi0,net0. The words disk, cdrom and net name the first device of a kind.',
        helpValue: 'DEVICE,…',
      }),
      specField.list,
      {},
    ),
    scsihw: option(
      openChoiceFlag('SCSI controller model. Default: virtio-scsi-single.', SCSI_CONTROLLERS),
      specField.text,
      {send: asIs},
    ),
    vga: text('Display type: std, virtio, qxl, serial0 or none.', 'DISPLAY', {send: asIs}),
    serial: yesNo('Add a serial port for a text console. Default: on with --image.'),
    agent: yesNo('Enable the QEMU guest agent, which must be installed in the VM.', {
      send: (on: boolean) => ok(on ? '1' : '0'),
    }),
  }),
}

export const cloudInitKeys = {...cloudInitOptions, ...keyOption}

export const vmFlags = {
  ...toFlags(vmOptions),
  set: textsFlag('Set any other Proxmox VE option, e.g. hotplug=disk,network; repeatable.', 'KEY=VALUE', 'HARDWARE'),
  cdrom: textsFlag('Add a CD-ROM drive with this ISO image, given like --iso; repeatable.', 'FILE|URL', 'SOURCE'),
  download: Flags.boolean({
    allowNo: true,
    default: true,
    description: 'Build a missing template from the cloud image with the same name.',
    helpGroup: 'SOURCE',
  }),
  // A guest file has no such key, so that it cannot send a local file to the server.
  'user-data': textFlag(
    'Start the VM with this cloud-config file or script, or - for stdin, and wait for cloud-init.',
    'FILE',
    'CLOUD-INIT',
  ),
  ...cloudInitFlags,
  ...creationFlags,
}

/** The format of a VM in a file; sizes are in bytes. */
export const vmSpec = z.strictObject({
  kind: z.optional(z.enum(['vm'])),
  name: specField.text,
  template: specField.text,
  ...toFileFields(vmOptions),
  options: z.optional(z.record(z.string(), z.union([z.string(), z.number(), z.boolean()]))),
  cloudInit: z.optional(z.strictObject(toFileFields(cloudInitKeys))),
})

export type VmOptions = z.infer<typeof vmSpec>
