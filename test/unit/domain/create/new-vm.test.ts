import {expect} from 'chai'
import {
  checkNewVm,
  needsStorage,
  newVmOptions,
  storageNeeds,
  type NewVmInput,
} from '../../../../src/domain/create/new-vm.js'
import {parseDiskSpec} from '../../../../src/domain/device/disk-spec.js'
import {parseNetSpec} from '../../../../src/domain/device/net-spec.js'
import {Secret} from '../../../../src/domain/text/secret.js'
import {expectErr, expectOk} from '../../../helpers/result.js'

const GIB = 2 ** 30
const disk = (text: string) => expectOk(parseDiskSpec(text, 'qemu'))
const net = (text: string) => expectOk(parseNetSpec(text, 'qemu'))

function vm(parts: Partial<NewVmInput> = {}): NewVmInput {
  return {
    name: 'web',
    source: {kind: 'empty'},
    hardware: {disks: [], nets: [], options: {}},
    creation: {},
    cloudInit: {},
    storage: 'local-lvm',
    uuid: '11111111-2222-4333-8444-555555555555',
    knowsCpu: true,
    ...parts,
  }
}

const hardware = (more: Partial<NewVmInput['hardware']>) => ({disks: [], nets: [], options: {}, ...more})
const options = (parts: Partial<NewVmInput> = {}) => expectOk(newVmOptions(vm(parts)))

describe('the options of a new VM', () => {
  it('a disk format, NIC model, MAC address and boot order change only those defaults', () => {
    const firstNic = net('model=e1000,mac=BC:24:11:00:00:07')
    const requested = hardware({diskFormat: 'raw', firstNic, boot: ['cdrom', 'net', 'disk']})
    expect(options({hardware: requested, source: {kind: 'iso', volume: 'local:iso/a.iso'}})).to.include({
      scsi0: 'local-lvm:32,format=raw,discard=on,ssd=1,iothread=1',
      net0: 'e1000=BC:24:11:00:00:07,bridge=vmbr0',
      boot: 'order=ide2;net0;scsi0',
    })
  })

  it('a new VM has the settings of a modern Linux guest by default', () => {
    expect(options()).to.deep.equal({
      name: 'web',
      ostype: 'l26',
      machine: 'q35',
      cpu: 'x86-64-v2-AES',
      cores: 2,
      memory: 2048,
      scsihw: 'virtio-scsi-single',
      scsi0: 'local-lvm:32,discard=on,ssd=1,iothread=1',
      net0: 'virtio,bridge=vmbr0',
      boot: 'order=scsi0;net0',
      smbios1: 'uuid=11111111-2222-4333-8444-555555555555',
    })
    expect(options({knowsCpu: false})).not.to.have.property('cpu')
  })

  it('an ISO installation boots from the disk first, and then from the CD-ROM', () => {
    const made = options({source: {kind: 'iso', volume: 'local:iso/debian.iso'}, creation: {diskBytes: 8 * GIB}})
    expect(made).to.include({
      scsi0: 'local-lvm:8,discard=on,ssd=1,iothread=1',
      ide2: 'local:iso/debian.iso,media=cdrom',
      boot: 'order=scsi0;ide2',
    })
    expect(made).not.to.have.property('serial0')
  })

  it('an imported image gets a serial console and a cloud-init drive', () => {
    const made = options({
      source: {kind: 'image', from: 'local:import/debian.qcow2'},
      cloudInit: {ciuser: 'ops', cipassword: new Secret('pw')},
    })
    expect(made).to.include({
      scsi0: 'local-lvm:0,import-from=local:import/debian.qcow2,discard=on,ssd=1,iothread=1',
      scsi30: 'local-lvm:cloudinit',
      serial0: 'socket',
      vga: 'serial0',
      boot: 'order=scsi0',
      ciuser: 'ops',
    })
    const plain = options({
      source: {kind: 'image', from: 'local:import/debian.qcow2'},
      hardware: hardware({serial: false}),
    })
    expect(plain).not.to.have.any.keys('serial0', 'vga', 'scsi30')
  })

  it('without VirtIO drivers, the CD-ROM and the cloud-init drive get different IDE slots', () => {
    const windows = hardware({options: {ostype: 'win11'}})
    const source = {kind: 'iso', volume: 'local:iso/a.iso'} as const
    const made = options({source, hardware: windows, cloudInit: {ciuser: 'ops'}})
    expect(made).to.include({ide2: 'local:iso/a.iso,media=cdrom', ide0: 'local-lvm:cloudinit'})
  })

  it('a new VM can use UEFI with or without Secure Boot', () => {
    expect(options({hardware: hardware({firmware: 'uefi', secureBoot: true, tpm: true})})).to.include({
      bios: 'ovmf',
      efidisk0: 'local-lvm:1,efitype=4m,pre-enrolled-keys=1',
      tpmstate0: 'local-lvm:1,version=v2.0',
    })
    expect(options({hardware: hardware({firmware: 'uefi', secureBoot: false})})['efidisk0']).to.equal(
      'local-lvm:1,efitype=4m,pre-enrolled-keys=0',
    )
  })

  it('Windows 11 gets its required hardware, and no devices that need extra drivers', () => {
    const made = options({
      hardware: hardware({options: {ostype: 'win11'}}),
      source: {kind: 'iso', volume: 'local:iso/win.iso'},
    })
    expect(made).to.include({
      ostype: 'win11',
      bios: 'ovmf',
      memory: 4096,
      sata0: 'local-lvm:64,discard=on,ssd=1',
      net0: 'e1000,bridge=vmbr0',
      boot: 'order=sata0;ide2',
    })
    expect(made).to.have.any.keys('tpmstate0')
  })

  it('Windows drivers go into a second drive, and enable VirtIO devices', () => {
    const made = options({
      hardware: hardware({options: {ostype: 'win11'}, drivers: 'nas:iso/virtio-win.iso'}),
      source: {kind: 'iso', volume: 'local:iso/win.iso'},
    })
    expect(made).to.include({
      scsi0: 'local-lvm:64,discard=on,ssd=1,iothread=1',
      ide2: 'local:iso/win.iso,media=cdrom',
      ide0: 'nas:iso/virtio-win.iso,media=cdrom',
      net0: 'virtio,bridge=vmbr0',
      boot: 'order=scsi0;ide2',
    })
  })

  it('a new VM gets the requested disks and NICs', () => {
    const made = options({
      hardware: hardware({
        disks: [disk('ceph:10GiB,bus=virtio'), disk('20'), disk('8GiB,slot=scsi0'), disk('nas:100/vm-100-disk-0.raw')],
        nets: [net('vmbr1,vlan=20,firewall'), net('model=e1000')],
      }),
      creation: {bridge: 'vmbr9'},
    })
    expect(made).to.include({
      virtio0: 'ceph:10',
      scsi1: 'local-lvm:20',
      scsi0: 'local-lvm:8',
      scsi2: 'nas:100/vm-100-disk-0.raw',
      net0: 'virtio,bridge=vmbr1,tag=20,firewall=1',
      net1: 'e1000,bridge=vmbr9',
      boot: 'order=virtio0;net0',
    })
  })

  it('requested values replace the defaults', () => {
    const made = options({
      creation: {cores: 4, memoryBytes: 8 * GIB, tags: ['prod', 'web'], pool: 'lab'},
      hardware: hardware({options: {machine: 'pc', cpu: 'host', vga: 'std', hotplug: 'disk'}, serial: true}),
    })
    expect(made).to.include({
      machine: 'pc',
      cpu: 'host',
      vga: 'std',
      serial0: 'socket',
      hotplug: 'disk',
      memory: 8192,
      cores: 4,
      tags: 'prod;web',
      pool: 'lab',
    })
  })

  it('a new VM boots from the requested device if it exists', () => {
    expect(options({hardware: hardware({boot: ['net0', 'scsi0']})})['boot']).to.equal('order=net0;scsi0')
    const failed = expectErr(newVmOptions(vm({hardware: hardware({boot: ['scsi7']})})))
    expect(failed).to.include({kind: 'usage', hint: 'Bootable devices: scsi0, net0'})
  })

  it('a new VM may have no disks and NICs', () => {
    const made = options({hardware: hardware({diskless: true, netless: true})})
    expect(made).not.to.have.any.keys('scsi0', 'net0', 'boot')
    expect(needsStorage(vm({hardware: hardware({diskless: true})}))).to.equal(false)
  })

  it('refuses two disks in one slot, too many disks, and options that the bus lacks', () => {
    const failed = (disks: string[]) => expectErr(newVmOptions(vm({hardware: hardware({disks: disks.map(disk)})})))
    expect(failed(['1GiB,slot=scsi1', '2GiB,slot=scsi1']).message).to.equal('there are two disks for scsi1')
    expect(failed(Array.from({length: 7}, () => '1GiB,bus=sata')).message).to.contain('all 6 slots on sata')
  })

  it('a default storage is needed only for volumes without one', () => {
    expect(needsStorage(vm())).to.equal(true)
    expect(needsStorage(vm({hardware: hardware({disks: [disk('ceph:1GiB')]})}))).to.equal(false)
    expect(needsStorage(vm({hardware: hardware({disks: [disk('ceph:1GiB')], tpm: true})}))).to.equal(true)
    expect(needsStorage(vm({hardware: hardware({disks: [disk('ceph:1GiB')]}), cloudInit: {ciuser: 'a'}}))).to.equal(
      true,
    )
  })

  it('the options give the required space per storage', () => {
    const sizes = new Map([['local:import/b.raw', 2 * GIB]])
    const installed = vm({
      source: {kind: 'iso', volume: 'local:iso/a.iso'},
      hardware: hardware({firmware: 'uefi', disks: [disk('ceph:1GiB'), disk('nas,import=local:import/b.raw')]}),
    })
    expect(storageNeeds({...installed, sizes})).to.deep.equal([
      {storage: 'ceph', content: 'images', bytes: GIB},
      {storage: 'nas', content: 'images', bytes: 2 * GIB},
      {storage: 'local', content: 'import'},
      {storage: 'local', content: 'iso'},
      {storage: 'local-lvm', content: 'images', bytes: 4 * 2 ** 20},
    ])
    const imported = vm({source: {kind: 'image', from: 'local:import/b.raw'}, creation: {diskBytes: 8 * GIB}})
    expect(storageNeeds({...imported, sizes})[0]).to.include({storage: 'local-lvm', bytes: 8 * GIB})
  })

  it('only real conflicts between VM options are rejected', () => {
    const withDisk = vm({hardware: hardware({disks: [disk('8GiB')]})})
    expect(expectErr(checkNewVm(withDisk, {diskBytes: GIB})).message).to.contain('--disk-size with --disk')
    expect(checkNewVm(withDisk, {}).isOk()).to.equal(true)
    const image = vm({source: {kind: 'image', from: 'a:import/b.raw'}, hardware: hardware({diskless: true})})
    expect(expectErr(checkNewVm(image, {})).message).to.contain('cannot combine --disk none with --image')
  })
})
