import {expect} from 'chai'
import {errAsync, okAsync} from 'neverthrow'
import {failure} from '../../../../src/domain/failure.js'
import type {Guest} from '../../../../src/domain/guest.js'
import {GuestRepository} from '../../../../src/repositories/guest/guests.js'
import {NodeRepository} from '../../../../src/repositories/node/nodes.js'
import {BackupRepository, type PruneEntry} from '../../../../src/repositories/storage/backups.js'
import {BackupChangeService} from '../../../../src/services/backup/change.js'
import {BackupPruneService} from '../../../../src/services/backup/prune.js'
import {Inventory} from '../../../../src/services/lookup/inventory.js'
import {StubPve} from '../../../helpers/proxmox/stub-pve.js'
import {expectErr} from '../../../helpers/result.js'
import {FakeClock} from '../../../helpers/time/fake-clock.js'

const db: Guest = {vmid: 101, name: 'db', type: 'qemu', node: 'a', status: 'running', template: false, tags: []}
const nas = {storage: 'nas', node: 'a', available: true, shared: true, content: ['backup'], type: 'nfs'}
const unreachable = failure('unreachable', 'timed out')
const volumeOf = (day: number) => `nas:backup/day-${day}`

/** Four daily backups, of which the server would keep the last. That of day 3 is from another server. */
function setUp() {
  const pve = new StubPve(new FakeClock(Date.UTC(2026, 0, 5)))
  const entries = [4, 3, 2, 1].map((day): PruneEntry => ({
    volume: volumeOf(day),
    vmid: 101,
    type: 'qemu',
    time: Date.UTC(2026, 0, day) / 1000,
    mark: day === 4 ? 'keep' : 'remove',
  }))
  const resources = {nodes: [{node: 'a', status: 'online'}], guests: [db], storages: [nas]}
  pve.stub(Inventory).resources.callsFake(() => okAsync(resources as never))
  const guests = pve.stub(GuestRepository)
  guests.config.returns(okAsync({name: 'db'}))
  pve.stub(NodeRepository).timeZone.returns(okAsync('UTC'))
  const backups = pve.stub(BackupRepository)
  backups.prunePlan.returns(okAsync(entries))
  backups.list.returns(okAsync([]))
  backups.config.returns(okAsync('name: db'))
  backups.config.withArgs('a', volumeOf(3)).returns(okAsync('name: other'))
  const changes = pve.stub(BackupChangeService)
  const plan = (trustServer = false) => pve.service(BackupPruneService).plan({places: {}, keep: {last: 1}, trustServer})
  return {backups, changes, guests, plan}
}

describe('pruning a storage that another server shares', () => {
  it('is not planned if the owner of a backup cannot be read', async () => {
    const {backups, plan} = setUp()
    backups.config.withArgs('a', volumeOf(3)).returns(errAsync(unreachable))
    expect(expectErr(await plan())).to.equal(unreachable)
  })

  it('needs --trust-server if the guest itself cannot be read', async () => {
    const {guests, plan} = setUp()
    guests.config.returns(errAsync(unreachable))
    expect(expectErr(await plan()).hint).to.contain('--trust-server')
    expect((await plan(true)).isOk()).to.equal(true)
  })

  it("skips the other server's backup, and stops at the first failed deletion", async () => {
    const {backups, changes, plan} = setUp()
    changes.delete.returns(errAsync(unreachable))
    const pruned = await plan().andThen(([first]) => first!.apply({deadline: Number.MAX_SAFE_INTEGER}))
    expect(expectErr(pruned)).to.equal(unreachable)
    expect(changes.delete.args.map(([{volume}]) => volume)).to.deep.equal([volumeOf(2)])
    expect(backups.prune.callCount).to.equal(0)
  })
})
