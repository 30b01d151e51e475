import {dictionary} from '../dictionary.js'
import {homelab, mapText, prose, type Prose} from '../text/advice.js'
import {isWindows, type PlannedDevices} from './devices.js'
import type {ImporterWarning, SourceVm} from './metadata.js'
import type {ImportSource} from './source.js'

/** What each warning of the importer means, and what to do about it. */
const EXPLANATIONS = dictionary<(key: string, value: string) => Prose>({
  'cdrom-image-ignored': (key) =>
    prose`the CD-ROM drive ${key} will be empty. If the VM needs its ISO image, upload it with "${homelab`proxmox iso upload`}" and attach it`,
  'efi-state-lost': () =>
    'the UEFI boot entries and Secure Boot keys are not imported. If the VM does not boot, add its boot loader in the firmware menu (press Esc at start-up)',
  'nvme-unsupported': (key) =>
    `the NVMe disk ${key} becomes a SCSI disk. Make sure that the guest has a driver for the controller, and mounts file systems by UUID or label`,
  'ova-needs-extracting': () =>
    'each disk is extracted from the OVA file to temporary space first. To choose the storage for that, use --working-storage',
  'ovmf-with-lsi-unsupported': (_key, value) =>
    `UEFI cannot boot from an LSI controller, so the SCSI controller becomes ${value}. Disks that stay on SCSI need its driver in the guest`,
  'serial-port-socket-only': (key) =>
    `the serial port ${key} becomes a socket for "vm console". Its file, network or hardware connection is lost`,
})

function explain({key, type, value}: ImporterWarning): Prose {
  const known = EXPLANATIONS[type]?.(key ?? '', value ?? '')
  const about = [key, value].filter((part) => part !== undefined).join('=')
  return (
    known ??
    `the importer reports "${type}"${about === '' ? '' : ` for ${about}`}, which homelab does not know. Check the settings of the VM before you start it`
  )
}

/** Explains the warnings of the importer, and everything else in which the new VM differs from its source. */
export function importWarnings(vm: SourceVm, {disks}: PlannedDevices): Prose[] {
  const warnings = vm.warnings.map((warning) => explain(warning))
  for (const setting of vm.ignored) {
    warnings.push(
      `ignoring the setting ${setting}, which is unknown, invalid or unsafe. If you need it, set it after the import`,
    )
  }

  for (const {sizeBytes, slot, sourceSlot} of disks) {
    if (sizeBytes === undefined) {
      warnings.push(`the size of ${slot} is unknown. Check the free space of its storage yourself`)
    }

    if (slot !== sourceSlot) {
      warnings.push(`${sourceSlot} becomes ${slot}, because Windows with UEFI boots from SATA without extra drivers`)
    } else if (isWindows(vm) && slot.startsWith('scsi')) {
      warnings.push(`Windows may lack a driver for the SCSI controller of ${slot}. If so, attach the disk to SATA`)
    }
  }

  // A line break from the source could forge further lines of the plan.
  return warnings.map((warning) => mapText(warning, (text) => text.replaceAll(/\s+/g, ' ')))
}

/** What the importer drops without a warning (docs/proxmox/files.md, "Importing VMs"). */
export function silentDrops({kind}: Pick<ImportSource, 'kind'>): string[] {
  const settings = kind === 'esxi' ? 'snapshots' : 'MAC addresses, OVF properties'
  return [
    `Not imported: networks and VLANs, ${settings}, the TPM, and USB and PCI devices.`,
    'If the guest uses a TPM to unlock its disks, as BitLocker does, have the recovery key ready.',
    'The importer skips disks that it cannot locate, without a warning. Compare the list of disks with the original.',
  ]
}
