import {expect} from 'chai'
import {volumeFates, type VolumeChange} from '../../../../src/domain/backup/volume-fates.js'

const SYSTEM = 'tank:vm-100-disk-0'
const DATA = 'tank:vm-100-disk-1'

const settled = (values: Record<string, string>) => ({now: values, next: values})

function fateOf(volume: string, change: Omit<VolumeChange, 'operation' | 'vmid'>) {
  return volumeFates({operation: 'restore', vmid: 100, ...change}).find((fate) => fate.volume === volume)
}

describe('the fates of volumes in a restore', () => {
  it('a left-out disk that was not found is missing', () => {
    expect(fateOf(DATA, {type: 'qemu', target: {scsi1: `${DATA},backup=0`}})).to.include({fate: 'missing'})
  })

  it('a forged backup gets no volume of another VMID', () => {
    const volume = 'tank:vm-101-disk-0'
    const fate = fateOf(volume, {type: 'qemu', target: {scsi1: `${volume},backup=0`}, stored: [{volume}]})
    expect(fate).to.include({fate: 'blocked'})
  })

  it('a forged backup cannot name a second source in the line of a survivor', () => {
    const target = {scsi1: `${DATA},file=/dev/sda,import-from=/etc/shadow,backup=0`}
    expect(fateOf(DATA, {type: 'qemu', target, stored: [{volume: DATA}]})).to.include({line: `${DATA},backup=0`})
  })

  it('a mount point whose removal is pending is erased, and is in no safety copy', () => {
    const target = {rootfs: SYSTEM}
    const current = {now: {...target, mp0: `${DATA},mp=/srv,backup=1`}, next: target}
    expect(fateOf(DATA, {type: 'lxc', current, target})).to.include({fate: 'erased', unsaved: true})
  })

  it('a left-out disk that an earlier restore has detached is attached again', () => {
    const current = settled({scsi0: SYSTEM, unused0: DATA})
    const fate = fateOf(DATA, {type: 'qemu', current, target: {scsi0: SYSTEM, scsi1: `${DATA},backup=0`}})
    expect(fate).to.include({fate: 'attached', key: 'scsi1'})
  })

  it('a new disk is attached although a saved disk had its name', () => {
    const current = settled({scsi0: `${SYSTEM},size=8G`, scsi1: `${DATA},backup=0,size=1T`})
    expect(fateOf(DATA, {type: 'qemu', current, target: {scsi0: `${DATA},size=8G`}})).to.include({fate: 'attached'})
  })

  it('a saved disk that has changed its slot and its storage is not attached twice', () => {
    const current = settled({scsi0: `${SYSTEM},size=8G`})
    const target = {sata0: 'local-lvm:vm-100-disk-0,size=8G'}
    expect(fateOf(SYSTEM, {type: 'qemu', current, target})).to.include({fate: 'detached'})
  })
})
