import {setImmediate} from 'node:timers/promises'
import {expect} from 'chai'
import {errAsync, okAsync, ResultAsync} from 'neverthrow'
import {failure, type Failure} from '../../../../src/domain/failure.js'
import type {VolumeFile} from '../../../../src/domain/file/file.js'
import type {Guest} from '../../../../src/domain/guest.js'
import {ConfigRepository} from '../../../../src/repositories/guest/config.js'
import {GuestRepository} from '../../../../src/repositories/guest/guests.js'
import {TaskRepository} from '../../../../src/repositories/node/tasks.js'
import {VolumeFileRepository} from '../../../../src/repositories/storage/files.js'
import {NodeStorageRepository} from '../../../../src/repositories/storage/node-storages.js'
import {VolumeFileService} from '../../../../src/services/file/files.js'
import {DeleteService, type DeletionOptions} from '../../../../src/services/guest/delete.js'
import {PowerService} from '../../../../src/services/guest/power.js'
import {Inventory} from '../../../../src/services/lookup/inventory.js'
import {StubPve} from '../../../helpers/proxmox/stub-pve.js'
import {expectErr, expectOk} from '../../../helpers/result.js'

const db: Guest = {vmid: 101, name: 'db', type: 'qemu', node: 'a', status: 'stopped', template: false, tags: []}
const UPID = 'UPID:a:00000001:00000001:6B017633:qmdestroy:101:root@pam:'
const OPTIONS: DeletionOptions = {stopFirst: false, purge: false, unreferencedDisks: false}
const no = failure('permission', 'no')
const lost = failure('outcome-unknown', 'lost')

describe('deleting a guest', () => {
  interface Course {
    readonly guest?: Guest
    readonly options?: Partial<DeletionOptions>
    readonly fails?: Partial<Record<'delete' | 'stop', Failure>>
    /** Who has the VMID after the first request. */
    readonly then?: string
  }

  function setUp({fails = {}, guest = db, then = 'db'}: Course = {}) {
    const pve = new StubPve()
    const did: string[] = []
    const [guests, storages] = [pve.stub(GuestRepository), pve.stub(NodeStorageRepository)]
    pve.stub(Inventory).resources.callsFake(() => okAsync({nodes: [], storages: [], guests: [guest]}))
    guests.config.callsFake(() =>
      okAsync({name: did.includes('delete') ? then : 'db', scsi0: 'x:base-101-disk-0,size=1G'}),
    )
    guests.status.callsFake(() => okAsync('stopped'))
    guests.delete.callsFake(() => {
      did.push('delete')
      return fails.delete === undefined ? okAsync(UPID) : errAsync(fails.delete)
    })
    pve.stub(PowerService).power.callsFake(() => {
      did.push('stop')
      return fails.stop === undefined ? okAsync({} as never) : errAsync(fails.stop)
    })
    const storage = {type: 'dir', content: ['images'], enabled: true, active: true, shared: false}
    storages.list.callsFake(() =>
      okAsync([
        {...storage, storage: 'x'},
        {...storage, storage: 'iso', content: ['iso']},
        {...storage, storage: 'off', enabled: false},
        {...storage, storage: 'down', active: false},
      ]),
    )
    const volumes = ['base-101-disk-0', 'base-101-disk-0/vm-105-disk-0', 'vm-101-disk-9', 'vm-102-disk-0']
    storages.volumes.callsFake((_node, name) =>
      okAsync(volumes.map((volume) => ({volume: `${name}:${volume}`, content: 'images'}))),
    )
    return {did, guests, service: pve.service(DeleteService)}
  }

  for (const [title, course, end] of [
    ['deletes it', {then: 'new'}, 'delete: deleted'],
    ['fails if it still exists after the task', {}, 'delete: task-failed'],
    ['stops it before on request', {options: {stopFirst: true}, then: 'new'}, 'stop delete: deleted'],
    ['deletes nothing that does not stop', {options: {stopFirst: true}, fails: {stop: no}}, 'stop: permission'],
    ['ends with the refusal of the server', {fails: {delete: no}}, 'delete: permission'],
    ['is requested again when the answer was lost', {fails: {delete: lost}}, 'delete delete: outcome-unknown'],
    ['is not when the VMID has a new guest', {fails: {delete: lost}, then: 'new'}, 'delete: outcome-unknown'],
  ] as [string, Course, string][]) {
    it(title, async () => {
      const {did, service} = setUp(course)
      const jobs = {backups: [], replications: []}
      const plan = expectOk(await service.plan(db, {...OPTIONS, ...course.options}, jobs))
      const how = (await plan.apply({deadline: 1e9})).match(
        ({status}) => status,
        ({kind}) => kind,
      )
      expect(`${did.join(' ')}: ${how}`).to.equal(end)
    })
  }

  it('neither stops nor deletes a guest that took the VMID after the plan', async () => {
    const {did, guests, service} = setUp()
    const plan = await service.plan(db, {...OPTIONS, stopFirst: true}, {backups: [], replications: []})
    guests.config.callsFake(() => okAsync({name: 'mail'}))
    const deleted = await expectOk(plan).apply({deadline: 1e9})
    expect(did).to.deep.equal([])
    expect(expectErr(deleted).details).to.include({reason: 'other-guest'})
  })

  it('a deletion does not wait with --no-wait', async () => {
    const plan = expectOk(await setUp().service.plan(db, OPTIONS, {backups: [], replications: []}))
    const started = expectOk(await plan.apply({deadline: 9, detach: true}))
    expect(started).to.include({changed: true, status: 'stopped', upid: UPID})
  })

  it('a deletion plan lists everything that is deleted with the guest', async () => {
    const job = (id: string, vmid: number) => ({id, vmids: [vmid]})
    const jobs = {backups: [job('b1', 101), job('b2', 102)], replications: [job('r1', 101)]}
    const options = {...OPTIONS, purge: true, unreferencedDisks: true}
    const {preview} = expectOk(await setUp().service.plan(db, options, jobs))
    expect(preview.disks.map(({volume}) => volume)).to.deep.equal(['x:base-101-disk-0', 'x:vm-101-disk-9'])
    expect(preview).to.deep.include({backupJobs: ['b1'], replicationJobs: ['r1']})
  })

  it('deleting a template with linked clones is refused', async () => {
    const template = {...db, template: true}
    const jobs = {backups: undefined, replications: undefined}
    const refused = await setUp({guest: template}).service.plan(template, OPTIONS, jobs)
    expect(expectErr(refused).message).to.match(/^cannot delete .+: .*105.* is a linked clone of it$/)
  })
})

describe('deleting a file', () => {
  const file: VolumeFile = {volume: 'x:iso/a.iso', name: 'a.iso', storage: 'x', shared: false, nodes: ['a']}
  const existing = [{volume: file.volume, content: 'iso'}]
  for (const [title, sent, lists, end] of [
    ['ends when it is gone', UPID, [[]], 'gone'],
    ['ends without a task, too', undefined, [[]], 'gone'],
    ['fails while it is there', UPID, [existing], 'task-failed'],
    ['ends with the refusal of the server', no, [[]], 'permission'],
    ['finds out what became of a lost request', lost, [[]], 'gone'],
    ['does not claim that it is gone when it is not', lost, [existing], 'outcome-unknown'],
  ] as const) {
    it(title, async () => {
      const pve = new StubPve()
      pve.stub(VolumeFileRepository).delete.callsFake(() => (typeof sent === 'object' ? errAsync(sent) : okAsync(sent)))
      pve.stub(NodeStorageRepository).volumes.callsFake(() => okAsync([...lists[0]]))
      const done = await pve.service(VolumeFileService).delete('iso', file, {deadline: 9})
      expect(
        done.match(
          () => 'gone',
          ({kind}) => kind,
        ),
      ).to.equal(end)
    })
  }

  it('deleting a file is refused while a VM has it in a drive, now or pending', async () => {
    const drive = {ide2: `${file.volume},media=cdrom`}
    for (const [settings, end] of [
      [{now: drive, next: {}}, 'in-use'],
      [{now: {}, next: drive}, 'in-use'],
      [{now: {description: `see ${file.volume}`}, next: {}}, 'ok'],
      [no, 'use-unknown'],
      [failure('not-found', 'gone'), 'ok'],
    ] as const) {
      const pve = new StubPve()
      const nodes = [{node: 'a', status: 'online' as const}]
      const storages = [{storage: 'x', node: 'a', available: true, shared: false, content: ['iso']}]
      pve
        .stub(Inventory)
        .resources.callsFake(() => okAsync({nodes, storages, guests: [db, {...db, vmid: 7, node: 'b'}]}))
      pve.stub(NodeStorageRepository).volumes.callsFake(() => okAsync(existing))
      pve
        .stub(ConfigRepository)
        .settings.callsFake(() => ('kind' in settings ? errAsync(settings) : okAsync(settings as never)))
      const planned = await pve.service(VolumeFileService).planDeletion('iso', 'a.iso', {force: false})
      expect(
        planned.match(
          () => 'ok',
          ({details}) => details?.['reason'],
        ),
      ).to.equal(end)
    }
  })

  describe('together with another guest on its storage', () => {
    async function deleteTwo({shared = true, detach = false, interrupts = false}): Promise<string[]> {
      const pve = new StubPve()
      const events: string[] = []
      const interruption = new AbortController()
      const storages = [{storage: 'x', node: 'a', shared} as never]
      pve.stub(Inventory).resources.callsFake(() => okAsync({nodes: [], guests: [], storages}))
      const guests = pve.stub(GuestRepository)
      guests.config.callsFake(({vmid}) => okAsync({scsi0: `x:vm-${vmid}-disk-0`}))
      guests.status.callsFake(() => okAsync('stopped'))
      guests.delete.callsFake(() => {
        events.push('start')
        return okAsync(UPID)
      })
      pve.stub(TaskRepository).status.callsFake(() =>
        ResultAsync.fromSafePromise(setImmediate()).map(() => {
          events.push('end')
          if (interrupts) interruption.abort()
          return {running: false, exitStatus: 'OK', startedAt: new Date(0)}
        }),
      )
      const deletions = [101, 102].map((vmid) =>
        pve
          .service(DeleteService)
          .plan({...db, vmid}, OPTIONS, {backups: [], replications: []})
          .andThen((plan) => plan.apply({deadline: 60_000, detach, signal: interruption.signal})),
      )
      expect((await ResultAsync.combine(deletions)).isErr()).to.equal(interrupts)
      return events
    }

    it('deletions take turns only on a shared storage', async () => {
      expect(await deleteTwo({})).to.deep.equal(['start', 'end', 'start', 'end'])
      expect(await deleteTwo({shared: false})).to.deep.equal(['start', 'start', 'end', 'end'])
    })

    it('--no-wait leaves only the last deletion running', async () => {
      expect(await deleteTwo({detach: true})).to.deep.equal(['start', 'end', 'start'])
    })

    it('a queued deletion does not start after an interrupt', async () => {
      expect(await deleteTwo({interrupts: true})).to.deep.equal(['start', 'end'])
    })
  })
})
