import {expect} from 'chai'
import type {PveVersion} from '../../../src/schema/release.js'
import {aclKey, type AclRecord} from '../../../src/simulator/kernel/state.js'
import {type ApiWorld, openApiWorld} from '../../helpers/proxmox/api-world.js'

const USER = 'ci@pve'

describe('answers that changed between Proxmox VE 9.2 and 9.3', () => {
  let api: ApiWorld
  afterEach(() => api.close())

  async function open(version: PveVersion): Promise<void> {
    api = openApiWorld('empty', {version})
    await api.task('POST', '/nodes/pve1/qemu', {vmid: 100, name: 'web', scsi0: 'data:1'})
    await api.call('POST', '/access/users', {userid: USER})
  }

  async function grant(path: string, ...privileges: string[]): Promise<void> {
    const roleid = privileges.join('').replaceAll('.', '')
    await api.call('POST', '/access/roles', {roleid, privs: privileges.join(',')})
    const entry: AclRecord = {path, ugid: USER, roleid, type: 'user', propagate: true}
    api.world.store.of('acl').put(aclKey(entry), entry)
  }

  for (const version of ['9.2', '9.3'] as const) {
    const pick = <T>(old: T, current: T): T => (version === '9.2' ? old : current)

    describe(version, () => {
      beforeEach(() => open(version))

      it('refuses a taken VMID in the words of its release', async () => {
        expect(await api.failure('GET', '/cluster/nextid', {vmid: 100})).to.contain(
          pick('vmid VM 100 already exists', 'vmid guest ID 100 is already in use'),
        )
      })

      it("counts a pool's VM.Allocate for a taken VMID only before 9.3", async () => {
        await api.call('POST', '/pools', {poolid: 'ci'})
        await grant('/pool/ci', 'VM.Allocate')
        expect(await api.failure('POST', '/nodes/pve1/qemu', {vmid: 100, pool: 'ci'}, USER)).to.match(
          pick(/^500 .* VM 100 already exists/, /^403 Permission check failed\s*$/),
        )
        expect(await api.task('POST', '/nodes/pve1/qemu', {vmid: 101, pool: 'ci'}, USER)).to.equal('OK')
      })
    })
  }
})
