import {expect} from 'chai'
import {okAsync} from 'neverthrow'
import type {Backup} from '../../../../src/domain/backup/backup.js'
import {BackupRepository} from '../../../../src/repositories/storage/backups.js'
import {NodeStorageRepository} from '../../../../src/repositories/storage/node-storages.js'
import {BackupInventoryService} from '../../../../src/services/backup/find.js'
import {RestorePreparation} from '../../../../src/services/backup/plan-restore.js'
import type {GuestRestoreRequest} from '../../../../src/services/backup/restore-request.js'
import {Inventory} from '../../../../src/services/lookup/inventory.js'
import {StubPve} from '../../../helpers/proxmox/stub-pve.js'
import {expectErr, expectOk} from '../../../helpers/result.js'

const GIB = 2 ** 30
const VOLUME = 'pbs:backup/vm/101/2026-01-02T03:04:05Z'

describe('restoring a VM that has more memory than the node has free', () => {
  function prepare(request: Partial<GuestRestoreRequest>) {
    const pve = new StubPve()
    const backup = {volume: VOLUME, storage: 'pbs', node: 'a', type: 'qemu', vmid: 101} as Backup
    const nodes = [{node: 'a', status: 'online', memoryBytes: 8 * GIB, memoryUsedBytes: 7 * GIB}]
    const storages = [{storage: 'pbs', node: 'a', available: true, content: ['backup']}]
    pve.stub(Inventory).resources.returns(okAsync({nodes, storages, guests: []} as never))
    pve.stub(BackupInventoryService).find.returns(okAsync(backup))
    pve.stub(NodeStorageRepository).list.returns(okAsync([]))
    pve.stub(BackupRepository).config.returns(okAsync('name: db\nmemory: 4096\n'))
    return pve.service(RestorePreparation).prepare({
      backup: VOLUME,
      places: {},
      inPlace: false,
      stop: false,
      safetyCopy: false,
      live: false,
      settings: {storage: {from: new Map()}, options: {}},
      ...request,
    })
  }

  it('is allowed if the VM stays stopped', async () => {
    for (const request of [{}, {start: false}]) expect(expectOk(await prepare(request)).node).to.equal('a')
  })

  it('is refused if the VM will start', async () => {
    for (const request of [{start: true}, {live: true}, {isIsolatedLater: true}] as const) {
      expect(expectErr(await prepare(request)).message).to.contain('memory')
    }
  })
})

describe('restoring in place', () => {
  async function refusalFor(backup: Partial<Backup>, request: Partial<GuestRestoreRequest> = {}): Promise<string> {
    const pve = new StubPve()
    pve.stub(BackupInventoryService).find.returns(okAsync(backup as Backup))
    const prepared = await pve.service(RestorePreparation).prepare({inPlace: true, ...request} as GuestRestoreRequest)
    return expectErr(prepared).message
  }

  it('is refused with a VMID, which may name another guest than the backup does', async () => {
    expect(await refusalFor({volume: VOLUME, type: 'qemu', vmid: 101}, {vmid: 102})).to.contain('--vmid cannot be used')
  })

  it('is refused for a renamed backup', async () => {
    expect(await refusalFor({volume: 'nas:backup/photos.vma.zst'})).to.contain('its guest is unknown')
  })
})
