import {expect} from 'chai'
import type {Bundle} from '../../../../../src/autopilot/restore/bundle/bundle.js'
import {withStoredGuests, type StoredGuest} from '../../../../../src/autopilot/restore/recover/stored-guests.js'
import {DAY_MS} from '../../../../../src/domain/time/duration.js'

const NOW = Date.parse('2026-06-01T00:00:00Z')
const EMPTY: Bundle = {time: NOW, destination: 'backup', exportFiles: new Map(), guests: [], storages: [], lacks: []}
const CONTEXT = {services: [], skipped: [], now: NOW}

function vm(vmid: number, savedConfig: string, agesInDays = [0]): StoredGuest {
  const times = agesInDays.map((days) => NOW - days * DAY_MS)
  const time = new Date(times[0]!).toISOString()
  const volume = `pbs:backup/vm/${vmid}/${time}`
  const backup = {volume, time, protected: false, storage: 'pbs', node: 'pve1', shared: true}
  return {vmid, type: 'qemu', savedConfig, times, backup}
}

describe('guests that a recovery finds on a storage', () => {
  it('turns hostile, missing and duplicate names into valid and unique service names', () => {
    const names = ['../../$(reboot)\u001B[2J', '_cluster', 'photos', 'a'.repeat(999)]
    const stored = [...names.map((name, index) => vm(100 + index, `name: ${name}`)), vm(104, '')]
    const {guests} = withStoredGuests(EMPTY, stored, {...CONTEXT, services: [{name: 'photos', type: 'generic'}]})
    expect(guests.map(({service}) => service)).to.deep.equal([
      'reboot-2J',
      'cluster',
      'photos-102',
      'a'.repeat(63),
      'vm-104',
    ])
  })

  it('gives a configured service to the guest that replaced a deleted one of the same name', () => {
    const stored = [vm(100, 'name: web', [30]), vm(101, 'name: web')]
    const {guests} = withStoredGuests(EMPTY, stored, {...CONTEXT, services: [{name: 'web', type: 'vm'}]})
    expect(guests[0]).to.include({service: 'web', vmid: 101, wasRunning: true})
    expect(guests[1]).to.include({service: 'web-100', wasRunning: false})
  })

  it("suspects a deletion by the guest's own backup interval, and ignores dates in the future", () => {
    const stored = [vm(100, '', [10, 11]), vm(101, '', [16, 23]), vm(102, '', [13, 14]), vm(103, '', [-400])]
    const deleted = withStoredGuests(EMPTY, stored, CONTEXT).guests.filter(({discovery}) => discovery?.deleted)
    expect(deleted.map(({vmid}) => vmid)).to.deep.equal([102])
  })

  it('starts no template, old autopilot or guest with access to the node', () => {
    const lines = ['', 'template: 1', 'tags: a;homelab-autopilot', 'args: -x', 'hookscript: nas:snippets/x']
    const stored = lines.map((line, index) => vm(100 + index, `onboot: 1\n${line}`))
    const started = withStoredGuests(EMPTY, stored, CONTEXT).guests.filter(({wasRunning}) => wasRunning)
    expect(started.map(({vmid}) => vmid)).to.deep.equal([100])
  })

  it("does not give a bundled guest another guest's backup with the same VMID", () => {
    const web = {
      service: 'web',
      vmid: 100,
      type: 'qemu',
      node: '',
      wasRunning: true,
      savedConfig: 'smbios1: uuid=a',
    } as const
    const {guests, warnings} = withStoredGuests({...EMPTY, guests: [web]}, [vm(100, 'smbios1: uuid=b')], CONTEXT)
    expect(guests).to.deep.equal([web])
    expect(warnings?.[0]?.message).to.contain('belongs to another guest')
  })
})
