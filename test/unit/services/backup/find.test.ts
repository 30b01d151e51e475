import {expect} from 'chai'
import {errAsync, okAsync} from 'neverthrow'
import {failure} from '../../../../src/domain/failure.js'
import {JobRepository} from '../../../../src/repositories/cluster/jobs.js'
import {BackupRepository} from '../../../../src/repositories/storage/backups.js'
import {BackupInventoryService} from '../../../../src/services/backup/find.js'
import {Inventory} from '../../../../src/services/lookup/inventory.js'
import {WEB} from '../../../helpers/backup/audit-facts.js'
import {StubPve} from '../../../helpers/proxmox/stub-pve.js'

const TIME = '2026-01-02T03:04:05Z'

describe('copies of one backup on several storages', () => {
  function setUp() {
    const pve = new StubPve()
    const common = {node: 'pve1', content: ['backup'], shared: true, available: true}
    const storages = ['offsite', 'pbs', 'remote'].map((storage) => ({...common, storage}))
    pve.stub(Inventory).resources.returns(okAsync({nodes: [{node: 'pve1'}], guests: [WEB], storages} as never))
    const row = {vmid: 100, type: 'qemu', time: Date.parse(TIME) / 1000, protected: false} as const
    pve
      .stub(BackupRepository)
      .list.callsFake((_node, storage) => okAsync([{...row, volume: `${storage}:backup/vm/100/${TIME}`}]))
    return {inventory: pve.service(BackupInventoryService), jobs: pve.stub(JobRepository)}
  }

  it("the copy on the storage of the guest's job is listed first and chosen", async () => {
    const {inventory, jobs} = setUp()
    const job = {enabled: true, exclude: [], vmids: [100], storage: 'pbs'}
    const others = [
      {...job, storage: 'offsite', vmids: [101]},
      {...job, storage: 'offsite', enabled: false},
    ]
    jobs.list.returns(okAsync([job, ...others] as never))
    expect((await inventory.list())._unsafeUnwrap().backups[0]?.storage).to.equal('pbs')
    for (const name of ['web', 'web@latest', 'web@oldest', 'web@2026-01-01']) {
      expect((await inventory.find(name))._unsafeUnwrap().storage, name).to.equal('pbs')
    }
  })

  it('a login that may not read the jobs still finds a copy', async () => {
    const {inventory, jobs} = setUp()
    jobs.list.returns(errAsync(failure('permission', 'no')))
    expect((await inventory.find('web'))._unsafeUnwrap().storage).to.equal('offsite')
  })
})
