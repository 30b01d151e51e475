import type {Routes} from '../../kernel/call.js'
import {die} from '../../kernel/pve-error.js'

const HARDWARE = '/nodes/{node}/hardware'

interface Device {
  readonly id: string
  readonly class: string
  readonly vendor: string
  readonly device: string
  readonly iommugroup: number
  readonly vendor_name: string
  readonly device_name: string
  readonly subsystem_vendor: string
  readonly subsystem_device: string
  readonly subsystem_vendor_name: string
}

/** PCI devices of a simulated node, which looks like a small VM. */
const DEVICES: readonly Device[] = [
  ['0000:00:00.0', '0x060000', '0x1237', '440FX - 82441FX PMC [Natoma]'],
  ['0000:00:01.1', '0x010180', '0x7010', '82371SB PIIX3 IDE [Natoma/Triton II]'],
  ['0000:00:02.0', '0x030000', '0x1111', 'Bochs Graphics Adapter', '0x1234', 'QEMU'],
  ['0000:00:03.0', '0x020000', '0x1000', 'Virtio network device', '0x1af4', 'Red Hat, Inc.'],
  ['0000:00:05.0', '0x010000', '0x1004', 'Virtio SCSI', '0x1af4', 'Red Hat, Inc.'],
].map(([id = '', kind = '', device = '', name = '', vendor = '0x8086', maker = 'Intel Corporation']) => ({
  id,
  class: kind,
  vendor,
  device,
  iommugroup: -1,
  vendor_name: maker,
  device_name: name,
  // all emulated devices of QEMU have this vendor
  subsystem_vendor: '0x1af4',
  subsystem_device: '0x1100',
  subsystem_vendor_name: 'Red Hat, Inc.',
}))

/** Device classes that are listed only on request: memory, bridges, processors. */
const HIDDEN_CLASSES = '05;06;0b'

/** The devices of a node. */
export const nodeHardwareRoutes: Routes = {
  [`GET ${HARDWARE}/pci`](call) {
    const hidden = (call.text('pci-class-blacklist') ?? HIDDEN_CLASSES).split(/[\s,;]+/).filter(Boolean)
    const isVerbose = call.flag('verbose') ?? true
    return DEVICES.filter((device) => !hidden.some((prefix) => device.class.startsWith(`0x${prefix}`))).map((device) =>
      isVerbose ? {...device} : {id: device.id},
    )
  },

  [`GET ${HARDWARE}/pci/{pci-id-or-mapping}`]: () => [{method: 'mdev'}],

  [`GET ${HARDWARE}/pci/{pci-id-or-mapping}/mdev`](call) {
    const id = call.required('pci-id-or-mapping')
    const isKnown = DEVICES.some((device) => device.id === id || device.id === `0000:${id}`)
    if (!isKnown && !call.world.store.of('mappings').has(`pci/${id}`)) die(`mapping '${id}' not found`)
    return []
  },

  [`GET ${HARDWARE}/usb`]: () => [],
}
