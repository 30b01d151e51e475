import {expect} from 'chai'
import {
  comparable,
  configDifferences,
  readConfig,
  sameConfigValue,
  wireValue,
} from '../../../../src/domain/guest-config/config.js'
import {expectErr, expectOk} from '../../../helpers/result.js'

describe('guest configuration', () => {
  it('config values get their real types, whatever type the release sends', () => {
    const fields = {
      digest: 'x',
      snaptime: 1,
      onboot: 1,
      protection: '0',
      memory: '2048',
      cores: 2,
      scsi10: 'a:b',
      scsi2: 'a:c',
      sshkeys: 'ssh-rsa%20AAAA%0A',
      cipassword: 'x',
      description: 'one\ntwo\n',
      lxc: [['lxc.cap.drop', 'sys_admin']],
    }
    expect(readConfig('qemu', fields)).to.deep.equal({
      onboot: true,
      protection: false,
      memory: 2048,
      cores: 2,
      scsi2: 'a:c',
      scsi10: 'a:b',
      sshkeys: 'ssh-rsa AAAA',
      cipassword: '**********',
      description: 'one\ntwo',
      lxc: 'lxc.cap.drop: sys_admin',
    })
    expect(Object.keys(readConfig('qemu', fields)).indexOf('scsi2')).to.be.lessThan(
      Object.keys(readConfig('qemu', fields)).indexOf('scsi10'),
    )
  })

  it("config values are sent in Proxmox VE's format", () => {
    expect(expectOk(wireValue('qemu', 'onboot', 'yes'))).to.equal('1')
    expect(expectOk(wireValue('qemu', 'onboot', 'OFF'))).to.equal('0')
    expect(expectOk(wireValue('qemu', 'cpulimit', '1.5'))).to.equal('1.5')
    expect(expectOk(wireValue('qemu', 'memory', 'current=2048'))).to.equal('current=2048')
    expect(expectOk(wireValue('qemu', 'sshkeys', 'ssh-rsa AA+A\nssh-rsa BB\n'))).to.equal(
      'ssh-rsa%20AA%2BA%0Assh-rsa%20BB',
    )
    expect(expectOk(wireValue('qemu', 'sshkeys', 'ssh-rsa%20AAAA'))).to.equal('ssh-rsa%20AAAA')
    expect(expectOk(wireValue('lxc', 'memory', '4GiB'))).to.equal('4096')
    expect(expectOk(wireValue('qemu', 'balloon', '0'))).to.equal('0')
    expect(expectOk(wireValue('lxc', 'swap', '512'))).to.equal('512')
    expect(expectErr(wireValue('lxc', 'memory', '4KiB')).hint).to.contain('MiB')
  })

  for (const [key, a, b, same] of [
    ['net0', 'virtio=AA:BB,bridge=vmbr0', 'bridge=vmbr0,virtio=AA:BB', true],
    ['net0', 'virtio=AA:BB,bridge=vmbr0', 'virtio=AA:BB,bridge=vmbr1', false],
    ['tags', 'a;b', 'b,a', true],
    ['tags', 'a;b', 'a', false],
    ['boot', 'order=scsi0;net0', 'order=net0;scsi0', false],
    ['description', 'one', 'one\n', true],
    ['cores', 2, '2', true],
    ['cores', 2, undefined, false],
    ['name', 'b,a', 'a,b', false],
  ] as const) {
    it(`${key}: ${JSON.stringify(a)} and ${JSON.stringify(b)} are ${same ? 'the same' : 'different'}`, () => {
      expect(sameConfigValue(key, a, b)).to.equal(same)
    })
  }

  it('config comparison ignores guest-specific identifiers', () => {
    const web = {
      name: 'web',
      cores: 2,
      net0: 'virtio=BC:24:11:00:00:01,bridge=vmbr0',
      scsi0: 'nas:101/vm-101-disk-0.qcow2,size=8G',
      smbios1: 'uuid=1',
      vmgenid: '1',
      meta: 'ctime=1',
    }
    const db = {
      name: 'db',
      cores: 4,
      net0: 'virtio=BC:24:11:00:00:02,bridge=vmbr0',
      scsi0: 'nas:202/vm-202-disk-0.qcow2,size=8G',
      smbios1: 'uuid=2,sku=x',
      vmgenid: '2',
      meta: 'ctime=2',
    }
    expect(configDifferences(comparable(web, 101), comparable(db, 202))).to.deep.equal([
      {key: 'cores', before: 2, after: 4},
      {key: 'smbios1', after: 'sku=x'},
    ])
    expect(
      configDifferences(
        comparable(web, undefined),
        comparable({...web, net0: 'virtio=BC:24:11:00:00:09,bridge=vmbr0'}, undefined),
      ),
    ).to.have.length(1)
    expect(
      comparable(
        {net0: 'name=eth0,hwaddr=BC:24:11:00:00:01,bridge=vmbr0', rootfs: 'local-lvm:subvol-200-disk-0,size=4G'},
        200,
      ),
    ).to.deep.equal({
      net0: 'name=eth0,bridge=vmbr0',
      rootfs: 'local-lvm:subvol-VMID-disk-0,size=4G',
    })
  })
})
