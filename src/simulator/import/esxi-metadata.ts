import {die} from '../kernel/pve-error.js'
import type {StorageRecord} from '../kernel/state.js'
import type {World} from '../kernel/world.js'
import {driveName, esxiVms, vmxName, type EsxiVm} from './esxi-host.js'
import {addUefi, dnsCharacters, type ImportMetadata} from './metadata.js'

/**
 * Describes a VM of an `esxi` storage (docs/proxmox/files.md, "Importing VMs").
 * @throws PveError 500 if the volume is not the `.vmx` file of a VM
 */
export function esxiMetadata(world: World, storage: StorageRecord, volname: string): ImportMetadata {
  if (!volname.endsWith('.vmx')) die(`volume '${volname}' does not look like an importable vm config`)

  const vm =
    esxiVms(world, storage).find((candidate) => vmxName(candidate) === volname) ??
    die(`can't open '/run/pve/import/esxi/${storage.storage}/mnt/${volname}' - No such file or directory`)
  const name = /[a-z\d](?:.*[a-z\d])?/i.exec(dnsCharacters(vm.name))?.[0]
  const metadata: ImportMetadata = {
    type: 'vm',
    source: 'esxi',
    'create-args': {
      bios: 'seabios',
      memory: String(vm.memoryMib),
      ostype: vm.ostype,
      smbios1: `uuid=${vm.uuid}`,
      ...(vm.cores !== 1 && {cores: vm.cores}),
      ...(name !== undefined && {name}),
    },
    disks: {},
    net: Object.fromEntries(vm.nics.map(({mac, model = 'vmxnet3'}, index) => [`net${index}`, {model, macaddr: mac}])),
    warnings: [],
  }
  if (vm.firmware === 'efi') addUefi(metadata)

  addDrives(metadata, vm, storage.storage)
  addController(metadata, vm)
  for (let port = 0; port < (vm.serialPorts ?? 0); port++) {
    metadata['create-args'][`serial${port}`] = 'socket'
    metadata.warnings.push({type: 'serial-port-socket-only', key: `serial${port}`})
  }

  if (vm.power !== 'poweredOff') metadata.warnings.push({type: 'guest-is-running'})
  return metadata
}

/** Numbers the drives of each bus from 0. NVMe disks follow the SCSI disks. */
function addDrives(metadata: ImportMetadata, vm: EsxiVm, storage: string): void {
  const isNvme = (slot: string): boolean => slot.startsWith('nvme')
  const drives = vm.drives.toSorted(
    (a, b) => Number(isNvme(a.slot)) - Number(isNvme(b.slot)) || (a.slot < b.slot ? -1 : 1),
  )
  const slots: string[] = []
  for (const drive of drives) {
    if (isNvme(drive.slot)) metadata.warnings.push({type: 'nvme-unsupported', key: drive.slot, value: drive.file})

    const volname = driveName(vm, drive)
    // The importer skips this drive without a warning.
    if (volname === undefined) continue

    const bus = isNvme(drive.slot) ? 'scsi' : drive.slot.replace(/\d.*/, '')
    const slot = `${bus}${slots.filter((used) => used.startsWith(bus)).length}`
    const volid = `${storage}:${volname}`
    slots.push(slot)
    if (drive.sizeBytes === undefined) {
      metadata['create-args'][slot] = 'none,media=cdrom'
      metadata.warnings.push({type: 'cdrom-image-ignored', key: slot, value: volid})
    } else {
      metadata.disks[slot] = {volid, size: drive.sizeBytes}
    }
  }

  metadata['create-args']['boot'] = `order=${slots.join(';')}`
}

function addController(metadata: ImportMetadata, {controller, firmware, ostype}: EsxiVm): void {
  const fallback = ostype === 'l26' ? 'virtio-scsi-single' : undefined
  let scsihw = controller?.replace(/^lsi.*/, 'lsi') ?? fallback
  if (firmware === 'efi' && (scsihw === undefined || scsihw === 'lsi')) {
    scsihw = ostype.startsWith('w') ? 'pvscsi' : 'virtio-scsi-single'
    metadata.warnings.push({type: 'ovmf-with-lsi-unsupported', key: 'scsihw', value: scsihw})
  }

  if (scsihw !== undefined) metadata['create-args']['scsihw'] = scsihw
}
