import {newVmOptions, type NewVmInput} from '../../src/domain/create/new-vm.js'
import {cloneOptions} from '../../src/domain/create/vm-clone.js'
import {parseDiskSpec} from '../../src/domain/device/disk-spec.js'
import {parseNetSpec} from '../../src/domain/device/net-spec.js'
import {encodeSshKeys} from '../../src/domain/guest-config/cloud-init.js'
import {Secret} from '../../src/domain/text/secret.js'
import {ConfigRepository} from '../../src/repositories/guest/config.js'
import {NewGuestRepository} from '../../src/repositories/guest/guests.js'
import {DownloadRepository} from '../../src/repositories/storage/files.js'
import {expectOk} from '../helpers/result.js'
import {itSendsValidRequests, requestsOf} from './request-recorder.js'

const KEY = 'ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIGJ4Yq1Zb0m0o1y4m1r1cQ9t8o7sXv1i6b8Qk2s6v9aN me@laptop'
const GIB = 2 ** 30

const disks = ['local-lvm:32GiB,ssd,discard,iothread', 'ceph:0.5GiB,bus=virtio', 'nas:1,slot=sata3,cache=none'].map(
  (text) => expectOk(parseDiskSpec(text, 'qemu')),
)
const nets = ['vmbr0,vlan=20,firewall', 'model=e1000,mac=BC:24:11:00:00:07,rate=5'].map((text) =>
  expectOk(parseNetSpec(text, 'qemu')),
)
const everything: NewVmInput = {
  name: 'web',
  source: {kind: 'iso', volume: 'local:iso/debian.iso'},
  hardware: {
    firmware: 'uefi',
    secureBoot: false,
    tpm: true,
    disks,
    nets,
    boot: ['scsi0', 'net0'],
    serial: true,
    options: {
      ostype: 'l26',
      machine: 'pc-q35-8.1',
      cpu: 'host',
      sockets: 2,
      numa: 1,
      balloon: 1024,
      agent: '1',
      protection: 1,
      onboot: 1,
      startup: 'order=2,up=30,down=60',
      description: 'a\nb',
      scsihw: 'virtio-scsi-pci',
      vga: 'virtio',
      hotplug: 'disk,network',
      kvm: '0',
    },
  },
  creation: {cores: 4, memoryBytes: 4 * GIB, tags: ['a', 'b'], pool: 'lab', bridge: 'vmbr1'},
  cloudInit: {
    ciuser: 'ops',
    cipassword: new Secret('not-so-secret'),
    sshkeys: expectOk(encodeSshKeys([KEY, KEY])),
    ipconfig0: 'ip=192.0.2.5/24,gw=192.0.2.1',
    nameserver: '192.0.2.53',
    searchdomain: 'lab.example',
  },
  storage: 'local-lvm',
  uuid: '11111111-2222-4333-8444-555555555555',
  knowsCpu: false,
}
const imported: NewVmInput = {
  ...everything,
  source: {kind: 'image', from: 'local:import/debian.qcow2'},
  hardware: {disks: [], nets: [], options: {}},
}

describe('requests for new VMs', () => {
  itSendsValidRequests(
    requestsOf((connection) => {
      const guests = new NewGuestRepository(connection)
      const windows = {...imported, hardware: {...imported.hardware, osType: 'win11'}}
      const clone = cloneOptions(
        {hardware: everything.hardware, creation: everything.creation, cloudInit: {user: 'ops'}},
        {boot: 'order=scsi5', scsi5: 'nas:base-1-disk-0', net5: 'virtio,bridge=vmbr0'},
      )
      return [
        ...[everything, imported, windows].map((vm) =>
          guests.create('qemu', 'pve1', 120, 'web', expectOk(newVmOptions(vm))),
        ),
        new ConfigRepository(connection).change({vmid: 120, name: 'web', type: 'qemu', node: 'pve1'}, 'configure', {
          ...expectOk(clone),
          cipassword: new Secret('not-so-secret'),
        }),
        new DownloadRepository(connection).start('pve1', 'local', {
          url: 'https://example.com/a.iso',
          filename: 'a.iso',
          content: 'iso',
        }),
      ]
    }),
  )
  itSendsValidRequests(
    requestsOf((connection) => {
      const guests = new NewGuestRepository(connection)
      const downloads = new DownloadRepository(connection)
      const parameters = expectOk(newVmOptions({...imported, knowsCpu: true}))
      return [
        guests.create('qemu', 'pve1', 120, 'web', {...parameters, ciupgrade: '0'}),
        downloads.facts('pve1', 'https://example.com/a.qcow2'),
        downloads.start('pve1', 'local', {
          url: 'https://example.com/a.qcow2',
          filename: 'a-sha256-9f86d081884c7d65.qcow2',
          content: 'import',
          checksum: {algorithm: 'sha256', value: '9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08'},
        }),
      ]
    }),
    ['8.4', '9.2'],
  )
})
