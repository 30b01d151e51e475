import {expect} from 'chai'
import {okAsync} from 'neverthrow'
import {ClusterHealth} from '../../../../src/autopilot/monitoring/cluster-health.js'
import {TaskRepository} from '../../../../src/repositories/node/tasks.js'
import {Inventory} from '../../../../src/services/lookup/inventory.js'
import {StubPve} from '../../../helpers/proxmox/stub-pve.js'
import {expectOk} from '../../../helpers/result.js'

describe('guests that are stopped for a backup', () => {
  it('a backup lock explains a stopped guest only while its node runs a backup', async () => {
    const guests = [
      {vmid: 100, node: 'a', status: 'stopped', lock: 'backup'},
      {vmid: 101, node: 'a', status: 'stopped'},
      {vmid: 102, node: 'b', status: 'stopped', lock: 'backup'},
    ]
    const tasks = [
      {node: 'a', type: 'vzdump', state: 'running'},
      {node: 'b', type: 'vzdump', state: 'failed'},
    ]
    const pve = new StubPve()
    pve.stub(Inventory).resources.returns(okAsync({guests, nodes: [], storages: []} as never))
    pve.stub(Inventory).status.returns(okAsync({} as never))
    pve.stub(TaskRepository).recent.returns(okAsync(tasks as never))
    expect(expectOk(await new ClusterHealth(pve).read()).stoppedForBackup).to.deep.equal([100])
  })
})
