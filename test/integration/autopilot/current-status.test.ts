import {expect} from 'chai'
import {EXIT_CODES} from '../../../src/domain/failure.js'
import {StateLab, VMIDS} from './state-lab.js'

for (const owner of ['job', 'autopilot'] as const) {
  describe(`the status of guests that the ${owner} backs up`, () => {
    let lab: StateLab
    beforeEach(async () => {
      lab = await StateLab.start(owner)
      await lab.setUp()
    })
    afterEach(() => lab.stop())

    const createBlog = () => lab.post('/nodes/pve1/qemu', {vmid: '300', name: 'blog', scsi0: 'local-lvm:4'})
    const statusOf = async (name: string) => (await lab.run('autopilot', 'status', name)).json()

    it('a new guest is pending in every output until its first backup', async () => {
      await createBlog()
      const {api, exitCode, headline, metrics, services} = await lab.outputs()
      for (const rows of [services, api]) expect(rows.find(({name}) => name === 'blog')).to.include({state: 'pending'})
      expect(exitCode).to.equal(EXIT_CODES['check-failed'])
      expect(headline).to.equal('warn: 1 of 4 services needs attention')
      expect(metrics).to.contain('backup_ok{service="wiki"} 1').and.not.contain('backup_ok{service="blog"}')
      const summary = await lab.run('autopilot', 'notify', '--summary', '--dry-run')
      expect(summary.json().title).to.contain('no open problems')

      await lab.night()
      expect(await statusOf('blog')).to.include({state: 'ok'})
    })

    it('status drops a warning as soon as it is fixed', async () => {
      const config = `/nodes/pve1/qemu/${VMIDS.wiki}/config`
      await lab.post(config, {scsi2: 'local-lvm:4,backup=0'})
      await lab.night()
      expect(JSON.stringify(await statusOf('wiki'))).to.contain('disk-excluded')
      await lab.run('proxmox', 'vm', 'disk', 'set', 'wiki', 'scsi2', '--backup')
      expect(JSON.stringify(await statusOf('wiki'))).not.to.contain('disk-excluded')
    })

    for (const topic of ['proxmox', 'autopilot']) {
      it(`the first backup ends the note that "${topic} backup test" found none`, async () => {
        await createBlog()
        await lab.run(topic, 'backup', 'test', 'blog')
        expect(await statusOf('blog')).to.include({testResult: 'skipped'})
        await lab.night()
        expect(await statusOf('blog')).not.to.have.any.keys('testResult', 'notTestable')
      })
    }
  })
}
