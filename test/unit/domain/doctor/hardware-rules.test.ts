import {expect} from 'chai'
import type {Diagnosis} from '../../../../src/domain/doctor/finding.js'
import {cephFindings, physicalDiskFindings, poolFindings} from '../../../../src/domain/doctor/hardware-rules.js'
import {replicationFindings} from '../../../../src/domain/doctor/replication-rules.js'
import type {DiskCondition, PhysicalDisk} from '../../../../src/domain/node/physical-disk.js'
import {Advice} from '../../../../src/domain/text/advice.js'
import {plain} from '../../../helpers/cli/plain.js'

const NOW = Date.parse('2026-12-21T12:00:00Z')
const onNode = (line: string, node = 'server') => new Advice([`${node}$ ${line}`])
const brief = (found: readonly Diagnosis[]) =>
  found.map(({evidence, fix, message, severity, subject}) => [severity, `${subject}: ${message}`, evidence, plain(fix)])

describe('doctor: hardware', () => {
  const disk = (more: DiskCondition & Partial<PhysicalDisk>) =>
    brief(physicalDiskFindings([{node: 'pve1', device: '/dev/sda', model: 'SSD_870', ...more}], NOW)).map((finding) =>
      finding.slice(0, 3),
    )

  it('reports disks that fail', () => {
    for (const health of ['PASSED', 'OK', 'UNKNOWN']) expect(disk({health})).to.deep.equal([])

    expect(disk({health: 'FAILED!'})).to.deep.equal([
      ['problem', '/dev/sda on pve1: disk is failing', 'SSD_870, SMART: FAILED!'],
    ])
  })

  it('forecasts when a disk is worn out', () => {
    expect(disk({wearFraction: 0.8})).to.deep.equal([])
    expect(disk({wearFraction: 0.8, hours: 30_000})).to.deep.equal([])
    expect(disk({wearFraction: 0.05, hours: 10})).to.deep.equal([])
    expect(disk({wearFraction: 0.9})).to.deep.equal([['warning', '/dev/sda on pve1: 90% worn', 'SSD_870']])
    expect(disk({wearFraction: 0.8, hours: 14_000})).to.deep.equal([
      ['warning', '/dev/sda on pve1: 80% worn', 'SSD_870, worn out in about May 2027'],
    ])
  })

  it('reports hot disks, with different limits', () => {
    expect(disk({celsius: 69})).to.deep.equal([])
    expect(disk({celsius: 70}).flat()).to.include('SSD_870, 70 °C')
    expect(disk({celsius: 55, type: 'hdd'}).flat()).to.include('/dev/sda on pve1: disk is too hot')
  })

  it('reports pools that lack a disk, or space for their metadata', () => {
    const pool = {node: 'pve1', name: 'tank'}
    const thin = (metadataUsedBytes: number) => ({
      node: 'pve1',
      name: 'pve/data',
      metadataBytes: 100,
      metadataUsedBytes,
    })
    const pools = [
      {...pool, health: 'ONLINE'},
      {...pool, health: 'DEGRADED'},
      {...pool, health: 'SUSPENDED'},
    ]
    expect(brief(poolFindings([...pools, thin(79), thin(80), thin(95)], onNode))).to.deep.equal([
      [
        ...['warning', 'pool tank on pve1: degraded', 'a disk is missing or has errors; the data is still there'],
        'pve1$ zpool status tank',
      ],
      ['problem', 'pool tank on pve1: suspended', 'data is not available', 'pve1$ zpool status tank'],
      ...(['warning', 'problem'] as const).map((severity, at) => [
        ...[severity, `pool pve/data on pve1: metadata ${[80, 95][at]}% full`, 'guests cannot write when it is full'],
        'pve1$ lvextend --poolmetadatasize +1G pve/data',
      ]),
    ])
  })

  it('reports the health status of Ceph', () => {
    expect(cephFindings(undefined, onNode)).to.deep.equal([])
    expect(cephFindings({status: 'HEALTH_OK', problems: []}, onNode)).to.deep.equal([])
    expect(brief(cephFindings({status: 'HEALTH_ERR', problems: ['1 full osd(s)']}, onNode))).to.deep.equal([
      ['problem', 'Ceph: data is not available', '1 full osd(s)', 'server$ ceph status'],
    ])
  })
})

describe('doctor: replications', () => {
  it('doctor reports failing replications', () => {
    const run = {id: '100-0', vmid: 100, node: 'pve1', target: 'pve2', failures: 0}
    const error = 'no route to host'
    const runs = [run, {...run, failures: 2, error, syncedAt: NOW - 7_200_000}, {...run, failures: 1}]
    const fix = 'homelab proxmox api post /nodes/pve1/replication/100-0/schedule_now'
    expect(brief(replicationFindings(runs, [], NOW))).to.deep.equal([
      ['problem', '100: replication to pve2 fails', 'no route to host; last copied 2h ago', fix],
      ['problem', '100: replication to pve2 fails', 'never copied', fix],
    ])
  })
})
