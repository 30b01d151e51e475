import {expect} from 'chai'
import {errAsync, okAsync} from 'neverthrow'
import {failure} from '../../../../src/domain/failure.js'
import {AccessRepository} from '../../../../src/repositories/access/access.js'
import {JobRepository} from '../../../../src/repositories/cluster/jobs.js'
import {GuestRepository} from '../../../../src/repositories/guest/guests.js'
import {BackupRepository} from '../../../../src/repositories/storage/backups.js'
import {StorageRepository} from '../../../../src/repositories/storage/storages.js'
import {BackupInventoryService} from '../../../../src/services/backup/find.js'
import {Inventory} from '../../../../src/services/lookup/inventory.js'
import {WEB} from '../../../helpers/backup/audit-facts.js'
import {StubPve} from '../../../helpers/proxmox/stub-pve.js'
import {expectOk} from '../../../helpers/result.js'

const TIME = '2026-01-02T03:04:05Z'

describe('copies of one backup on several storages', () => {
  function setUp() {
    const pve = new StubPve()
    const common = {node: 'pve1', content: ['backup'], shared: true, available: true}
    const storages = ['offsite', 'pbs', 'remote'].map((storage) => ({...common, storage}))
    pve.stub(Inventory).resources.returns(okAsync({nodes: [{node: 'pve1'}], guests: [WEB], storages} as never))
    const row = {vmid: 100, type: 'qemu', time: Date.parse(TIME) / 1000, protected: false} as const
    const backups = pve.stub(BackupRepository)
    backups.list.callsFake((_node, storage) => okAsync([{...row, volume: `${storage}:backup/vm/100/${TIME}`}]))
    backups.config.returns(okAsync('name: web'))
    pve.stub(GuestRepository).config.returns(okAsync({name: 'web'} as never))
    return {pve, backups, row, inventory: pve.service(BackupInventoryService), jobs: pve.stub(JobRepository)}
  }

  it("the copy on the storage of the guest's job is listed first and chosen", async () => {
    const {inventory, jobs} = setUp()
    const job = {enabled: true, exclude: [], vmids: [100], storage: 'pbs'}
    const others = [
      {...job, storage: 'offsite', vmids: [101]},
      {...job, storage: 'offsite', enabled: false},
    ]
    jobs.list.returns(okAsync([job, ...others] as never))
    expect(expectOk(await inventory.list()).backups[0]?.storage).to.equal('pbs')
    for (const name of ['web', 'web@latest', 'web@oldest', 'web@2026-01-01']) {
      expect(expectOk(await inventory.find(name)).storage, name).to.equal('pbs')
    }
  })

  it('a storage that hides a newer backup from the login is named', async () => {
    const {backups, inventory, jobs, pve, row} = setUp()
    jobs.list.returns(okAsync([]))
    pve.stub(StorageRepository).list.returns(okAsync([]))
    pve.stub(AccessRepository).permissions.returns(okAsync({}))
    const hidden = {
      ...row,
      time: row.time + 1,
      volume: 'pbs:backup/vm/100/2026-01-02T03:04:06Z',
      detailsHidden: true,
    } as const
    backups.listNames.callsFake((_node, storage) => okAsync(storage === 'pbs' ? [hidden] : []))
    const warnings: string[] = []
    const found = await inventory.find('web', {onUnseen: async (warning) => void warnings.push(String(warning))})
    expect(expectOk(found).time).to.equal(TIME)
    expect(warnings).to.have.length(1)
    expect(warnings[0]).to.contain('pbs on pve1 may have newer backups')
  })

  it('a login that may not read the jobs still finds a copy', async () => {
    const {inventory, jobs} = setUp()
    jobs.list.returns(errAsync(failure('permission', 'no')))
    expect(expectOk(await inventory.find('web')).storage).to.equal('offsite')
  })
})
