import {expect} from 'chai'
import {checkClone, cloneOptions, type CloneChanges} from '../../../../src/domain/create/vm-clone.js'
import {parseDiskSpec} from '../../../../src/domain/device/disk-spec.js'
import {numberedNets, parseNetSpec} from '../../../../src/domain/device/net-spec.js'
import {Secret} from '../../../../src/domain/text/secret.js'
import {expectErr, expectOk} from '../../../helpers/result.js'

const disk = (text: string) => expectOk(parseDiskSpec(text, 'qemu'))
const net = (text: string) => expectOk(parseNetSpec(text, 'qemu'))
const hardware = (more: Partial<CloneChanges['hardware']>) => ({disks: [], nets: [], options: {}, ...more})
const changes = (more: Partial<CloneChanges> = {}): CloneChanges => ({
  hardware: hardware({}),
  creation: {},
  cloudInit: {},
  ...more,
})

const template = {
  boot: 'order=virtio0',
  virtio0: 'ceph:base-9000-disk-0,size=3G',
  ide2: 'ceph:vm-9000-cloudinit,media=cdrom,size=4M',
  net0: 'virtio=BC:24:11:00:00:01,bridge=vmbr5,tag=3',
  ipconfig0: 'ip=dhcp',
}

describe('the changes in a clone', () => {
  it('a clone gets only the requested changes', () => {
    expect(expectOk(cloneOptions(changes(), template))).to.deep.equal({})
    const made = cloneOptions(
      changes({creation: {cores: 4, memoryBytes: 2 ** 30}, hardware: hardware({options: {onboot: 1, cpu: 'host'}})}),
      template,
    )
    expect(expectOk(made)).to.deep.equal({cpu: 'host', cores: 4, memory: 1024, onboot: 1})
  })

  it('new disks and NICs are added to those of the template, with its settings as defaults', () => {
    const requested = hardware({disks: [disk('10GiB'), disk('nas:5GiB,bus=scsi')], nets: [net('vlan=7,model=e1000')]})
    expect(expectOk(cloneOptions(changes({hardware: requested}), template))).to.deep.equal({
      virtio1: 'ceph:10',
      scsi0: 'nas:5',
      net1: 'e1000,bridge=vmbr5,tag=7',
    })
  })

  it('a model or MAC address changes the first NIC of a clone, and keeps its other settings', () => {
    const net0 = (nic: string) =>
      expectOk(cloneOptions(changes({hardware: hardware({firstNic: net(nic)})}), template))['net0']
    expect(net0('model=e1000')).to.equal('e1000=BC:24:11:00:00:01,bridge=vmbr5,tag=3')
    expect(net0('mac=BC:24:11:00:00:07')).to.equal('virtio=BC:24:11:00:00:07,bridge=vmbr5,tag=3')
    const refused = cloneOptions(changes({hardware: hardware({firstNic: net('model=e1000')})}), {})
    expect(expectErr(refused).message).to.contain('the template has no NIC')
  })

  it('the boot order of a clone can name devices by their kind', () => {
    const made = cloneOptions(changes({hardware: hardware({boot: ['net', 'disk']})}), template)
    expect(expectOk(made)).to.deep.equal({boot: 'order=net0;virtio0'})
  })

  it('a new bridge changes the first NIC, and keeps its other settings', () => {
    expect(expectOk(cloneOptions(changes({creation: {bridge: 'vmbr1'}}), template))).to.deep.equal({
      net0: 'virtio=BC:24:11:00:00:01,bridge=vmbr1,tag=3',
    })
  })

  it('cloud-init settings add a cloud-init drive if there is none', () => {
    const password = new Secret('pw')
    const requested = changes({cloudInit: {user: 'ops'}, password})
    expect(expectOk(cloneOptions(requested, template))).to.deep.equal({ciuser: 'ops', cipassword: password})
    const {ide2: _, ...bare} = template
    expect(expectOk(cloneOptions(requested, bare))).to.include({ide2: 'ceph:cloudinit'})
  })

  const volume = 'ceph:base-9000-disk-0,size=3G'
  for (const [guest, config, slot] of [
    ['boots from SCSI', {scsi0: volume}, 'scsi30'],
    ['uses the last SCSI slot', {bootdisk: 'scsi0', scsi0: volume, scsi30: volume}, 'scsi29'],
    ['boots from VirtIO', {virtio0: volume, scsihw: 'virtio-scsi-pci'}, 'scsi30'],
    ['is Linux on SATA', {sata0: volume, ostype: 'l26', scsihw: 'virtio-scsi-single'}, 'scsi30'],
    ['is Linux with an unused LSI controller', {virtio0: volume, ostype: 'l26'}, 'ide2'],
    ['is Windows on SATA', {sata0: volume, ostype: 'win11', scsihw: 'virtio-scsi-single'}, 'ide2'],
  ] as const) {
    it(`a clone that ${guest} gets its cloud-init drive on ${slot}`, () => {
      const made = expectOk(cloneOptions(changes({cloudInit: {user: 'ops'}}), config))
      expect(made).to.include({[slot]: 'ceph:cloudinit'})
    })
  }

  it('a clone gets at most one TPM', () => {
    const requested = changes({hardware: hardware({tpm: true})})
    expect(expectOk(cloneOptions(requested, template))).to.deep.equal({tpmstate0: 'ceph:1,version=v2.0'})
    expect(expectOk(cloneOptions(requested, {...template, tpmstate0: 'x'}))).to.deep.equal({})
  })

  it('clone options are refused if the template occupies the slot or fixes the setting', () => {
    const requested = changes({hardware: hardware({disks: [disk('1GiB,slot=virtio0')]})})
    expect(expectErr(cloneOptions(requested, template)).message).to.equal('there are two disks for virtio0')
    const failed = expectErr(checkClone(changes({hardware: hardware({firmware: 'uefi'})})))
    expect(failed.message).to.contain('--firmware cannot be used for a clone')
    for (const more of [{secureBoot: true}, {diskless: true}, {netless: true}]) {
      expect(checkClone(changes({hardware: hardware(more)})).isErr()).to.equal(true)
    }
  })

  it('numbered NICs change those of the template, and add the missing ones', () => {
    const requested = hardware({nets: numberedNets([net('vmbr1'), net('vlan=7')]), firstNic: net('vlan=20')})
    expect(expectOk(cloneOptions(changes({hardware: requested, creation: {bridge: 'vmbr9'}}), template))).to.deep.equal(
      {
        net0: 'virtio=BC:24:11:00:00:01,bridge=vmbr1,tag=20',
        net1: 'virtio,bridge=vmbr9,tag=7',
      },
    )
  })
})
