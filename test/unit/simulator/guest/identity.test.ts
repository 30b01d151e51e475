import {expect} from 'chai'
import {upgradeWorld} from '../../../../src/simulator/fixtures/load.js'
import {identityIn} from '../../../../src/simulator/guest/identity.js'
import {type ApiWorld, openApiWorld} from '../../../helpers/proxmox/api-world.js'

for (const [type, vmid] of [
  ['qemu', 103],
  ['lxc', 200],
] as const) {
  describe(`the identity of a simulated guest: ${type}`, () => {
    let api: ApiWorld
    let base: string
    beforeEach(async () => {
      api = openApiWorld('demo', {version: '9.2', user: 'root@pam'})
      base = `/nodes/${guest(vmid).node}`
      api.world.store.of('guests').update(vmid, {run: undefined})
    })
    afterEach(() => api.close())

    const guest = (id: number) => api.world.store.of('guests').get(id)!
    const uid = (id: number = vmid) => identityIn(guest(id).config)?.uid
    const backUp = async (id: number = vmid): Promise<string> => {
      await api.world.clock.advance(60)
      expect(await api.task('POST', `${base}/vzdump`, {vmid: id, storage: 'nas', remove: 0})).to.equal('OK')
      return (await api.call('GET', `${base}/storage/nas/content`, {content: 'backup', vmid: id})).at(-1).volid
    }

    const restore = (volume: string, id: number, more = {}) => {
      const source = type === 'qemu' ? {archive: volume} : {ostemplate: volume, restore: 1}
      const storage = String(guest(100).config['scsi0']).split(':')[0]!
      return api.task('POST', `${base}/${type}`, {vmid: id, storage, ...source, ...more})
    }

    it('an older guest gets a read-only uid with its next change, and the lists show it', async () => {
      upgradeWorld(api.world, '9.3')
      expect(uid()).to.equal(undefined)
      await api.call('PUT', `${base}/${type}/${vmid}/config`, {cores: 1})
      expect(uid()).to.match(/^[a-z2-7]{20}$/)
      expect((await api.call('GET', `${base}/${type}/${vmid}/status/current`)).uid).to.equal(uid())
      const rows: {vmid: number}[] = await api.call('GET', '/cluster/resources', {type: 'vm'})
      expect(rows.find((row) => row.vmid === vmid)).to.include(identityIn(guest(vmid).config))
      expect(await api.failure('PUT', `${base}/${type}/${vmid}/config`, {delete: 'meta'})).to.contain('read-only')
    })

    it('a restore keeps the uid of its target, or else takes that of the backup if it is free', async () => {
      upgradeWorld(api.world, '9.3')
      const volume = await backUp()
      const original = uid()
      await restore(volume, 900)
      const copy = uid(900)
      expect(copy).to.be.a('string').and.not.equal(original)
      expect(await restore(volume, 900, {force: 1})).to.contain(`its uid '${original}' differs from uid '${copy}'`)
      expect(await restore(volume, 900, {force: 1, 'allow-identity-mismatch': 1})).to.equal('OK')
      expect(uid(900)).to.equal(copy)

      api.world.store.of('guests').delete(vmid)
      await restore(volume, 901, {unique: 1})
      await restore(volume, 902)
      expect([uid(901) === original, uid(902)]).to.deep.equal([false, original])
    })

    it('a clone gets a new uid, and a rollback keeps it', async () => {
      expect(await api.task('POST', `${base}/${type}/${vmid}/snapshot`, {snapname: 'old'})).to.equal('OK')
      upgradeWorld(api.world, '9.3')
      await backUp()
      const original = uid()
      expect(await api.task('POST', `${base}/${type}/${vmid}/snapshot/old/rollback`)).to.equal('OK')
      expect(await api.task('POST', `${base}/${type}/${vmid}/clone`, {newid: 900, full: 1})).to.equal('OK')
      expect(uid()).to.be.a('string').and.equal(original)
      expect(uid(900)).to.be.a('string').and.not.equal(original)
    })
  })
}

describe('the guests of a 9.3 fixture', () => {
  it('have the same uids in every run, and in their past backups', async () => {
    const uids = []
    for (const api of [openApiWorld('home', {version: '9.3'}), openApiWorld('home', {version: '9.3'})]) {
      const {inside, vmid = 0} = [...api.world.store.of('volumes').values()].find(({content}) => content === 'backup')!
      const uid = identityIn(api.world.store.of('guests').get(vmid)!.config)?.uid
      expect(JSON.stringify(inside)).to.contain(`uid=${uid}`)
      uids.push(uid)
      api.close()
    }

    expect(uids[0]).to.equal(uids[1])
  })
})
