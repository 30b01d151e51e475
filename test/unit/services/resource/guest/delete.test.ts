import {expect} from 'chai'
import type {Guest} from '../../../../../src/domain/guest.js'
import {deleteGuest} from '../../../../../src/services/resource/guest/delete.js'
import {StubPve} from '../../../../helpers/proxmox/stub-pve.js'
import {expectErr} from '../../../../helpers/result.js'

const db: Guest = {vmid: 101, name: 'db', type: 'qemu', node: 'a', status: 'stopped', template: false, tags: []}

const deletionOf = (mac: string) => ({
  action: 'delete',
  kind: 'vm',
  id: '101',
  present: {settings: {name: 'db', net0: `virtio=${mac}`}},
})

describe('applying the deletion of a guest', () => {
  it('refuses a guest that was created again with the same name after the plan', async () => {
    const planned = deletionOf('BC:24:11:00:00:01')
    const current = deletionOf('BC:24:11:00:00:02')
    const context = {changes: [planned], reader: {pve: new StubPve()}}
    const deleted = await deleteGuest(db, current as never, context as never)
    expect(expectErr(deleted)).to.include({
      kind: 'conflict',
      message: 'VMID 101 belongs to a different guest than when the plan was made',
    })
  })
})
