import {expect} from 'chai'

import {type ApiWorld, openApiWorld} from '../../helpers/api-world.js'

describe('past backups of a fixture', () => {
  let api: ApiWorld

  beforeEach(() => {
    api = openApiWorld('demo-backups')
  })

  afterEach(() => api.close())

  it('has a task and a log for each scheduled time', async () => {
    const tasks = await api.call('GET', '/nodes/pve3/tasks', {typefilter: 'vzdump'})
    expect(tasks).to.have.length(7)
    expect(api.world.clock.now() - tasks[0].starttime).to.be.within(0, 26 * 3600)
    const log = api.world.tasks.log(tasks[0].upid)!.join('\n')
    expect(log).to.match(/vzdump 100 101 .* --quiet 1\n/)
    // 02:00 does not exist on the day when summer time begins.
    expect(log).to.match(/VM 102 \(qemu\)\nINFO: Backup started at \S+ 0[23]:00:00/)
  })

  it('has archives that can be restored, and leaves out one guest and one disk', async () => {
    const backups = await api.call('GET', '/nodes/pve3/storage/nas/content', {content: 'backup', vmid: 100})
    expect(backups).to.have.length(7)
    expect(await api.task('POST', '/nodes/pve1/qemu', {vmid: 140, archive: backups[0].volid})).to.equal('OK')
    expect(await api.call('GET', '/nodes/pve1/qemu/140/config')).to.not.have.property('scsi1')
    const uncovered: {vmid: number}[] = await api.call('GET', '/cluster/backup-info/not-backed-up')
    expect(uncovered.map(({vmid}) => vmid)).to.have.members([140, 201])
  })
})
