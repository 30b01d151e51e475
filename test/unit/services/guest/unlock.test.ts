import {expect} from 'chai'
import {okAsync} from 'neverthrow'
import type {Guest} from '../../../../src/domain/guest.js'
import type {TaskSummary} from '../../../../src/domain/task/task.js'
import {AccessRepository} from '../../../../src/repositories/access/access.js'
import {GuestRepository} from '../../../../src/repositories/guest/guests.js'
import {TaskRepository} from '../../../../src/repositories/node/tasks.js'
import {UnlockService} from '../../../../src/services/guest/unlock.js'
import {Inventory} from '../../../../src/services/lookup/inventory.js'
import {plain} from '../../../helpers/cli/plain.js'
import {StubPve} from '../../../helpers/proxmox/stub-pve.js'
import {expectErr, expectOk} from '../../../helpers/result.js'

const WEB: Guest = {vmid: 100, name: 'web', type: 'qemu', node: 'pve2', status: 'running', template: false, tags: []}
const MIGRATION: TaskSummary = {
  upid: 'UPID:pve1:00005A3F:000B574D:6B0178DD:qmigrate:100:root@pam:',
  node: 'pve1',
  type: 'qmigrate',
  id: '100',
  user: 'root@pam',
  state: 'running',
  startedAt: '2026-11-21T10:00:00.000Z',
}

interface Situation {
  readonly tasks?: readonly TaskSummary[]
  readonly sourceStatus?: 'offline' | 'online'
  /** The guest's configuration from the moment its node lists the tasks. */
  readonly laterConfig?: Readonly<Record<string, string>>
}

/** Plans to unlock a VM that has arrived on pve2 with the lock `migrate`. */
function planUnlock({laterConfig, sourceStatus = 'online', tasks = []}: Situation) {
  let config: Readonly<Record<string, string>> = {lock: 'migrate'}
  const nodes = [
    {node: 'pve1', status: sourceStatus},
    {node: 'pve2', status: 'online' as const},
  ]
  return new StubPve()
    .with(GuestRepository, {config: () => okAsync(config)})
    .with(AccessRepository, {permissions: () => okAsync({'/nodes': {'Sys.Audit': 1}})})
    .with(Inventory, {resources: () => okAsync({nodes, storages: [], guests: [WEB]})})
    .with(TaskRepository, {
      recent: () => okAsync([...tasks]),
      list(node: string) {
        config = laterConfig ?? config
        return okAsync(tasks.filter((task) => task.node === node))
      },
    })
    .service(UnlockService)
    .plan(WEB)
}

describe('whether a lock was left behind', () => {
  it('keeps the lock of a migration that still runs on the source node', async () => {
    const {changes, preview} = expectOk(await planUnlock({tasks: [MIGRATION]}))
    expect(changes).to.equal(false)
    expect(plain(preview.refused?.hint)).to.contain(MIGRATION.upid)
  })

  it('finds no lock if its task ends between the requests', async () => {
    const {changes, preview} = expectOk(await planUnlock({laterConfig: {}}))
    expect({changes, preview}).to.deep.equal({changes: false, preview: {}})
  })

  it('keeps a lock that another task sets between the requests', async () => {
    const failed = expectErr(await planUnlock({laterConfig: {lock: 'backup'}}))
    expect(failed.message).to.equal('the lock of web (VM 100) has just changed from migrate to backup')
  })

  const LEFT_BEHIND: Readonly<Record<string, Situation>> = {
    'the migration has failed': {tasks: [{...MIGRATION, state: 'failed'}]},
    'the source node has died, and its task is still listed': {tasks: [MIGRATION], sourceStatus: 'offline'},
    'only another guest is migrating': {tasks: [{...MIGRATION, id: '101'}]},
    'only a console is open on another node': {tasks: [{...MIGRATION, type: 'vncproxy'}]},
  }
  for (const [title, situation] of Object.entries(LEFT_BEHIND)) {
    it(`removes the lock if ${title}`, async () => {
      const {changes, preview} = expectOk(await planUnlock(situation))
      expect(changes).to.equal(true)
      expect(preview.lock).to.equal('migrate')
    })
  }
})
