import {expect} from 'chai'
import {errAsync, okAsync, type ResultAsync} from 'neverthrow'
import {failure, type Failure} from '../../../../src/domain/failure.js'
import type {Guest} from '../../../../src/domain/guest.js'
import {GuestRepository} from '../../../../src/repositories/guest/guests.js'
import {NodeRepository} from '../../../../src/repositories/node/nodes.js'
import {NodeStorageRepository} from '../../../../src/repositories/storage/node-storages.js'
import {planClone} from '../../../../src/services/create/clone.js'
import {Inventory} from '../../../../src/services/lookup/inventory.js'
import {StubPve} from '../../../helpers/proxmox/stub-pve.js'
import {expectErr, expectOk} from '../../../helpers/result.js'

const source: Guest = {vmid: 100, name: 'web', type: 'qemu', node: 'a', status: 'stopped', template: false, tags: []}
const nodes = ['a', 'b', 'c']
const resources = {
  guests: [source],
  nodes: nodes.map((node) => ({node, status: 'online' as const, memoryBytes: 2 ** 34, memoryUsedBytes: 0})),
  storages: nodes.map((node) => ({
    storage: 'nas',
    node,
    available: true,
    shared: true,
    content: ['images'],
    totalBytes: 2 ** 40,
    usedBytes: 0,
  })),
}

function upidOf(n: number): string {
  return `UPID:a:0000000${n}:00000001:6B017633:qmclone:100:root@pam:`
}

function setUp(...replies: ResultAsync<string, Failure>[]) {
  const pve = new StubPve()
  const [cluster, guests] = [pve.stub(Inventory), pve.stub(GuestRepository)]
  cluster.resources.callsFake(() => okAsync(resources))
  guests.config.callsFake(() => okAsync({scsi0: 'nas:vm-100-disk-0,size=8G'}))
  pve.stub(NodeRepository).bridges.callsFake(() => okAsync([]))
  pve.stub(NodeStorageRepository).list.callsFake(() => okAsync([]))
  guests.status.callsFake(() => okAsync('stopped'))
  for (const [call, reply] of replies.entries()) guests.clone.onCall(call).returns(reply)

  const clone = (target: string) =>
    planClone(pve, {type: 'qemu', source: 'web', name: 'copy', linked: false, target}).andThen((plan) =>
      plan.apply({deadline: 1_000_000}),
    )
  return {clone, guests}
}

describe('cloning', () => {
  it('names the target only if it is another node', async () => {
    const here = setUp(okAsync(upidOf(1)))
    expect(expectOk(await here.clone('a'))).to.include({vmid: 101, node: 'a', status: 'stopped'})
    expect(here.guests.clone.firstCall.args[1]).to.deep.equal({
      newid: 101,
      name: 'copy',
      full: true,
      description: '<!-- homelab: 101 created 1970-01-01T00:00:00.000500000000000Z -->',
    })
    const crossNode = setUp(okAsync(upidOf(1)))
    await crossNode.clone('b')
    expect(crossNode.guests.clone.firstCall.args[1]).to.include({target: 'b'})
  })

  it('takes the next node if the server says that the disks are local, unless a node was requested', async () => {
    const local = errAsync(failure('refused', 'local', {details: {reason: 'local-storage'}}))
    const away = setUp(local, okAsync(upidOf(1)))
    const made = expectOk(await away.clone('auto'))
    const [first, second] = away.guests.clone.getCalls().map(({args}) => args[1].target)
    expect(first).not.to.equal(second)
    expect(made.node).to.equal(second ?? 'a')
    expect(expectErr(await setUp(local).clone('b')).kind).to.equal('refused')
  })
})
