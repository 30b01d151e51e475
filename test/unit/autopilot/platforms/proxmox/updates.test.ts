import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {expect} from 'chai'
import {errAsync, okAsync} from 'neverthrow'
import {GuestPrograms} from '../../../../../src/autopilot/core/programs/guest-programs.js'
import {Programs} from '../../../../../src/autopilot/core/programs/program.js'
import {GuestUpdates, type GuestUpdateSettings} from '../../../../../src/autopilot/platforms/proxmox/updates.js'
import {failure} from '../../../../../src/domain/failure.js'
import type {Guest} from '../../../../../src/domain/guest.js'
import type {Snapshot} from '../../../../../src/domain/snapshot/snapshot.js'
import {GuestService} from '../../../../../src/services/lookup/guests.js'
import {Inventory} from '../../../../../src/services/lookup/inventory.js'
import {makePlan} from '../../../../../src/services/operation/plan.js'
import {SnapshotCreateService} from '../../../../../src/services/snapshot/create.js'
import {SnapshotDeleteService} from '../../../../../src/services/snapshot/delete.js'
import {SnapshotRollbackService} from '../../../../../src/services/snapshot/rollback.js'
import {SnapshotService} from '../../../../../src/services/snapshot/snapshots.js'
import {directRoute} from '../../../../helpers/autopilot/node-route.js'
import {StubPve} from '../../../../helpers/proxmox/stub-pve.js'
import {expectErr, expectOk} from '../../../../helpers/result.js'
import {FakeClock} from '../../../../helpers/time/fake-clock.js'

const guest: Guest = {vmid: 101, name: 'shop', type: 'qemu', node: 'a', status: 'running', template: false, tags: []}
const RUN = '20260102-030405-abcd'
const NAME = `homelab-${RUN}`
const snapshot = (name: string, more: Partial<Snapshot> = {}): Snapshot => ({
  name,
  ram: false,
  automatic: false,
  createdAt: '2026-01-01T00:00:00.000Z',
  ...more,
})

describe('snapshots before updates', () => {
  function setUp(snapshots: readonly Snapshot[] = [], isKept = true) {
    const pve = new StubPve(new FakeClock(1000))
    const did: string[] = []
    const broken = new Map<string, ReturnType<typeof failure>>()
    const plan = (what: string, result: object = {}) => {
      const failed = broken.get(what.split(' ')[0]!)
      const apply = () => (did.push(what), failed === undefined ? okAsync(result) : errAsync(failed))
      return okAsync(makePlan({preview: {}, apply})) as never
    }

    pve.stub(GuestService).find.callsFake((_type, name) => (did.push(`find ${name}`), okAsync(guest)))
    pve.stub(SnapshotService).of.callsFake(() => okAsync({set: {snapshots, running: true}} as never))
    pve.stub(SnapshotCreateService).plan.callsFake((_guest, {name, ram}) => plan(`create ${name} ${ram}`))
    pve
      .stub(SnapshotDeleteService)
      .plan.callsFake((_guest, names, {force}) => plan(`delete ${names.join(' ')}${force ? ' by force' : ''}`))
    pve.stub(SnapshotRollbackService).plan.callsFake((_guest, name, start) => plan(`return to ${name} ${start}`))
    const service = {name: 'shop', type: 'vm', vmid: 101, backup: true, paths: [], exclude: []}
    const update = {strategy: 'apt', snapshot: isKept, restart: false}
    const settings = {service, update, waitOptions: () => ({deadline: 9})} as unknown as GuestUpdateSettings
    return {broken, did, updates: new GuestUpdates(pve, settings)}
  }

  it('an update snapshot is created once per run, and only if configured', async () => {
    const {did, updates} = setUp()
    expect(expectOk(await updates.createRollbackPoint(RUN))).to.deep.equal({id: NAME, run: RUN, time: 1000})
    expect(did).to.deep.equal(['find vmid=101', `create ${NAME} no`])
    const known = setUp([snapshot('other'), snapshot(NAME)])
    expect(expectOk(await known.updates.createRollbackPoint(RUN))?.time).to.equal(Date.UTC(2026, 0, 1))
    expect(known.did).to.deep.equal(['find vmid=101'])
    const unwanted = setUp([], false)
    expect([expectOk(await unwanted.updates.createRollbackPoint(RUN)), unwanted.did]).to.deep.equal([undefined, []])
  })

  it('an incomplete update snapshot is replaced', async () => {
    const {broken, did, updates} = setUp([snapshot(NAME, {snapState: 'prepare'})])
    await updates.createRollbackPoint(RUN)
    expect(did.slice(1)).to.deep.equal([`delete ${NAME} by force`, `create ${NAME} no`])
    broken.set('delete', failure('locked', 'busy'))
    expect(expectErr(await updates.createRollbackPoint(RUN)).kind).to.equal('locked')
    expect(did.at(-1)).to.equal(`delete ${NAME} by force`)
  })

  it('a failed snapshot prevents the update, unless the config file allows it', async () => {
    const {broken, updates} = setUp()
    broken.set('create', failure('refused', 'full', {hint: 'Free up space'}))
    const failed = expectErr(await updates.createRollbackPoint(RUN))
    expect(failed).to.include({
      message: 'shop was not updated, because its snapshot failed: full',
      hint: 'Free up space',
    })
    broken.set('create', failure('refused', 'no', {hint: 'Use LVM', details: {reason: 'storage-feature'}}))
    expect(expectErr(await updates.createRollbackPoint(RUN)).hint).to.contain(
      'Use LVM. To update without a rollback point',
    )
  })

  it('update snapshots are listed newest first, without other snapshots', async () => {
    const older = '20260101-030405-abcd'
    const {did, updates} = setUp([
      ...[snapshot(`homelab-${older}`), snapshot(NAME, {createdAt: '2026-01-02T00:00:00.000Z'})],
      ...[snapshot('mine'), snapshot('homelab-20260103-030405-abcd', {snapState: 'delete'}), snapshot('homelab-x')],
    ])
    const ways = expectOk(await updates.rollbackPoints())
    expect(ways.map(({run}) => run)).to.deep.equal([RUN, older])
    await updates.rollBack(ways[0]!)
    await updates.deleteRollbackPoint(ways[1]!)
    expect(did.filter((text) => !text.startsWith('find'))).to.deep.equal([
      ...[`return to ${NAME} true`, `delete homelab-${older}`],
    ])
  })
})

describe('programs in a container', () => {
  it('a program in a container is stopped if its output is endless', async () => {
    const folder = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-ssh-'))
    fs.writeFileSync(path.join(folder, 'ssh'), '#!/bin/sh\necho homelab:output; exec cat /dev/zero\n', {mode: 0o755})
    const pve = new StubPve()
    const node = {node: 'a', ip: '192.0.2.1', online: true}
    pve.stub(Inventory).status.returns(okAsync({members: [node]} as never))
    const programs = new Programs({PATH: `${folder}:${process.env['PATH']}`})
    const inside = new GuestPrograms(pve, {programs, nodeRoute: directRoute, waitOptions: () => ({deadline: 9})})
    const failed = expectErr(await inside.run({...guest, type: 'lxc'}, ['true']))
    expect(failed.message).to.match(/^pct printed more than 4 MiB$/)
    fs.rmSync(folder, {recursive: true})
  })
})
