import {expect} from 'chai'
import {EXIT_CODES} from '../../../src/domain/failure.js'
import {uidOf} from '../../../src/domain/guest/identity.js'
import {stepsOn} from '../../helpers/guests/guest-steps.js'
import {startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'

const OTHER = 'rtime=1,uid=bbbbbbbbbbbbbbbbbbbb'

for (const [name, vmid] of [
  ['git', 101],
  ['dns', 200],
] as const) {
  describe(`the backups of a guest with another uid: ${name}`, () => {
    let cluster: TestCluster
    let volume: string
    const {config, done, refused, run} = stepsOn(() => cluster)
    const restore = (...more: string[]) => done('backup', 'restore', volume, '--in-place', '--stop', ...more)
    const setMeta = (meta: string) =>
      cluster.simulator.world.store.of('guests').update(vmid, {config: {...config(vmid), meta}})

    beforeEach(async () => {
      cluster = await startCluster({pveVersion: '9.3'})
      ;({volume} = await done('backup', 'run', name, '--storage', 'nas'))
    })
    afterEach(() => cluster.stop())

    it('a restore in place needs the volume ID, is announced in the plan, and reports no difference', async () => {
      expect((await restore('--dry-run')).parameters).not.to.have.property('allow-identity-mismatch')
      setMeta(OTHER)
      const byName = await refused(EXIT_CODES.conflict, 'backup', 'restore', name, '--in-place', '--stop', '--yes')
      expect(JSON.stringify(byName)).to.contain('other-guest')
      expect((await restore('--dry-run')).warnings[0]).to.contain('another guest')
      expect(await restore('--yes')).not.to.have.property('differences')
      expect(uidOf(config(vmid))).to.equal(uidOf({meta: OTHER}))
    })

    it('the audit goes by the uid, even if the guest seems newer than its backup', async () => {
      const newest = async () => (await run('backup', 'audit', name)).result.guests[0].newest?.volume
      setMeta(`ctime=4000000000,uid=${uidOf(config(vmid))}`)
      expect(await newest()).to.equal(volume)
      setMeta(OTHER)
      expect(await newest()).to.equal(undefined)
    })

    it('a restore in place works if the guest only gets its uid from the safety copy', async () => {
      setMeta('ctime=1')
      expect((await restore('--yes')).status).to.equal('running')
    })
  })
}
