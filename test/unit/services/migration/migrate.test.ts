import {expect} from 'chai'
import {okAsync} from 'neverthrow'
import sinon from 'sinon'
import type {Guest} from '../../../../src/domain/guest.js'
import {HaRepository} from '../../../../src/repositories/cluster/ha.js'
import {GuestRepository} from '../../../../src/repositories/guest/guests.js'
import {MigrateRepository} from '../../../../src/repositories/guest/migrate.js'
import {ReleaseGate} from '../../../../src/services/access/release.js'
import {Inventory} from '../../../../src/services/lookup/inventory.js'
import {MigrateService} from '../../../../src/services/migration/migrate.js'
import {StubPve} from '../../../helpers/proxmox/stub-pve.js'
import {expectErr} from '../../../helpers/result.js'
import {FakeClock} from '../../../helpers/time/fake-clock.js'

const vm: Guest = {vmid: 101, name: 'web', type: 'qemu', node: 'a', status: 'running', template: false, tags: []}
const container: Guest = {...vm, type: 'lxc'}
const REQUEST = {target: 'b', restart: true, localDisks: false}
const upidOf = (type: string) => `UPID:a:00000001:00000001:6B017633:${type}:101:root@pam:`

/** @param seen the guest in the cluster's list at each poll */
function setUp(type: string, seen: readonly Partial<Guest>[], {release = '9.2', status = 'running', guest = vm} = {}) {
  const clock = new FakeClock(0)
  const pve = new StubPve(clock).with(ReleaseGate, {release: () => okAsync(release)})
  const [guests, migrations] = [pve.stub(GuestRepository), pve.stub(MigrateRepository)]
  const nodes = ['a', 'b', 'c'].map((node) => ({node, status: 'online' as const}))
  let polls = 0
  pve.stub(Inventory).resources.callsFake(() => {
    const now = {...guest, ...seen[Math.min(polls++, seen.length - 1)]}
    return okAsync({nodes, storages: [], guests: [now]})
  })
  guests.status.callsFake(({node}) => okAsync(node === 'a' ? 'running' : status))
  guests.config.callsFake(() => okAsync({}))
  pve.stub(HaRepository).members.callsFake(() => okAsync([]))
  migrations.check.callsFake(() => okAsync({running: true, localDisks: [], localResources: []}))
  migrations.migrate.callsFake(() => okAsync(upidOf(type)))
  return {clock, migrations, service: pve.service(MigrateService)}
}

describe('moving a guest', () => {
  const here = {node: 'a', haState: 'started'}
  const going = {node: 'a', haState: 'migrate'}
  const onTarget = {node: 'b', haState: 'started'}
  for (const [title, seen, end, options] of [
    ['ends when HA has started it there', [here, here, going, {...onTarget, haState: 'migrate'}, onTarget], 'b'],
    ['takes a stop on the way for a part of it', [here, going, {...onTarget, haState: 'stopped'}, onTarget], 'b'],
    ['gives HA a minute and a half to begin', [...Array<object>(40).fill(here), onTarget], 'b'],
    ['fails when HA never begins', [here], 'task-failed'],
    ['fails when HA brings it back', [here, going, here], 'task-failed'],
    ['fails when HA puts it elsewhere', [here, going, {...onTarget, node: 'c'}], 'task-failed'],
    ['fails when HA gives up', [here, going, {...here, haState: 'error'}], 'task-failed'],
    ['fails when it does not run there', [here, onTarget], 'task-failed', {status: 'stopped'}],
  ] as [string, Partial<Guest>[], string, {status?: string}?][]) {
    it(title, async () => {
      const {service} = setUp('hamigrate', seen, options)
      const moved = await service.move(vm, REQUEST, {deadline: 1_000_000})
      expect(
        moved.match(
          ({node}) => node,
          ({kind}) => kind,
        ),
      ).to.equal(end)
    })
  }

  it('a migration is not complete if its task succeeded but the guest has not moved', async () => {
    const moved = await setUp('qmigrate', [here]).service.move(vm, REQUEST, {deadline: 1_000_000})
    expect(expectErr(moved).kind).to.equal('task-failed')
  })

  for (const [release, asked] of [
    ['8.4', false],
    ['9.0', true],
  ] as const) {
    it(`asks Proxmox VE ${release} ${asked ? 'what keeps a container from it' : 'nothing about containers'}`, async () => {
      const {migrations, service} = setUp('vzmigrate', [here], {release, guest: container})
      expect((await service.plan(container, REQUEST)).isOk()).to.equal(true)
      sinon.assert.callCount(migrations.check, asked ? 1 : 0)
    })
  }
})
