import {expect} from 'chai'
import {importWarnings} from '../../../src/domain/import/advice.js'
import {importOptions, parseNetChoices, planDevices} from '../../../src/domain/import/devices.js'
import {readSourceVm, type ImportMetadata} from '../../../src/domain/import/metadata.js'
import {chooseSource, type ImportSource} from '../../../src/domain/import/source.js'
import {expectErr, expectOk} from '../../helpers/result.js'

const ESXI: ImportSource = {kind: 'esxi', name: 'a', storage: 'esx', volume: 'esx:dc/ds/a/a.vmx', nodes: ['pve1']}
const OVA: ImportSource = {kind: 'ova', name: 'a.ova', storage: 'local', volume: 'local:import/a.ova', nodes: ['pve1']}
const CHOICES = {bridge: 'vmbr0', nets: new Map(), storages: new Map(), isUnique: false}

const disk = (slot: string, volume = `esx:dc/ds/a/${slot}.vmdk`) => ({slot, volume, sizeBytes: 1024})

function read(options: Record<string, string>, rest: Partial<ImportMetadata> = {}, source = ESXI) {
  const metadata = {options: new Map(Object.entries(options)), disks: [disk('scsi0')], nics: [], warnings: [], ...rest}
  return readSourceVm(source, metadata)
}

function plan(...args: Parameters<typeof read>) {
  const vm = expectOk(read(...args))
  const devices = expectOk(planDevices(vm, CHOICES))
  return {options: importOptions(vm, devices, 'lvm'), warnings: importWarnings(vm, devices)}
}

describe('the rules of vm import', () => {
  for (const [key, value] of [
    ['args', '-chardev file,path=/etc/shadow'],
    ['hookscript', 'local:snippets/run.sh'],
    ['start', '1'],
    ['onboot', '1'],
    ['archive', 'nas:backup/vzdump-qemu-100.vma'],
    ['force', '1'],
    ['vmid', '100'],
    ['hostpci0', '0000:01:00'],
    ['serial0', '/dev/ttyS0'],
    ['scsi1', 'local-lvm:vm-100-disk-0'],
    ['ide2', '/dev/sda,media=cdrom'],
    ['net0', 'virtio,bridge=vmbr9'],
    ['smbios1', 'uuid=564d0000-0000-4000-8000-000000000001,serial=x'],
    ['ostype', 'winxp'],
    ['sockets', '1.5'],
    ['memory', ''],
  ] as const) {
    it(`the source setting ${key}=${value} is not sent, and causes a warning`, () => {
      const {options, warnings} = plan({[key]: value})
      expect(options).not.to.have.property(key)
      expect(warnings.join()).to.contain(`ignoring the setting ${key}=${value}`)
    })
  }

  for (const [problem, rest, source] of [
    ['is a path on the node', {disks: [disk('scsi0', '/etc/shadow')]}, ESXI],
    ['belongs to another guest', {disks: [disk('scsi0', 'local-lvm:vm-100-disk-0')]}, ESXI],
    ['leaves its folder', {disks: [disk('scsi0', 'esx:dc/ds/a/../../../../../../dev/sda')]}, ESXI],
    ['adds a drive option', {disks: [disk('scsi0', 'esx:dc/ds/a.vmdk,import-from=/dev/sda')]}, ESXI],
    ['is in another OVA file', {disks: [disk('scsi0', 'local:import/b.ova/disk.vmdk')]}, OVA],
    ['has an option as its slot', {disks: [disk('hookscript')]}, ESXI],
    ['has a slot beyond its bus', {disks: [disk('ide4')]}, ESXI],
    ['has no volume', {disks: [disk('scsi0'), {slot: 'scsi1'}]}, ESXI],
    ['is only the EFI disk', {disks: [{slot: 'efidisk0'}]}, ESXI],
    ['has options in its MAC address', {nics: [{slot: 'net0', mac: '00:0c:29:00:00:01,bridge=vmbr9'}]}, ESXI],
    ['has an option as its NIC slot', {nics: [{slot: 'args'}]}, ESXI],
  ] as const) {
    it(`an import is refused if a device ${problem}`, () => {
      expect(expectErr(read({}, rest, source)).kind).to.equal('refused')
    })
  }

  it('an imported NIC with an unknown model becomes an e1000', () => {
    const {options} = plan({}, {nics: [{slot: 'net0', model: 'vlance,tag=5'}]})
    expect(options['net0']).to.equal('e1000,bridge=vmbr0')
  })

  it('an unknown importer warning is shown with its key and value', () => {
    const {warnings} = plan({}, {warnings: [{type: 'constructor', key: 'usb0', value: 'x'}]})
    expect(warnings[0]).to.contain('"constructor" for usb0=x')
  })

  it('Windows with UEFI fills the free SATA slots in order, and keeps the remaining disks on SCSI', () => {
    const disks = [10, 0, 1, 2, 3, 4].map((index) => disk(`scsi${index}`))
    const source = {ostype: 'win11', bios: 'ovmf', sata0: 'none,media=cdrom', boot: 'order=sata0;scsi0;scsi10;usb0'}
    const {options, warnings} = plan(source, {disks})
    expect(options).to.include({
      sata0: 'none,media=cdrom',
      sata1: 'lvm:0,import-from=esx:dc/ds/a/scsi0.vmdk',
      sata5: 'lvm:0,import-from=esx:dc/ds/a/scsi4.vmdk',
      scsi10: 'lvm:0,import-from=esx:dc/ds/a/scsi10.vmdk',
      boot: 'order=sata0;sata1;scsi10',
    })
    expect(warnings.at(-1)).to.contain('SCSI controller of scsi10')
  })

  it('--net refuses a value without a slot, a repeated slot and an invalid VLAN', () => {
    for (const values of [['vmbr0'], ['net0=vmbr0', 'net0=vmbr1'], ['net0=vmbr0,vlan=5000']]) {
      expect(expectErr(parseNetChoices(values)).kind, values.join()).to.equal('usage')
    }
  })

  it('a VM name on two ESXi hosts is ambiguous until the storage is added', () => {
    const other = {...ESXI, storage: 'esx2', volume: 'esx2:dc/ds/a/a.vmx'}
    expect(expectErr(chooseSource([ESXI, other], 'a'))).to.include({kind: 'ambiguous-name'})
    expect(expectOk(chooseSource([ESXI, other], 'esx2:a'))).to.equal(other)
  })
})
