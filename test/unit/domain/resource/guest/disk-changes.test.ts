import {expect} from 'chai'
import type {Guest} from '../../../../../src/domain/guest.js'
import {diskChange, diskRefusal} from '../../../../../src/domain/resource/guest/disk-changes.js'
import type {Settings} from '../../../../../src/domain/resource/settings.js'

const guest: Guest = {vmid: 101, name: 'db', type: 'qemu', node: 'a', status: 'running', template: false, tags: []}
const VOLUME = 'local-lvm:vm-101-disk-1'

describe('a slot whose disk is detached at the next restart', () => {
  function refusalFor(sata1: string, running: Settings = {sata1: `${VOLUME},size=8G`}) {
    const state = {guest, config: {}, settings: {}, running, pending: []}
    return diskRefusal(diskChange('sata1', {}, {sata1}), state, false)?.failure
  }

  it('does not get an empty disk in its place', () => {
    expect(refusalFor('local-lvm:8')?.message).to.equal(`still holds ${VOLUME} until the next restart`)
  })

  it('can keep its disk', () => {
    expect(refusalFor(VOLUME)).to.equal(undefined)
  })

  it('can get an empty disk after the restart', () => {
    expect(refusalFor('local-lvm:8', {})).to.equal(undefined)
  })
})
