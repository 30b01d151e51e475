import {expect} from 'chai'
import {openApiWorld} from '../../helpers/proxmox/api-world.js'

/** What Proxmox VE 8.4.1 refused, and how it said so: `LOGIN METHOD PATH PARAMETERS => REASON`. */
const RECORDED = `
admin@pve!sep GET /nodes/pve1/status => /nodes/pve1, Sys.Audit
admin@pve!sep POST /nodes/pve1/qemu vmid=100 =>
admin@pve!sep GET /nodes/pve1/storage/local/content => /storage/local, Datastore.Audit|Datastore.AllocateSpace
admin@pve!sep GET /nodes/pve1/qemu/999/config => /vms/999, VM.Audit
admin@pve!sep POST /access/users userid=x@pve => /access/realm/pve, Realm.AllocateUser
admin@pve!sep POST /nodes/pve1/vzdump vmid=999&storage=local => /storage/local, Datastore.AllocateSpace
admin@pve!sep GET /access/permissions userid=admin@pve => /access, Sys.Audit
viewer@pve!ro POST /nodes/pve1/qemu/999/status/start => /vms/999, VM.PowerMgmt
viewer@pve!ro DELETE /storage/local => /storage, Datastore.Allocate
viewer@pve!ro PUT /cluster/options keyboard=de => /, Sys.Modify
viewer@pve!ro DELETE /nodes/pve1/qemu/999 => /vms/999, VM.Allocate
viewer@pve!ro POST /nodes/pve1/network iface=vmbr9&type=bridge => /nodes/pve1, Sys.Modify
viewer@pve!ro POST /cluster/backup schedule=daily&storage=local&all=1 => /, Sys.Modify
viewer@pve!ro POST /nodes/pve1/vzdump vmid=100&storage=local => /storage/local, Datastore.AllocateSpace
viewer@pve!ro POST /nodes/pve1/qemu/100/clone newid=127 => /vms/100, VM.Clone
viewer@pve!ro DELETE /nodes/pve1/storage/local/content/local:iso/test.iso => /storage/local, Datastore.Allocate
u1@pve!tok1 PUT /nodes/pve1/qemu/100/config memory=64 => /vms/100, VM.Config.Memory
root@pam!t1 POST /nodes/pve1/qemu vmid=155&memory=64&pool=nopool => pool 'nopool' does not exist
root@pam!t1 POST /pools poolid=a b => , Pool.Allocate
root@pam!t1 POST /nodes/pve1/execute commands=x => user != root@pam
root@pam!t1 POST /access/users/ghost@pve/token/t1 =>
`

describe('a refused request', () => {
  const api = openApiWorld('recorded')

  before(async () => {
    await api.task('POST', '/nodes/pve1/qemu', {vmid: 100, memory: '64'})
    await api.call('POST', '/access/users', {userid: 'u1@pve'})
    await api.call('POST', '/access/users/u1@pve/token/tok1')
    await api.call('PUT', '/access/acl', {path: '/vms/100', tokens: 'u1@pve!tok1', roles: 'PVEVMUser'})
    await api.call('PUT', '/access/acl', {path: '/vms/100', users: 'u1@pve', roles: 'PVEVMAdmin'})
  })

  after(() => api.close())

  for (const line of RECORDED.trim().split('\n')) {
    it(line, async () => {
      const [, user, method = '', path = '', query, reason = ''] = /^(\S+) (\S+) (\S+)(?: (.*?))? =>(?: (.*))?$/.exec(
        line,
      )!
      const failure = await api.failure(method, path, Object.fromEntries(new URLSearchParams(query)), user)
      expect(failure.trim()).to.equal(`403 Permission check failed${reason === '' ? '' : ` (${reason})`}`)
    })
  }
})
