import {expect} from 'chai'
import type {BundledGuest} from '../../../../../src/autopilot/restore/bundle/bundle.js'
import {unsavedParts} from '../../../../../src/autopilot/restore/recover/unsaved.js'

const VM = 'name: app\nscsi0: tank:vm-100-disk-0\n'
const CONTAINER = 'hostname: app\nrootfs: tank:subvol-100-disk-0\n'
const vm = (line: string) => ({type: 'qemu', savedConfig: VM + line}) as const
const container = (line: string) => ({type: 'lxc', savedConfig: CONTAINER + line}) as const

type Guest = Partial<BundledGuest> & Pick<BundledGuest, 'savedConfig' | 'type'>

function partsOf(guest: Guest, waivers: Parameters<typeof unsavedParts>[1] = {}): [string, boolean][] {
  const bundled = {service: 'app', vmid: 100, node: 'pve', wasRunning: true, ...guest}
  return unsavedParts(bundled, waivers).map(({isIntended, name}) => [name, isIntended === true])
}

describe('the parts that the backup of a guest does not contain', () => {
  const rows: [name: string, guest: Guest, code: string, listed?: string][] = [
    ['scsi1 (tank:vm-100-disk-1)', vm('scsi1: tank:vm-100-disk-1,backup=0'), 'disk-excluded', 'scsi1'],
    ['scsi1 (/dev/disk/by-id/a)', vm('scsi1: /dev/disk/by-id/a,backup=0'), 'disk-excluded', 'scsi1'],
    ['hostpci0', {...vm('hostpci0: 01:00\nhostpci1: 02:00'), controllers: ['hostpci0']}, 'host-data', 'hostpci0'],
    ['mp0 (tank:subvol-100-disk-1)', container('mp0: tank:subvol-100-disk-1,mp=/srv'), 'disk-excluded', 'mp0'],
    ['mp0 (/mnt/films)', container('mp0: /mnt/films,mp=/films'), 'host-data', '/mnt/films'],
    ['/mnt/raw', container('lxc.mount.entry: /mnt/raw raw none bind 0 0'), 'host-data', '/mnt/raw'],
    ['/srv', {...container(''), excludedPaths: ['/tmp', '/srv']}, 'path-excluded', '/srv'],
  ]
  for (const [name, guest, code, listed] of rows) {
    it(`${name} is unsaved, and intended only with a waiver for it`, () => {
      expect(partsOf(guest, {auditIgnore: [`${code}:other`], notBackedUp: ['scsi9']})).to.eql([[name, false]])
      expect(partsOf(guest, {auditIgnore: [`${code}:app`]})).to.eql([[name, true]])
      if (listed !== undefined) expect(partsOf(guest, {notBackedUp: [listed]})).to.eql([[name, true]])
    })
  }

  it("the backup disk of a deployed autopilot's container needs no waiver", () => {
    const guest = container('tags: homelab-autopilot\nmp0: tank:subvol-100-disk-1,mp=/backups')
    expect(partsOf(guest)).to.eql([])
  })

  it('saved mount points and system paths are not unsaved', () => {
    expect(partsOf(container('mp0: tank:subvol-100-disk-1,mp=/srv,backup=1\nmp1: /dev/dri,mp=/dev/dri'))).to.eql([])
  })
})
