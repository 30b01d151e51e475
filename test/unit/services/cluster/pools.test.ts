import {expect} from 'chai'
import {errAsync, okAsync} from 'neverthrow'
import {failure} from '../../../../src/domain/failure.js'
import {PoolRepository} from '../../../../src/repositories/cluster/pools.js'
import {PoolService} from '../../../../src/services/cluster/pools.js'
import {Inventory} from '../../../../src/services/lookup/inventory.js'
import {BackupLosses} from '../../../../src/services/storage/backup-losses.js'
import {StubPve} from '../../../helpers/proxmox/stub-pve.js'
import {expectErr, expectOk} from '../../../helpers/result.js'

describe('pools', () => {
  it('pools are listed by name with their member counts', async () => {
    const pve = new StubPve()
    const pools = pve.stub(PoolRepository)
    pools.list.returns(okAsync([{name: 'lab10'}, {name: 'lab2', comment: 'to play with'}]))
    pools.members.withArgs('lab10').returns(okAsync({vmids: [], storages: ['nas'], others: []}))
    pools.members.withArgs('lab2').returns(okAsync({vmids: [100, 101], storages: [], others: []}))
    expect(expectOk(await pve.service(PoolService).list())).to.deep.equal([
      {name: 'lab2', comment: 'to play with', guestCount: 2, storageCount: 0},
      {name: 'lab10', guestCount: 0, storageCount: 1},
    ])
  })

  it('listing pools fails if their members cannot be read', async () => {
    const pve = new StubPve()
    const pools = pve.stub(PoolRepository)
    pools.list.returns(okAsync([{name: 'lab'}]))
    pools.members.returns(errAsync(failure('unreachable', 'no answer')))
    expect(expectErr(await pve.service(PoolService).list()).message).to.equal('no answer')
  })

  it('a pool shows members of other types', async () => {
    const pve = new StubPve()
    const pools = pve.stub(PoolRepository)
    pools.list.returns(okAsync([{name: 'lab'}]))
    pools.members.returns(okAsync({vmids: [], storages: [], others: ['network/vnet/lab']}))
    pve.stub(Inventory).resources.callsFake(() => okAsync({nodes: [], storages: [], guests: []} as never))
    const pool = expectOk(await pve.service(PoolService).show('lab'))
    expect(pool.others).to.deep.equal(['network/vnet/lab'])
  })

  it('pools add and remove only the guests and storages that differ', async () => {
    const pve = new StubPve()
    const pools = pve.stub(PoolRepository)
    pools.members.returns(okAsync({vmids: [100], storages: ['nas'], others: []}))
    pools.changeMembers.returns(okAsync(undefined) as never)
    pve.stub(BackupLosses).ofPoolMembers.resolves({warnings: [], isLoss: false})
    const guests = [100, 101].map((vmid) => ({vmid, name: `g${vmid}`, type: 'qemu', tags: [], template: false}))
    pve.stub(Inventory).resources.callsFake(() => okAsync({nodes: [], storages: [], guests} as never))
    const change = async (names: readonly string[], storages: readonly string[], remove: boolean) => {
      const plan = expectOk(await pve.service(PoolService).planMembers('lab', names, storages, remove))
      return expectOk(await plan.apply({deadline: 9}))
    }

    expect(await change(['g100', 'g101'], ['nas', 'usb'], false)).to.deep.equal({
      pool: 'lab',
      vmids: [101],
      storages: ['usb'],
      changed: true,
    })
    expect(await change(['g100', 'g101'], ['nas', 'usb'], true))
      .to.include({changed: true})
      .and.deep.include({vmids: [100]})
    expect(pools.changeMembers.callCount).to.equal(2)
    expect(await change([], ['nas'], false)).to.deep.include({vmids: [], changed: false})
    expect(await change([], ['nas'], true)).to.deep.include({storages: ['nas'], changed: true})
    expect(await change(['g100'], [], false)).to.include({changed: false})
    expect(pools.changeMembers.callCount).to.equal(3)
  })
})
