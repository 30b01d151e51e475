import {expect} from 'chai'
import {okAsync} from 'neverthrow'
import {TaskRepository} from '../../../../src/repositories/node/tasks.js'
import {awaitRestores} from '../../../../src/services/backup/running-restores.js'
import {Inventory} from '../../../../src/services/lookup/inventory.js'
import {StubPve} from '../../../helpers/proxmox/stub-pve.js'

describe('awaitRestores', () => {
  for (const {title, guests = [{vmid: 105}], status = 'online', vmid, waits} of [
    {title: 'a guest without a name or a lock', waits: true},
    {title: 'a guest that the login cannot see yet', guests: [], waits: true},
    {title: 'a guest that already has the name', guests: [{vmid: 105, name: 'web'}], waits: true},
    {title: 'a guest with another name', guests: [{vmid: 105, name: 'db'}], waits: false},
    {title: 'another guest if the name exists', guests: [{vmid: 105}, {vmid: 106, name: 'web'}], waits: false},
    {title: 'another VMID than the requested one', vmid: 106, waits: false},
    {title: 'a guest on an offline node', status: 'offline', waits: false},
  ]) {
    it(`${waits ? 'waits' : 'does not wait'} for the restore of ${title}`, async () => {
      const pve = new StubPve()
        .with(TaskRepository, {recent: () => okAsync([{type: 'qmrestore', state: 'running', node: 'a', vmid: 105}])})
        .with(Inventory, {current: () => okAsync({guests, nodes: [{node: 'a', status}]})})
      const ended = await awaitRestores(pve, {name: 'web', vmid}, {deadline: 0})
      expect(ended.isOk() ? 'done' : ended.error.kind).to.equal(waits ? 'timeout' : 'done')
    })
  }
})
