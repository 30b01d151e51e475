import {expect} from 'chai'
import {proxmoxApi} from 'proxmox-api'
import {PhysicalDiskRepository} from '../../../../src/repositories/node/disks.js'
import {expectOk} from '../../../helpers/result.js'

describe('disks of nodes', () => {
  const listed = async (row: Record<string, unknown>) => {
    const api = proxmoxApi({doRequest: async () => [{devpath: '/dev/sda', ...row}]})
    const [disk] = expectOk(await new PhysicalDiskRepository({api}).list('pve1'))
    return disk!
  }

  it('converts the remaining life into wear', async () => {
    expect((await listed({wearout: 97})).wearFraction).to.equal(0.03)
    expect((await listed({wearout: '100'})).wearFraction).to.equal(0)
    expect(await listed({wearout: 'N/A'})).not.to.have.property('wearFraction')
  })

  it('leaves out what the node does not know', async () => {
    expect(await listed({wwn: 'unknown', serial: 'unknown', vendor: '   ', rpm: -1, osdid: -1})).to.deep.equal({
      node: 'pve1',
      device: '/dev/sda',
    })
  })

  it('reads one OSD, or several', async () => {
    expect((await listed({osdid: '3'})).osds).to.deep.equal([3])
    expect((await listed({osdid: 3, 'osdid-list': ['3', '4']})).osds).to.deep.equal([3, 4])
    expect(await listed({osdid: -1, 'osdid-list': null})).not.to.have.property('osds')
  })

  it('reads a disk of a workstation', async () => {
    expect(
      await listed({
        type: 'hdd',
        vendor: 'ATA     ',
        model: 'WDC_WD40EFRX',
        serial: 'WD-1',
        size: 4_000_787_030_016,
        rpm: 5400,
        health: 'PASSED',
        used: 'ZFS',
        mounted: 0,
      }),
    ).to.deep.equal({
      node: 'pve1',
      device: '/dev/sda',
      type: 'hdd',
      vendor: 'ATA',
      model: 'WDC_WD40EFRX',
      serial: 'WD-1',
      sizeBytes: 4_000_787_030_016,
      rpm: 5400,
      health: 'PASSED',
      usage: 'ZFS',
      mounted: false,
    })
  })

  it('reads the error counts of nested ZFS devices, and ignores a pending feature upgrade', async () => {
    const children = [{name: 'mirror-0', children: [{name: 'sda', state: 'FAULTED', read: 1, write: 2, cksum: 3}]}]
    const status = 'Some supported and requested features are not enabled on the pool.'
    const api = proxmoxApi({doRequest: async () => ({errors: 'No known data errors', status, children})})
    const errors = expectOk(await new PhysicalDiskRepository({api}).zfsErrors('pve1', 'tank'))
    expect(errors.dataErrors).to.equal(undefined)
    expect(errors.devices).to.deep.include({name: 'sda', state: 'FAULTED', read: 1, write: 2, checksum: 3})
  })

  const conditionOf = async (answer: Record<string, unknown>) => {
    const api = proxmoxApi({doRequest: async () => answer})
    return expectOk(await new PhysicalDiskRepository({api}).smartData('pve1', '/dev/sda'))
  }

  it('reads temperature and age from attributes, or from a text', async () => {
    const row = (id: string, raw: unknown) => ({id, raw})
    const attributes = [row('  9', '20123h+05m+12.340s'), row('190', '30'), row('194', '35 (Min/Max 20/45)')]
    expect(await conditionOf({type: 'ata', attributes})).to.deep.equal({celsius: 35, hours: 20_123})
    const nvme =
      'Critical Warning:                   0x00\nTemperature:                        41 Celsius\nPower On Hours:                     12,345\n'
    expect(await conditionOf({type: 'text', text: nvme})).to.deep.equal({celsius: 41, hours: 12_345})
    const sas = 'Current Drive Temperature:     34 C\nAccumulated power on time, hours:minutes 28334:23\n'
    expect(await conditionOf({type: 'text', text: sas})).to.deep.equal({celsius: 34, hours: 28_334})
    expect(await conditionOf({attributes: [null], text: ['x']})).to.deep.equal({})
  })
})
