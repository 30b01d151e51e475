import fs from 'node:fs'
import {expect} from 'chai'
import {alertChannel, alertsOf, backToOk, statusOf, succeed, type Site} from '../../../helpers/autopilot/back-to-ok.js'
import {GOOD, UpdateLab} from '../../../helpers/updates/update-lab.js'

describe('the way back to ok: backups and updates of a guest', () => {
  let lab: UpdateLab
  let site: Site
  let vmid: number

  beforeEach(async () => {
    lab = await UpdateLab.start()
    vmid = lab.configure(GOOD)
    site = {
      service: 'db',
      alertFile: `${lab.folder.path}/alerts`,
      async homelab(...argv) {
        lab.now += 2000
        await lab.cluster.simulator.advance(2)
        return lab.start(...argv.slice(1).filter((word) => word !== '--json'))
      },
    }
    const file = `${lab.folder.path}/homelab-autopilot.yaml`
    const settings = {backup: {storage: 'nas', export_cluster: false}, notifications: [alertChannel(site.alertFile)]}
    fs.writeFileSync(file, JSON.stringify({...JSON.parse(fs.readFileSync(file, 'utf8')), ...settings}))
    await succeed(site, 'autopilot', 'backup', 'run')
  })
  afterEach(() => lab.stop())

  let faultId: string
  backToOk('failed backup', 'a stale lock is removed, and the run is retried', () => site, {
    async cause() {
      faultId = (await lab.cluster.simulator.faults.add({kind: 'lock', vmid})).id
      await site.homelab('autopilot', 'backup', 'run')
    },
    async follow(advice) {
      expect((await advice.run('autopilot runs')).stdout).to.contain(`homelab proxmox vm unlock ${vmid}`)
      await lab.cluster.simulator.faults.clear(faultId)
    },
    nextRun: () => succeed(site, 'autopilot', 'resume'),
  })

  backToOk('failed update', 'the package is repaired, and the next update installs it', () => site, {
    async cause() {
      lab.guests.add(vmid, 'exit 100')
      await site.homelab('autopilot', 'update')
    },
    async follow(advice) {
      await advice.run('autopilot runs')
      lab.guests.add(vmid, GOOD)
    },
    nextRun: () => succeed(site, 'autopilot', 'update'),
  })

  it('a backup waits without an alert while a running task holds the lock', async () => {
    await lab.cluster.simulator.faults.add({kind: 'task-hang', type: 'qmsnapshot'})
    await lab.cluster.run(['proxmox', 'snapshot', 'create', 'db', 'slow', '--no-wait'])
    const {result} = await lab.run('backup', 'run')
    expect(result.results[0].error.details).to.include({outcome: 'missed', lock: 'snapshot'})
    expect(alertsOf(site).filter(({event}) => event === 'backup_failed')).to.deep.equal([])
  })

  it('a service that was too broken to update is a problem until its health check passes', async () => {
    lab.guests.write(vmid, {works: '0'})
    await site.homelab('autopilot', 'update')
    expect((await statusOf(site)).state).to.equal('problem')
    lab.guests.add(vmid, GOOD)
    await succeed(site, 'autopilot', 'check', 'db')
    expect(await statusOf(site))
      .to.include({state: 'ok'})
      .and.have.property('updateWarning')
  })
})
