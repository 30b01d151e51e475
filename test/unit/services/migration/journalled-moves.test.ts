import {expect} from 'chai'
import {ok} from 'neverthrow'
import type {DrainJournal} from '../../../../src/domain/migration/journal.js'
import {PLACEMENT_POLICY} from '../../../../src/domain/placement/reach.js'
import {JournalKeeper} from '../../../../src/services/migration/journal.js'
import {JournalledMoves, type JournalledMove} from '../../../../src/services/migration/journalled-moves.js'
import {MigrateService} from '../../../../src/services/migration/migrate.js'
import {DrainWatch} from '../../../../src/services/migration/watch.js'
import {StubPve} from '../../../helpers/proxmox/stub-pve.js'
import {expectOk} from '../../../helpers/result.js'

const GIB = 2 ** 30

describe('journalled moves', () => {
  const step = (vmid: number): JournalledMove => ({
    vmid,
    type: 'qemu',
    from: 'n1',
    to: 'n2',
    manner: 'online',
    memoryBytes: 4 * GIB,
    copies: false,
    begun: false,
    before: 'begun',
    undone: 'planned',
  })

  /**
   * Returns the outcome of moving 101 while 100 is migrating to the same node. `listed` is the cluster's view of 100.
   */
  const second = async (listed: {node: string; status: string}, gib: number) => {
    let seen = {node: 'n1', status: 'running'}
    let end = (): void => undefined
    const over = new Promise<void>((resolve) => {
      end = resolve
    })
    let journal: DrainJournal = {
      version: 1,
      node: 'n1',
      run: 'this',
      begunAt: '',
      phase: 'draining',
      blocked: 'fail',
      steps: [],
    }
    const store = {
      read: () => ok(journal),
      write(next: DrainJournal) {
        journal = next
        return ok(undefined)
      },
      remove: () => ok(undefined),
    }
    const guest = (vmid: number, at: object) => ({vmid, type: 'qemu', template: false, memoryBytes: 4 * GIB, ...at})
    const pve = new StubPve()
      .with(MigrateService, {
        async move({vmid}: {vmid: number}) {
          if (vmid === 100) await over
          return ok({node: 'n2'})
        },
      })
      .with(DrainWatch, {
        quorum: async () => ok(undefined),
        settled: async () =>
          ok({
            nodes: [
              {
                node: 'n2',
                status: 'online',
                memoryBytes: 10 * GIB,
                memoryUsedBytes: seen.node === 'n2' && seen.status === 'running' ? 4 * GIB : 0,
              },
            ],
            guests: [guest(100, seen), guest(101, {node: 'n1', status: 'running'})],
            storages: [],
          }),
      })
    const keeper = expectOk(JournalKeeper.take(store, journal))
    const moves = new JournalledMoves(pve, {
      keeper,
      waitOptions: {deadline: Number.MAX_SAFE_INTEGER},
      policy: PLACEMENT_POLICY,
    })
    const first = moves.move(step(100))
    await new Promise(setImmediate)
    seen = listed
    const done = await moves.move({...step(101), memoryBytes: gib * GIB})
    end()
    expect((await first).isOk()).to.equal(true)
    return done.isOk() ? 'moved' : done.error.kind
  }

  it('a migrating guest is counted once, wherever it is listed', async () => {
    for (const listed of [
      {node: 'n1', status: 'running'},
      {node: 'n2', status: 'running'},
      {node: 'n2', status: 'stopped'},
    ]) {
      // 9 of 10 GiB are usable, and a running migration takes 4 of them.
      expect(await second(listed, 5), JSON.stringify(listed)).to.equal('moved')
      expect(await second(listed, 6), JSON.stringify(listed)).to.equal('no-capacity')
    }
  })
})
