import {expect} from 'chai'
import {withDiskFormats} from '../../../../src/domain/device/disk-format.js'

const storages = [
  {storage: 'nas', type: 'nfs'},
  {storage: 'thin', type: 'lvmthin'},
  {storage: 'btr', type: 'btrfs'},
]
const formatted = (options: Record<string, string>) => withDiskFormats(options, storages)

describe('the format of new disks', () => {
  it('new disks on file storages get a format with snapshots', () => {
    expect(
      formatted({scsi0: 'nas:32,ssd=1', virtio1: 'nas:0,import-from=thin:vm-1-disk-0', efidisk0: 'nas:1,efitype=4m'}),
    ).to.deep.equal({
      scsi0: 'nas:32,ssd=1,format=qcow2',
      virtio1: 'nas:0,import-from=thin:vm-1-disk-0,format=qcow2',
      efidisk0: 'nas:1,efitype=4m,format=qcow2',
    })
  })

  it("other disks get the server's default or the requested format", () => {
    const own = {
      scsi0: 'nas:32,format=raw',
      scsi1: 'nas:100/vm-100-disk-0.raw,size=8G',
      scsi2: 'thin:8',
      scsi3: 'btr:8',
      scsi4: 'unknown:8',
      ide2: 'nas:cloudinit',
      ide0: 'nas:iso/8.iso,media=cdrom',
      tpmstate0: 'nas:1,version=v2.0',
      rootfs: 'nas:8',
      net0: 'virtio,bridge=vmbr0',
    }
    expect(formatted(own)).to.deep.equal(own)
  })
})
