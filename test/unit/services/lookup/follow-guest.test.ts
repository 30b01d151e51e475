import {expect} from 'chai'
import {errAsync, okAsync} from 'neverthrow'
import {failure} from '../../../../src/domain/failure.js'
import type {Guest} from '../../../../src/domain/guest.js'
import {followingMigration} from '../../../../src/services/lookup/follow-guest.js'
import {Inventory} from '../../../../src/services/lookup/inventory.js'
import {StubPve} from '../../../helpers/proxmox/stub-pve.js'
import {expectErr} from '../../../helpers/result.js'

const web: Guest = {vmid: 101, name: 'web', type: 'qemu', node: 'a', status: 'running', template: false, tags: []}
const gone = failure('not-found', 'gone', {details: {status: 500, reason: 'guest-not-there'}})

describe('a guest that is no longer on its node', () => {
  /** What is done to VM 101 of node a, while the cluster list and the node b show it under these names. */
  const done = async (listed: string, live: string) => {
    const cluster = new StubPve().stub(Inventory)
    const show = (name: string) => () => okAsync({nodes: [], guests: [{...web, node: 'b', name}], storages: []})
    cluster.resources.callsFake(show(listed))
    cluster.current.callsFake(show(live))
    const nodes: string[] = []
    const result = await followingMigration(cluster, web, ({node}) => {
      nodes.push(node)
      return node === 'a' ? errAsync(gone) : okAsync(node)
    })
    return {nodes, result}
  }

  it('a moved guest is followed, whatever name the cluster list shows', async () => {
    expect((await done('old', 'web')).nodes).to.deep.equal(['a', 'b'])
  })

  it('a moved guest is not confused with one that has reused its VMID', async () => {
    const {nodes, result} = await done('web', 'new')
    expect(nodes).to.deep.equal(['a'])
    expect(expectErr(result)).to.include({kind: 'not-found', message: 'web (VM 101) no longer exists'})
  })
})
