import {buffer} from 'node:stream/consumers'
import tar from 'tar-stream'

/** A disk of 8 GiB, on one of two SCSI controllers. */
export interface OvfDisk {
  readonly controller: 3 | 4
  readonly unit: number
}

/** The descriptor of a Debian VM with UEFI and one NIC, named `Demo Appliance`. Its disks are `disk-0.vmdk` and so on. */
export function ovfDescriptor(disks: readonly OvfDisk[] = [{controller: 3, unit: 0}]): string {
  const item = (fields: Record<string, number | string>): string =>
    `<Item>${Object.entries(fields)
      .map(([name, value]) => `<rasd:${name}>${value}</rasd:${name}>`)
      .join('')}</Item>`
  const each = (text: (index: number, disk: OvfDisk) => string): string =>
    disks.map((disk, index) => text(index, disk)).join('\n')
  return `<?xml version="1.0"?>
<Envelope xmlns="http://schemas.dmtf.org/ovf/envelope/1" xmlns:ovf="http://schemas.dmtf.org/ovf/envelope/1"
  xmlns:rasd="http://schemas.dmtf.org/wbem/wscim/1/cim-schema/2/CIM_ResourceAllocationSettingData"
  xmlns:vmw="http://www.vmware.com/schema/ovf">
<References>${each((index) => `<File ovf:id="file${index}" ovf:href="disk-${index}.vmdk"/>`)}</References>
<DiskSection>
${each((index) => `<Disk ovf:diskId="disk${index}" ovf:fileRef="file${index}" ovf:capacity="8" ovf:capacityAllocationUnits="byte * 2^30"/>`)}
</DiskSection>
<VirtualSystem ovf:id="vm">
<Name>Demo Appliance</Name>
<OperatingSystemSection ovf:id="96"/>
<VirtualHardwareSection>
${item({InstanceID: 1, ResourceType: 3, VirtualQuantity: 2})}
${item({InstanceID: 2, ResourceType: 4, VirtualQuantity: 1024})}
${item({InstanceID: 3, ResourceType: 6})}
${item({InstanceID: 4, ResourceType: 6})}
${item({InstanceID: 5, ResourceType: 10, ResourceSubType: 'VmxNet3', Address: '00:50:56:00:00:01'})}
${each((index, {controller, unit}) => item({InstanceID: 10 + index, ResourceType: 17, Parent: controller, AddressOnParent: unit, HostResource: `ovf:/disk/disk${index}`}))}
<vmw:Config vmw:key="firmware" vmw:value="efi"/>
</VirtualHardwareSection>
</VirtualSystem>
</Envelope>
`
}

/** An OVA file with this descriptor. Its disk has no real contents, because the simulator does not read them. */
export async function ovaFile(descriptor = ovfDescriptor()): Promise<Buffer> {
  const archive = tar.pack()
  const mtime = new Date(0)
  archive.entry({name: 'vm.ovf', mtime}, descriptor)
  archive.entry({name: 'disk-0.vmdk', mtime}, Buffer.alloc(1024))
  archive.finalize()
  return buffer(archive as AsyncIterable<Buffer>)
}
