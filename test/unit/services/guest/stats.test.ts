import {expect} from 'chai'
import {okAsync} from 'neverthrow'
import type {Guest} from '../../../../src/domain/guest.js'
import type {CurrentGuestStatus, HistorySpan, UsagePoint} from '../../../../src/domain/guest/current-status.js'
import {GuestRepository} from '../../../../src/repositories/guest/guests.js'
import {StatsService} from '../../../../src/services/guest/stats.js'
import {StubPve} from '../../../helpers/proxmox/stub-pve.js'
import {expectOk} from '../../../helpers/result.js'

const vm: Guest = {vmid: 101, name: 'web', type: 'qemu', node: 'pve1', status: 'running', template: false, tags: []}
const RUNNING: CurrentGuestStatus = {
  status: 'running',
  template: false,
  haManaged: false,
  agentEnabled: true,
  cpuUsage: 0.5,
}
const at = (minute: number, fields: Omit<UsagePoint, 'time'> = {}): UsagePoint => ({
  time: new Date(Date.UTC(2026, 0, 2, 3, minute)).toISOString(),
  ...fields,
})

function serviceFor(now: CurrentGuestStatus, points: readonly UsagePoint[]) {
  const spans: HistorySpan[] = []
  const monitor = {
    current: () => okAsync(now),
    history(_: unknown, span: HistorySpan) {
      spans.push(span)
      return okAsync([...points])
    },
  }
  return {spans, service: new StubPve().with(GuestRepository, monitor).service(StatsService)}
}

describe('StatsService', () => {
  it('rates come from the last measured minute', async () => {
    const points = [at(1, {netInBytesPerSecond: 1}), at(2, {netInBytesPerSecond: 7, diskReadBytesPerSecond: 0}), at(3)]
    const {service, spans} = serviceFor(RUNNING, points)
    expect(expectOk(await service.read(vm))).to.deep.equal({
      vmid: 101,
      name: 'web',
      type: 'qemu',
      node: 'pve1',
      status: 'running',
      cpuUsage: 0.5,
      netInBytesPerSecond: 7,
      diskReadBytesPerSecond: 0,
      ratesAt: points[1]!.time,
    })
    expect(spans).to.deep.equal(['hour'])
  })

  it('stale rates are omitted', async () => {
    const stale = [at(1, {netInBytesPerSecond: 7}), ...[2, 3, 4, 5, 6, 7].map((minute) => at(minute))]
    const stats = expectOk(await serviceFor(RUNNING, stale).service.read(vm))
    expect(stats).not.to.have.any.keys('netInBytesPerSecond', 'ratesAt')
    const none = expectOk(await serviceFor(RUNNING, []).service.read(vm))
    expect(none).not.to.have.any.keys('netInBytesPerSecond', 'ratesAt')
  })

  it('asks for no rates of a stopped guest', async () => {
    const {service, spans} = serviceFor({...RUNNING, status: 'stopped'}, [at(1, {netInBytesPerSecond: 7})])
    expect(expectOk(await service.read(vm))).not.to.have.property('netInBytesPerSecond')
    expect(spans).to.deep.equal([])
  })

  it('the hourly data is requested once for rates and history', async () => {
    const points = [at(1), at(2, {cpuUsage: 0.1})]
    const hour = serviceFor(RUNNING, points)
    const stats = expectOk(await hour.service.read(vm, 'hour'))
    expect(stats.history).to.deep.equal(points)
    expect(stats.historySpan).to.equal('hour')
    expect(hour.spans).to.deep.equal(['hour'])
    const week = serviceFor(RUNNING, points)
    await week.service.read(vm, 'week')
    expect(week.spans).to.deep.equal(['hour', 'week'])
    const stopped = serviceFor({...RUNNING, status: 'stopped'}, points)
    expect(expectOk(await stopped.service.read(vm, 'hour')).history).to.have.length(2)
  })
})
